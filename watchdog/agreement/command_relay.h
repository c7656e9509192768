// Passes operators' commands between members. A command stands in its sender's record in etcd, and
// the reply in the receiver's, so both vanish with their member. A member sends one at a time.
// Talks only to shared memory.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/base/clock.h"
#include "common/shmem/watchdog_board.h"
#include "watchdog/agreement/cluster_state.h"

namespace weir::watchdog {

class CommandRelay {
public:
  using Reply = std::function<void(bool accepted, const std::string& text)>;
  struct Parent {
    std::function<void()> wake;
    std::function<void(int signal)> signal;
    // The watchdog executes this command itself, also for its own member.
    std::function<void(const PeerCommand&, Reply)> hand_over{};
  };
  // `instance` differs at each start.
  CommandRelay(shmem::WatchdogBoard& board, int self, std::string instance, Parent parent);

  void update(const ClusterState& cluster, bool quorum, Monotonic now);
  // For this member's record.
  PeerCommand command() const { return sent_ ? sent_->command : PeerCommand{}; }
  std::vector<PeerReply> replies() const;

private:
  using Ticket = shmem::NodeRequestDesk::Ticket;
  struct Sent {
    Ticket ticket;
    PeerCommand command;
    std::set<int> awaited;
    Monotonic at;
  };
  struct Received {
    std::string id;
    std::optional<Ticket> ticket; // while the parent works on it
    std::optional<PeerReply> reply;
  };

  void send(const ClusterState& cluster, bool quorum, Monotonic now);
  void collect(const ClusterState& cluster, bool quorum, Monotonic now);
  void finish(bool accepted, std::string_view text);
  void receive(const ClusterState& cluster, Monotonic now);
  void execute(int sender, const PeerCommand& command, Monotonic now);

  shmem::WatchdogBoard& board_;
  const int self_;
  const std::string instance_;
  const Parent parent_;
  std::uint64_t count_ = 0;
  std::optional<Sent> sent_;
  std::map<int, Received> received_; // by sender
  bool started_ = false;
  std::optional<std::pair<int, Monotonic>> signal_; // and when it is due
};

} // namespace weir::watchdog
