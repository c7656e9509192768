#include "cluster/failover/switchover_survey.h"

#include <algorithm>

#include "cluster/server_setting.h"
#include "common/base/log.h"

namespace weir::cluster {

std::string unlogged_tables_text(std::string_view database, std::string_view tables) {
  return fmt::format("a change of primary empties these unlogged tables in database \"{}\": {}",
                     database, tables);
}

SwitchoverSurvey::SwitchoverSurvey(ClusterContext& cluster, NodeId source, NodeId target,
                                   Milliseconds limit, Done done)
    : cluster_(cluster), source_(source), target_(target), until_(began_ + limit / 4),
      done_(std::move(done)), login_(cluster.login(source.number())) {
  pause_.set(cluster.host.loop, [this] { judge_settings(); });
  pause_.arm(Milliseconds::zero());
}

void SwitchoverSurvey::judge_settings() {
  const ReplicationLayout layout = cluster_.layout();
  const auto target = std::ranges::find(layout.replicas, target_.number(), &Replica::node);
  if (target == layout.replicas.end() || cluster_.view().primary != source_.number())
    return done_("the roles of the servers have changed");
  // The operator may have changed a setting a moment ago.
  const std::vector<shmem::Observation> seen = cluster_.nodes.observations();
  if (std::min(seen.at(source_.index()).asked_at_ms, seen.at(target_.index()).asked_at_ms) <
      monotonic_milliseconds(began_)) {
    cluster_.check_all();
    return pause_.arm(Milliseconds(20));
  }
  const std::string objection = switchover_objection(layout, *target);
  if (!objection.empty() && cluster_.config().switchover_checks == "refuse")
    return done_(objection + ". To switch over anyway, set switchover_checks = warn");
  warnings_ = losses_of_promotion(layout, *target);
  if (!objection.empty()) warnings_.push_back(objection);
  for (const Replica& other : layout.replicas) {
    if (cluster_.view().at(other.node).status != shmem::NodeStatus::Up)
      warnings_.push_back(fmt::format(
          "node {} is unavailable, and may need pgweir rejoin if it returns while the old primary runs",
          other.node));
  }
  server_ = std::make_unique<ServerQuery>(cluster_.host.loop, login_);
  server_->ask(kDatabasesQuery, kStatementLimit, [this](const Result<SqlRows>& rows) {
    if (!rows)
      warnings_.push_back("could not look for unlogged tables: " + rows.error().one_line());
    databases_ = rows.value_or(SqlRows{});
    next_database();
  });
}

void SwitchoverSurvey::next_database() {
  server_.reset();
  if (databases_.empty() || monotonic_now() > until_) {
    if (const std::size_t count = unchecked_ + databases_.size(); count > 0)
      warnings_.push_back(
          fmt::format("could not look for unlogged tables in {} of the databases", count));
    for (const std::string& warning : warnings_) log::warning("switchover: {}", warning);
    return done_({});
  }
  login_.database = databases_.back().at(0).value_or("");
  databases_.pop_back();
  server_ = std::make_unique<ServerQuery>(cluster_.host.loop, login_);
  server_->ask(kUnloggedTablesQuery, kStatementLimit, [this](const Result<SqlRows>& rows) {
    if (!rows) ++unchecked_;
    if (const std::string tables = first_row_text(rows); !tables.empty())
      warnings_.push_back(unlogged_tables_text(login_.database, tables));
    next_database();
  });
}

} // namespace weir::cluster
