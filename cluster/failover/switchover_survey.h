// Finds what a switchover would break or lose, before its first change (rule 49).
#pragma once

#include <functional>
#include <memory>

#include "cluster/cluster_context.h"
#include "cluster/nodes/node_id.h"

namespace weir::cluster {

// Lists the databases, and in one of them the first few unlogged tables that are not empty,
// as one text or NULL.
inline constexpr const char* kDatabasesQuery =
    "SELECT datname FROM pg_database WHERE datallowconn AND NOT datistemplate ORDER BY 1 DESC";
inline constexpr const char* kUnloggedTablesQuery =
    "SELECT array_to_string((array_agg(oid::regclass::text ORDER BY oid))[1:5], ', ') || "
    "CASE WHEN count(*) > 5 THEN format(' and %s more', count(*) - 5) ELSE '' END "
    "FROM pg_class WHERE relpersistence = 'u' AND relkind = 'r' "
    "AND CASE WHEN relpersistence = 'u' THEN pg_relation_size(oid) > 0 END";

class SwitchoverSurvey {
public:
  using Done = std::function<void(const std::string& objection)>;
  // Begins at once. The warnings are logged before `done` is called.
  SwitchoverSurvey(ClusterContext& cluster, NodeId source, NodeId target, bool is_forced,
                   Milliseconds limit, Done done);

  const std::vector<std::string>& warnings() const { return warnings_; }

private:
  void judge_settings();
  void next_database();
  void conclude();

  ClusterContext& cluster_;
  const NodeId source_;
  const NodeId target_;
  const bool is_forced_;
  const Monotonic began_ = monotonic_now();
  const Monotonic until_; // the remaining databases are skipped then, if that loss is accepted
  const Done done_;
  ServerLogin login_;
  Timer pause_{cluster_.host.loop, [this] { judge_settings(); }};
  std::unique_ptr<ServerQuery> server_;
  SqlRows databases_;
  std::vector<std::string> unchecked_; // databases
  ChangeLosses losses_;
  std::vector<std::string> warnings_;
};

} // namespace weir::cluster
