#include "cluster/etcd_coordinator.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>

#include "common/config/config.h"

namespace weir::cluster {
namespace {

using shmem::NodeWish;

// The test is the watchdog.
class EtcdCoordinatorTest : public testing::Test {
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
    coordinator_ = std::make_unique<EtcdCoordinator>(loop_, *mapping_, wake_, *nodes_, 0);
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
    coordinator_->synchronize();
    nodes_->update(config_);
    coordinator_->published();
    coordinator_->synchronize();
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
  std::unique_ptr<EtcdCoordinator> coordinator_;
  shmem::WatchdogWord word_;
  shmem::ParentWord asked_;
};

TEST_F(EtcdCoordinatorTest, a_failure_is_a_doubt_until_the_others_agree) {
  see(0, shmem::Belief::Down, 0);
  turn();
  EXPECT_EQ(nodes_->view().nodes[0].status, shmem::NodeStatus::Suspect);
  ++word_.serial;
  word_.nodes[0].down = true;
  turn();
  EXPECT_EQ(nodes_->view().nodes[0].status, shmem::NodeStatus::Down);
  EXPECT_EQ(asked_.applied, word_.serial);
}

TEST_F(EtcdCoordinatorTest, what_an_operator_does_here_is_spread) {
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

TEST_F(EtcdCoordinatorTest, what_is_done_elsewhere_is_done_here) {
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

TEST_F(EtcdCoordinatorTest, nobody_is_promoted_before_all_know) {
  lead();
  turn();
  std::optional<Status> agreed;
  coordinator_->agree({NodeWish::Promote, 1, 0}, std::chrono::seconds(10),
                      [&](const Status& status) { agreed = status; });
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

TEST_F(EtcdCoordinatorTest, who_does_not_lead_any_more_promotes_nobody) {
  lead();
  turn();
  std::optional<Status> agreed;
  coordinator_->agree({NodeWish::Promote, 1, 0}, std::chrono::seconds(10),
                      [&](const Status& status) { agreed = status; });
  turn();
  word_.leads_until_ms = 0;
  answer(true);
  word_.known_by_all = word_.serial;
  turn();
  ASSERT_TRUE(agreed);
  EXPECT_FALSE(*agreed);
}

TEST_F(EtcdCoordinatorTest, a_refused_wish_is_not_repeated_at_once) {
  nodes_->set_admin(1, shmem::NodeAdmin::Detached, "admin");
  turn();
  const std::uint64_t number = asked_.wish_number;
  answer(false);
  turn();
  turn();
  EXPECT_EQ(asked_.wish_number, number);
}

TEST_F(EtcdCoordinatorTest, a_stop_ends_when_the_others_know) {
  bool left = false;
  coordinator_->hand_over();
  turn();
  EXPECT_EQ(asked_.stage, shmem::ParentWord::Stage::HandOver);
  coordinator_->leave([&] { left = true; });
  turn();
  EXPECT_EQ(asked_.stage, shmem::ParentWord::Stage::Leave);
  EXPECT_FALSE(left);
  word_.left = true;
  turn();
  EXPECT_TRUE(left);
}

TEST(Coordinator, without_members_everything_is_agreed_at_once) {
  Coordinator local;
  EXPECT_TRUE(local.leads());
  EXPECT_FALSE(local.must_forward());
  int calls = 0;
  local.agree({NodeWish::Promote, 1, 0}, {},
              [&](const Status& status) { calls += status ? 1 : 0; });
  local.leave([&] { ++calls; });
  EXPECT_EQ(calls, 2);
}

} // namespace
} // namespace weir::cluster
