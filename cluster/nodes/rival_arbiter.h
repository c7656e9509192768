// Detaches or adopts a rival of a working primary (rival_primary.h).
//
// Nothing is decided until the primary has answered a check that began after the rival appeared, so
// a promotion by a tool that stops the primary first is not disturbed. Before an adoption, clients
// are held and the primary is checked again, so that no commit falls between the check and the
// change. If Patroni runs on the rival, every member applies patroni_leader.h, whatever the policy.
#pragma once

#include <cstdint>

#include "cluster/cluster_context.h"

namespace weir::cluster {

class RivalArbiter {
public:
  enum class Policy : std::uint8_t {
    Ignore,         // another member decides, or a planned change of the primary is running
    Detach,         // the clients of other members cannot be held, so no rival is adopted
    KeepIfFollowed, // detach_false_primary: a primary with a streaming standby stays
    AdoptIfComplete
  };

  explicit RivalArbiter(ClusterContext& cluster) : cluster_(cluster) {}

  // Call after each change of the node table, and repeatedly while busy().
  void look(Policy policy);
  bool busy() const { return rival_ >= 0; }

private:
  enum class Phase : std::uint8_t { Confirming, Draining, Verifying, AwaitingPatroni };
  void enter(Phase phase);
  void end();
  void detach();
  void adopt();
  void follow_patroni(const std::vector<shmem::Observation>& seen);

  ClusterContext& cluster_;
  int rival_ = -1;
  Phase phase_ = Phase::Confirming; // clients are held in the later ones
  std::int64_t since_ms_ = 0;
  std::uint64_t held_epoch_ = 0;
};

} // namespace weir::cluster
