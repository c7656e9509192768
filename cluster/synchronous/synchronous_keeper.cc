#include "cluster/synchronous/synchronous_keeper.h"

#include <algorithm>

#include "cluster/server_setting.h"
#include "common/base/log.h"
#include "common/config/topology.h"

namespace weir::cluster {
namespace {

constexpr const char* kListAndSenders =
    "SELECT current_setting('synchronous_standby_names'), lower(application_name) "
    "FROM (SELECT) one LEFT JOIN pg_stat_replication ON state = 'streaming'";

// The standbys may have other names or roles by now, and an unmet list would block every commit.
std::optional<std::string> list_to_restore(const std::string& own, const SqlRows& senders) {
  if (own.empty()) return std::nullopt;
  const SynchronousList list = parse_synchronous_list(own);
  const auto confirms = [&](const SqlRow& row) { return row.at(1) && list.matches(*row.at(1)); };
  if (std::ranges::count_if(senders, confirms) >= list.required) return own;
  log::warning(
      "synchronous_standby_names is not restored to '{}', because too few standbys stream from the primary under these names",
      own);
  return std::nullopt;
}

} // namespace

void SynchronousKeeper::update(bool paused) {
  const int primary = cluster_.view().primary;
  const bool decides = cluster_.coordinator->leads() || cluster_.coordinator->alone();
  const bool acts = decides && !paused && primary >= 0 && !cluster_.nodes.awaits_checks();
  const bool is_on = cluster_.synchronous_mode() != SynchronousMode::Off;
  const bool has_begun = cluster_.synchronous.state().set.timeline != 0;
  if (!acts || !is_on) {
    session_.reset();
    problem_.clear();
    acts&& has_begun ? remove_lists() : removals_.clear();
    return;
  }
  removals_.clear();
  if (session_ != nullptr) {
    problem_ = session_->problem().value_or(problem_);
    const bool has_ended = monotonic_now() >= session_->retry_at().value_or(Monotonic::max());
    if (!has_ended && session_->primary() == primary) return;
  }
  session_ = std::make_unique<SynchronousSession>(cluster_, primary);
}

// The reload may have renewed the certificate with which the session has logged in.
void SynchronousKeeper::reloaded() {
  if (!cluster_.config().server_tls_cert_file.empty()) session_.reset();
}

// Standbys have lists too, from their time as the primary or from a copy of it.
void SynchronousKeeper::remove_lists() {
  const SynchronousSet set = cluster_.synchronous.state().set;
  if (!set.names.empty()) return cluster_.synchronous.offer({set.version + 1, set.timeline, {}});
  if (!removals_.empty()) {
    if (std::ranges::any_of(removals_, &ServerQuery::busy)) return;
    if (!retry_removal_at_) return cluster_.synchronous.offer({set.version + 1, 0, {}});
    if (monotonic_now() < *retry_removal_at_) return;
    removals_.clear();
  }
  retry_removal_at_.reset();
  for (int id = 0; id < cluster_.view().count; ++id) {
    if (cluster_.view().at(id).status != shmem::NodeStatus::Unused) remove_list(id);
  }
}

void SynchronousKeeper::remove_list(int id) {
  ServerQuery& server = removals_.emplace_back(cluster_.host.loop, cluster_.login(id));
  const auto report = [this, &server, id](const Status& reset) {
    server.close();
    if (!reset && id == cluster_.view().primary)
      retry_removal_at_ = monotonic_now() + std::chrono::seconds(10);
    if (reset)
      return log::info("node {}: reset synchronous_standby_names, because synchronous_mode is off",
                       id);
    log::warning(
        "synchronous_mode is off, but commits on node {} may still wait for standbys. Run ALTER SYSTEM RESET synchronous_standby_names there: {}",
        id, reset.error().one_line());
  };
  const std::string own = id == cluster_.view().primary ? cluster_.stored.own_list() : "";
  server.ask(kListAndSenders, kStatementLimit, [&server, report, own](const Result<SqlRows>& rows) {
    if (!rows) return report(fail(rows.error()));
    if (!is_managed_list(first_row_text(rows))) return server.close(); // the operator's own
    alter_setting(server, "synchronous_standby_names", list_to_restore(own, *rows), report);
  });
}

std::string SynchronousKeeper::problem() const {
  if (synchronous_mode_of(cluster_.config().synchronous_mode) == SynchronousMode::Off) return {};
  if (cluster_.managed_by_patroni() && config::implies_synchronous_mode(cluster_.config()))
    return {};
  if (cluster_.managed_by_patroni())
    return "it is refused, because Patroni manages the servers. Use Patroni's synchronous_mode instead";
  if (cluster_.synchronous.member_lacks_mode())
    return "another member has synchronous_mode = off, and could promote a standby that lacks commits";
  return problem_;
}

} // namespace weir::cluster
