#include "cluster/failover/switchover_survey.h"

#include <algorithm>

#include "cluster/server_setting.h"
#include "common/base/log.h"

namespace weir::cluster {
namespace {

// The hint comes first, because a long reply is cut off.
std::string with_force_hint(const std::string& objection, NodeId target) {
  return fmt::format("only SWITCHOVER TO {} FORCE goes on despite this: {}", target, objection);
}

} // namespace

SwitchoverSurvey::SwitchoverSurvey(ClusterContext& cluster, NodeId source, NodeId target,
                                   bool is_forced, Milliseconds limit, Done done)
    : cluster_(cluster), source_(source), target_(target), is_forced_(is_forced),
      until_(began_ + limit / 4), done_(std::move(done)), login_(cluster.login(source.number())) {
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
  if (!objection.empty() && !is_forced_) return done_(with_force_hint(objection, target_));
  losses_ = switchover_losses(layout.primary, target->facts);
  warnings_ = effects_of_promotion(layout, *target);
  if (!objection.empty()) warnings_.push_back(objection);
  for (const Replica& other : layout.replicas) {
    if (cluster_.view().at(other.node).status != shmem::NodeStatus::Up)
      warnings_.push_back(fmt::format(
          "node {} is unavailable, and may need pgweir rejoin if it returns while the old primary runs",
          other.node));
  }
  server_ = std::make_unique<ServerQuery>(cluster_.host.loop, login_);
  server_->ask(kDatabasesQuery, kStatementLimit, [this](const Result<SqlRows>& rows) {
    if (!rows) losses_.push_back(unknown_unlogged_loss("any database: " + rows.error().one_line()));
    databases_ = rows.value_or(SqlRows{});
    next_database();
  });
}

void SwitchoverSurvey::next_database() {
  server_.reset();
  const bool only_informs =
      is_forced_ || std::ranges::count(cluster_.config().accept_loss, "unlogged") > 0;
  if (databases_.empty() || (only_informs && monotonic_now() > until_)) return conclude();
  login_.database = databases_.back().at(0).value_or("");
  databases_.pop_back();
  server_ = std::make_unique<ServerQuery>(cluster_.host.loop, login_);
  server_->ask(kUnloggedTablesQuery, kStatementLimit, [this](const Result<SqlRows>& rows) {
    if (!rows) unchecked_.push_back(login_.database);
    if (const std::string tables = first_row_text(rows); !tables.empty())
      losses_.push_back(unlogged_loss(login_.database, tables));
    next_database();
  });
}

void SwitchoverSurvey::conclude() {
  if (!unchecked_.empty())
    losses_.push_back(unknown_unlogged_loss(fmt::format(
        "database \"{}\"{}", unchecked_.front(),
        unchecked_.size() > 1 ? fmt::format(" and {} more", unchecked_.size() - 1) : "")));
  if (!databases_.empty())
    losses_.push_back(unknown_unlogged_loss(fmt::format("{} databases", databases_.size())));
  const std::string refused = losses_text(unaccepted(losses_, cluster_.config().accept_loss));
  if (!refused.empty() && !is_forced_) return done_(with_force_hint(refused, target_));
  for (const ChangeLoss& loss : losses_) warnings_.push_back(loss.what);
  for (const std::string& warning : warnings_) log::warning("switchover: {}", warning);
  done_({});
}

} // namespace weir::cluster
