// Detaches and attaches nodes outside a change of the primary: second writable servers, replaced
// primaries that follow again, auto_failback, and what a lost leader left unfinished.
#pragma once

#include <array>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "cluster/cluster_context.h"
#include "cluster/failover/change_machine.h"
#include "cluster/nodes/primary_mark.h"
#include "cluster/nodes/rejoin_requests.h"
#include "cluster/nodes/rival_arbiter.h"

namespace weir::cluster {

class NodeUpkeep {
public:
  explicit NodeUpkeep(ClusterContext& cluster) : cluster_(cluster), rivals_(cluster) {}

  // Call it when the node table may have changed, and repeatedly while busy().
  void update(const ChangeState& change);
  bool busy() const { return rivals_.busy() || awaits_check_ || cluster_.nodes.awaits_positions(); }
  // auto_failback. `recovering` is the node that RECOVER NODE attaches itself, or -1.
  void fail_back(int recovering);

private:
  // Once for each server and user.
  struct Reopening {
    std::string whom;
    std::unique_ptr<ServerQuery> query;
  };

  RivalArbiter::Policy rival_policy(const ChangeState& change) const;
  bool rejoins(int id, const std::vector<shmem::Observation>& seen);
  void heed_patroni(const std::vector<shmem::Observation>& seen);
  void admit_patroni_leader(const std::vector<shmem::Observation>& seen);
  bool promotes_by_sql() const;
  void check_alter_system(int id, const shmem::ReplicationFacts& server);
  void reopen(int id);
  bool is_abandoned(const NodeProposal& open, const std::vector<shmem::Observation>& seen);

  ClusterContext& cluster_;
  RivalArbiter rivals_;
  PrimaryMarker marker_{cluster_};
  RejoinRequests rejoins_{cluster_};
  std::map<int, std::int64_t> fenced_at_ms_; // by node, while this member does not lead
  std::map<int, Reopening> reopenings_;
  std::set<int> unalterable_; // reported with allow_alter_system = off
  bool awaits_check_ = false; // of a fenced node that seems to follow the primary
  std::optional<Monotonic> abandoned_since_;
  std::array<std::optional<Monotonic>, shmem::kMaxNodes> failed_back_at_{};
};

} // namespace weir::cluster
