// Whether a standby could be promoted now, and if not, why.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "cluster/cluster_context.h"
#include "cluster/failover/failover_plan.h"
#include "common/pgclient/server_query.h"

namespace weir::cluster {

struct ReadinessFacts {
  int primary = -1; // or the node that was the primary last; -1: none is known
  // A position that the primary had before the standbys were last checked; 0: unknown.
  std::uint64_t primary_lsn = 0;
  std::int64_t now_ms = 0;
  std::map<int, std::string> errors; // by node: why its rehearsal failed
  std::string synchronous_problem = {};
};

// Empty if a standby could be promoted. The text stays the same as long as its cause does. Pure.
std::string promotion_obstacle(const shmem::NodeView& view,
                               const std::vector<shmem::Observation>& seen,
                               const ReadinessFacts& facts, const FailoverPolicy& policy);

// Rehearses a promotion on each standby every few seconds: the logins, the guard's query and the
// privileges. A changed password goes unnoticed on the health check's connection.
class PromotionReadiness {
public:
  explicit PromotionReadiness(const ClusterContext& cluster) : cluster_(cluster) {}

  // Call about once a second. Returns promotion_obstacle(). `by_command`: a script promotes.
  std::string look(int primary, bool by_command, std::string synchronous_problem);
  // See cluster::missing_rights(). A standby could be promoted without them, but not followed.
  std::string missing_rights() const;
  // The configuration has changed.
  void rehearse_soon() { rehearsals_.clear(); }

private:
  struct Rehearsal {
    std::unique_ptr<ServerQuery> query;
    std::int64_t due_ms = 0;
    shmem::Answer last_check = shmem::Answer::None;
    std::string missing_rights;
  };
  void rehearse(int node, bool by_command);
  void check_privilege(int node);
  void check_other_rights(int node, const std::string& obstacle);
  void finish(int node, std::string error, std::string missing_rights = {});

  const ClusterContext& cluster_;
  std::map<int, Rehearsal> rehearsals_;
  ReadinessFacts facts_;
  std::string logged_rights_;
  std::uint64_t next_lsn_ = 0; // becomes facts_.primary_lsn at next_lsn_ms_
  std::int64_t next_lsn_ms_ = 0;
};

} // namespace weir::cluster
