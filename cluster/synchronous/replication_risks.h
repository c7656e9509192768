// What the servers' replication settings mean for commits and for a change of primary, as sentences
// for the operator. An empty text means that nothing is wrong. Pure.
#pragma once

#include <string>
#include <vector>

#include "cluster/synchronous/change_losses.h"
#include "cluster/synchronous/replica.h"
#include "cluster/synchronous/synchronous_set.h"

namespace weir::cluster {

struct ReplicationLayout {
  SynchronousMode mode = SynchronousMode::Off;
  shmem::ReplicationFacts primary;
  Replicas replicas;
  AcceptedLosses accepted = {};
};

// Why commits would hang with `target` as the primary.
std::string hang_after_promotion(ReplicationLayout layout, const Replica& target);
// What else that promotion would change for the worse, beside change_losses.h.
std::vector<std::string> effects_of_promotion(const ReplicationLayout& layout,
                                              const Replica& target);
// Why a switchover to `target` must not begin.
std::string switchover_objection(const ReplicationLayout& layout, const Replica& target);

// For all standbys that a failover could choose.
struct FailoverRisks {
  std::string hang; // of the first such standby
  std::vector<std::string> losses;
};
FailoverRisks failover_risks(const ReplicationLayout& layout);

// Why a failover now could lose acknowledged commits or other data. `proven`: the stored set of
// synchronous_mode.
std::string data_loss_cause(const ReplicationLayout& layout, const StandbyNames& proven);

// Why commits would wait while `node` is stopped.
std::string hang_without(ReplicationLayout layout, int node);

// The primary's list requires more standbys than are connected.
bool lacks_confirmers(const shmem::ReplicationFacts& primary);
// With the remedy.
std::string blocked_commits_text(const ReplicationLayout& layout);
inline constexpr const char* kStalledStorageText =
    "commits are blocked: they wait for the disk, and no WAL is being written. Repair the "
    "storage, or replace the primary with PROMOTE NODE n";

// Why logical replication from the primary has stopped, with the remedy.
std::string logical_slot_problem(const shmem::ReplicationFacts& primary);

// Tells a blocked commit from the usual short waits.
class CommitWatch {
public:
  static constexpr std::int64_t kBlockedAfterMs = 2000;
  // Call with each health check of the primary.
  bool is_blocked(const shmem::ReplicationFacts& primary, std::int64_t checked_at_ms);

private:
  std::uint64_t oldest_xid_ = 0;
  std::int64_t since_ms_ = 0; // 0: no commit has to wait
};

} // namespace weir::cluster
