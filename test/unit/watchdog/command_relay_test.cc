#include "watchdog/agreement/command_relay.h"

#include <gtest/gtest.h>

#include <array>
#include <csignal>
#include <memory>

#include "test/unit/watchdog/cluster.h"

namespace weir::watchdog {
namespace {

using shmem::NodeAction;

// Member 0 sends, member 1 leads.
class CommandRelayTest : public testing::Test {
protected:
  CommandRelayTest() {
    state_.leader = Leader{1, 5, 71, false};
    start(0);
    start(1);
    pass();
  }
  void start(std::size_t id) {
    boards_.at(id) = std::make_unique<shmem::WatchdogBoard>();
    relays_.at(id) = std::make_unique<CommandRelay>(
        *boards_.at(id), static_cast<int>(id), "run",
        CommandRelay::Parent{[] {}, [this](int signal) { signals_.push_back(signal); }});
  }
  // Each record goes through its text, as it does in etcd.
  void pass(int rounds = 3) {
    for (int round = 0; round < rounds; ++round) {
      now_ += std::chrono::seconds(1);
      for (auto& [id, member] : state_.members) {
        CommandRelay& relay = *relays_.at(static_cast<std::size_t>(id));
        relay.update(state_, true, now_);
        member.record.command = relay.command();
        member.record.replies = relay.replies();
        member.record = member_in(to_text(member.record)).value();
      }
    }
  }
  void send(NodeAction action, int node) {
    ticket_ = boards_[0]->to_peers.ask({action, node, 0, {}}).value();
  }
  std::string outcome() {
    const auto got = boards_[0]->to_peers.outcome(ticket_);
    return !got ? "none" : (got->accepted ? "ok " : "refused ") + std::string(got->reason.view());
  }

  ClusterState state_ = cluster({"u", "u"});
  std::array<std::unique_ptr<shmem::WatchdogBoard>, 2> boards_;
  std::array<std::unique_ptr<CommandRelay>, 2> relays_;
  shmem::NodeRequestDesk::Ticket ticket_;
  std::vector<int> signals_;
  Monotonic now_{};
};

TEST_F(CommandRelayTest, the_leader_executes_once_and_its_reply_comes_back) {
  send(NodeAction::PromoteAndSwitchover, 2);
  pass();
  const auto asked = boards_[1]->from_peers.take().value();
  EXPECT_EQ(asked.request.node, 2);
  pass(10);
  EXPECT_EQ(outcome(), "none");
  boards_[1]->from_peers.answer(asked.ticket, shmem::refusal("it lags"));
  pass();
  EXPECT_EQ(outcome(), "refused it lags");
  EXPECT_FALSE(boards_[1]->from_peers.take());
  EXPECT_TRUE(state_.members.at(1).record.replies.empty());
}

TEST_F(CommandRelayTest, a_lost_or_too_old_leader_is_reported) {
  send(NodeAction::PromoteAndSwitchover, 2);
  pass();
  state_.members.at(1).record.format = 1;
  const Member leader = state_.members.extract(1).mapped();
  pass();
  EXPECT_NE(outcome().find("unknown"), std::string::npos);
  state_.members.emplace(1, leader);
  send(NodeAction::PromoteAndSwitchover, 2);
  pass(1);
  EXPECT_NE(outcome().find("too old"), std::string::npos);
}

TEST_F(CommandRelayTest, a_member_gets_its_own_reply_without_etcd) {
  CommandRelay::Reply reply;
  relays_[0] = std::make_unique<CommandRelay>(
      *boards_[0], 0, "run",
      CommandRelay::Parent{
          [] {}, [](int) {},
          [&](const PeerCommand&, CommandRelay::Reply to) { reply = std::move(to); }});
  state_.members.at(0).record.vip_is_set = true;
  pass();
  send(NodeAction::HandOver, -1);
  pass();
  ASSERT_TRUE(reply);
  reply(false, "member 1 is stopping");
  relays_[0]->update(state_, false, now_);
  EXPECT_EQ(outcome(), "refused member 1 is stopping");
}

TEST_F(CommandRelayTest, a_restarted_member_does_not_stop_again) {
  send(NodeAction::SignalPeers, SIGINT);
  pass(1);
  start(1);
  state_.members.at(1).record.replies.clear();
  pass(10);
  EXPECT_TRUE(signals_.empty());
  EXPECT_NE(outcome().find("has not replied"), std::string::npos);
}

TEST_F(CommandRelayTest, only_stop_and_reload_signals_are_delivered) {
  send(NodeAction::SignalPeers, SIGKILL);
  pass();
  EXPECT_TRUE(outcome().starts_with("refused"));
  send(NodeAction::SignalPeers, SIGHUP);
  pass();
  EXPECT_EQ(outcome(), "ok ");
  EXPECT_EQ(signals_, std::vector<int>{SIGHUP});
}

} // namespace
} // namespace weir::watchdog
