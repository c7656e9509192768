#include "cluster/consent.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>

#include "common/config/config.h"

namespace weir::cluster {
namespace {

using shmem::NodeWish;

// The test is the watchdog.
class ConsentTest : public testing::Test {
protected:
  void SetUp() override {
    auto mapping = shmem::Mapping::create({});
    ASSERT_TRUE(mapping);
    mapping_ = std::move(*mapping);
    config_.backend_clustering_mode = "streaming_replication";
    config_.sr_check_user = "x";
    config_.backends.resize(3);
    for (std::size_t id = 0; id < 3; ++id) {
      config_.backends[id].hostname = "h";
      config_.backends[id].port = 5000 + static_cast<std::int64_t>(id);
    }
    nodes_ = std::make_unique<NodeTableWriter>(*mapping_);
    consent_ = std::make_unique<Consent>(loop_, *mapping_, wake_, *nodes_, true);
    see(0, shmem::Belief::Up, 0);
    see(1, shmem::Belief::Up, 1);
    see(2, shmem::Belief::Up, 1);
    word_.known = true;
    turn();
  }
  void see(int node, shmem::Belief belief, int in_recovery) {
    shmem::Observation seen;
    seen.hostname.assign("h");
    seen.port = 5000 + node;
    seen.belief = belief;
    seen.in_recovery = static_cast<std::int8_t>(in_recovery);
    mapping_->observations().publish(node, seen);
  }
  void lead() { word_.leads_until_ms = monotonic_milliseconds(monotonic_now()) + 100000; }
  // The watchdog speaks, and the parent has its turn.
  void turn() {
    mapping_->watchdog().watchdog.publish(word_);
    consent_->look();
    nodes_->update(config_);
    consent_->published();
    consent_->look();
    mapping_->watchdog().parent.read(asked_);
    loop_.defer([] {});
    loop_.turn();
  }
  void answer(bool accepted) {
    word_.wish_answered = asked_.wish_number;
    word_.wish_accepted = accepted;
    if (accepted) ++word_.serial;
  }

  EventLoop loop_;
  Wake wake_;
  std::unique_ptr<shmem::Mapping> mapping_;
  config::Config config_;
  std::unique_ptr<NodeTableWriter> nodes_;
  std::unique_ptr<Consent> consent_;
  shmem::WatchdogWord word_;
  shmem::ParentWord asked_;
};

TEST_F(ConsentTest, a_failure_is_a_doubt_until_the_others_agree) {
  see(0, shmem::Belief::Down, 0);
  turn();
  EXPECT_EQ(nodes_->view().nodes[0].status, shmem::NodeStatus::Suspect);
  ++word_.serial;
  word_.nodes[0].down = true;
  turn();
  EXPECT_EQ(nodes_->view().nodes[0].status, shmem::NodeStatus::Down);
  EXPECT_EQ(asked_.applied, word_.serial);
}

TEST_F(ConsentTest, what_an_operator_does_here_is_spread) {
  nodes_->set_admin(1, shmem::NodeAdmin::Detached, "admin");
  turn();
  EXPECT_EQ(asked_.wish, NodeWish::Detach);
  EXPECT_EQ(asked_.node, 1);
  EXPECT_EQ(asked_.who.view(), "admin");
  const std::uint64_t number = asked_.wish_number;
  turn();
  EXPECT_EQ(asked_.wish_number, number) << "asked once";
  answer(true);
  word_.nodes[1].detached = true;
  turn();
  EXPECT_EQ(asked_.wish_number, number) << "all is said";
  EXPECT_EQ(nodes_->view().nodes[1].admin, shmem::NodeAdmin::Detached);
}

TEST_F(ConsentTest, what_is_done_elsewhere_is_done_here) {
  ++word_.serial;
  word_.nodes[2].detached = true;
  turn();
  EXPECT_EQ(nodes_->view().nodes[2].admin, shmem::NodeAdmin::Detached);
  EXPECT_EQ(asked_.wish, NodeWish::None);
  ++word_.serial;
  word_.nodes[2].detached = false;
  turn();
  EXPECT_EQ(nodes_->view().nodes[2].admin, shmem::NodeAdmin::Ready);
}

TEST_F(ConsentTest, nobody_is_promoted_before_all_know) {
  lead();
  turn();
  std::optional<Status> agreed;
  consent_->promote(1, 0, [&](const Status& status) { agreed = status; });
  turn();
  EXPECT_EQ(asked_.wish, NodeWish::Promote);
  EXPECT_EQ(asked_.node, 1);
  EXPECT_EQ(asked_.other, 0);
  answer(true);
  word_.candidate = 1;
  word_.lost = 0;
  word_.nodes[0].fenced = true;
  turn();
  EXPECT_FALSE(agreed);
  EXPECT_TRUE(nodes_->view().nodes[0].fenced());
  word_.known_by_all = word_.serial;
  turn();
  ASSERT_TRUE(agreed);
  EXPECT_TRUE(*agreed);
}

TEST_F(ConsentTest, who_does_not_lead_any_more_promotes_nobody) {
  lead();
  turn();
  std::optional<Status> agreed;
  consent_->promote(1, 0, [&](const Status& status) { agreed = status; });
  turn();
  word_.leads_until_ms = 0;
  answer(true);
  word_.known_by_all = word_.serial;
  turn();
  ASSERT_TRUE(agreed);
  EXPECT_FALSE(*agreed);
}

TEST_F(ConsentTest, a_refused_wish_is_not_repeated_at_once) {
  nodes_->set_admin(1, shmem::NodeAdmin::Detached, "admin");
  turn();
  const std::uint64_t number = asked_.wish_number;
  answer(false);
  turn();
  turn();
  EXPECT_EQ(asked_.wish_number, number);
}

TEST_F(ConsentTest, a_stop_ends_when_the_others_know) {
  bool left = false;
  consent_->hand_over();
  turn();
  EXPECT_EQ(asked_.stage, shmem::ParentWord::Stage::HandOver);
  consent_->leave([&] { left = true; });
  turn();
  EXPECT_EQ(asked_.stage, shmem::ParentWord::Stage::Leave);
  EXPECT_FALSE(left);
  word_.left = true;
  turn();
  EXPECT_TRUE(left);
}

TEST(consent, alone_everything_is_allowed) {
  EventLoop loop;
  Wake wake;
  const auto mapping = shmem::Mapping::create({});
  NodeTableWriter nodes(**mapping);
  Consent consent(loop, **mapping, wake, nodes, false);
  consent.look();
  consent.published();
  EXPECT_TRUE(consent.may_lead());
  EXPECT_EQ(consent.candidate(), -1);
  EXPECT_EQ((*mapping)->watchdog().in_touch_until_ms.load(), 0);
  bool left = false;
  consent.leave([&] { left = true; });
  EXPECT_TRUE(left);
}

} // namespace
} // namespace weir::cluster
