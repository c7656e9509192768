// Operators' commands that change the primary: a switchover, detaching the primary, and promoting a
// standby when there is none. They run one at a time, on the leader, and never under Patroni.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "cluster/consent.h"
#include "cluster/failover.h"
#include "cluster/peer_commands.h"
#include "cluster/switchover.h"

namespace weir::cluster {

class PrimaryCommands {
public:
  using Answer = std::function<void(const shmem::NodeOutcome&)>;
  PrimaryCommands(EventLoop& loop, shmem::Mapping& mapping, NodeTableWriter& nodes,
                  Failover& failover, Consent& consent, PeerCommands& peers,
                  Switchover::Owner owner);

  // `request` has passed decide().
  void run(shmem::NodeRequest request, std::shared_ptr<const config::Config> config, Answer answer);
  bool active() const { return running_.has_value(); }
  // Call when something may have changed.
  void look();

private:
  struct Running {
    shmem::NodeRequest request;
    std::shared_ptr<const config::Config> config;
    Answer answer;
    int lost = -1;        // the primary that is down; -1 for a switchover
    Monotonic deadline{}; // for health to see the promoted standby
  };

  // Turns a detach into a switchover, and finds the lost primary. Returns why not.
  std::string prepare(Running& command) const;
  void checked(const std::string& objection);
  void switch_over();
  void promote();
  void finish(const shmem::NodeOutcome& outcome, int primary = -1);

  EventLoop& loop_;
  NodeTableWriter& nodes_;
  Failover& failover_;
  Consent& consent_;
  PeerCommands& peers_;
  const Switchover::Owner owner_;
  Switchover switchover_;
  std::unique_ptr<Promotion> promotion_;
  std::optional<Running> running_;
};

} // namespace weir::cluster
