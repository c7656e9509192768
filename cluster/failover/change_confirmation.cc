#include "cluster/failover/change_confirmation.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "cluster/server_setting.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"

namespace weir::cluster {
namespace {

constexpr Milliseconds kSettleLimit{3000};
// Longer than synchronous_mode needs to release a commit.
constexpr Milliseconds kTestCommitLimit =
    SynchronousChoice::kLastStandbyPatience + Milliseconds(2000);

// The names in synchronized_standby_slots that exist here, and those that do not.
constexpr const char* kAwaitedSlots =
    "SELECT string_agg(name, ',') FILTER (WHERE slot_name IS NOT NULL), "
    "string_agg(name, ', ') FILTER (WHERE slot_name IS NULL) "
    "FROM regexp_split_to_table(lower(current_setting('synchronized_standby_slots', true)), '[ ,\"]+') name "
    "LEFT JOIN pg_replication_slots ON slot_name = name WHERE name <> ''";

constexpr const char* kMaySwitchWal =
    "SELECT current_setting('archive_mode') <> 'off' AND has_function_privilege('pg_switch_wal()', 'EXECUTE')";

// The commit of a message waits for the standbys as a client's does, and needs no privilege.
constexpr const char* kTestCommit =
    "SELECT reset_val, pg_logical_emit_message(true, 'pgweir', 'promotion') FROM pg_settings "
    "WHERE name = 'default_transaction_read_only'";

std::string not_following_text(int node, const std::vector<shmem::Observation>& seen) {
  const shmem::BlockedReplay& replay = seen.at(static_cast<std::size_t>(node)).blocked_replay;
  if (replay.active)
    return fmt::format("node {} does not follow it while its replay waits for {}", node,
                       replay.cause());
  return fmt::format("node {} does not follow it: see the log, or run pgweir rejoin there", node);
}

} // namespace

ChangeConfirmation::ChangeConfirmation(ClusterContext& cluster, NodeId primary)
    : cluster_(cluster), primary_(primary),
      server_(cluster.host.loop, cluster.login(primary.number())) {
  archive_fork();
}

// The old primary may archive its own version of the segment with the fork. A standby that replays
// late would restore that one, unless the archive has the new primary's too.
void ChangeConfirmation::archive_fork() {
  server_.ask(kMaySwitchWal, kStatementLimit, [this](const Result<SqlRows>& rows) {
    if (first_row_text(rows) != "t") return server_.close();
    server_.ask("SELECT pg_switch_wal()", kStatementLimit,
                [this](const auto&) { server_.close(); });
  });
}

// Failover slots deliver nothing while that setting names a missing slot, such as the new primary's
// own.
void ChangeConfirmation::prune_slots() {
  server_.ask(kAwaitedSlots, kStatementLimit, [this](const Result<SqlRows>& rows) {
    if (!rows) return faults_.push_back("a commit could not be tested: " + rows.error().one_line());
    const std::string missing = first_row_text(rows, 1);
    const bool follows_list = cluster_.config().manage_synchronized_standby_slots &&
                              cluster_.synchronous_mode() != SynchronousMode::Off;
    if (missing.empty() || follows_list || cluster_.managed_by_patroni()) return test_commit();
    alter_setting(
        server_, "synchronized_standby_slots", first_row_text(rows),
        [this, missing](const Status& altered) {
          if (altered) {
            log::warning(
                "node {}: removed missing slots from synchronized_standby_slots: {}. Add the slot of each standby that rejoins",
                primary_, missing);
          } else {
            faults_.push_back(fmt::format(
                "logical replication waits until you remove {} from synchronized_standby_slots: {}",
                missing, altered.error().one_line()));
          }
          test_commit();
        });
  });
}

void ChangeConfirmation::test_commit() {
  server_.ask(kTestCommit, kTestCommitLimit, [this](const Result<SqlRows>& rows) {
    server_.close();
    cluster_.host.update_soon();
    if (first_row_text(rows) == "on")
      faults_.emplace_back("it has default_transaction_read_only = on");
    if (rows) return;
    const ReplicationLayout layout = cluster_.layout();
    faults_.push_back(layout.primary.oldest_waiting_xid != 0
                          ? blocked_commits_text(layout)
                          : "a test commit failed: " + rows.error().one_line());
  });
}

std::optional<std::string> ChangeConfirmation::verdict(const std::vector<int>& not_repointed) {
  if (server_.busy()) return std::nullopt;
  if (!began_) {
    began_ = monotonic_now();
    prune_slots();
    return std::nullopt;
  }
  const ReplicationLayout layout = cluster_.layout();
  const std::vector<shmem::Observation> seen = cluster_.nodes.observations();
  const std::vector<int> behind = left_behind(cluster_.view(), seen);
  std::vector<int> stranded = diverged(cluster_.view(), seen);
  stranded.insert(stranded.end(), not_repointed.begin(), not_repointed.end());
  std::vector<std::string> faults = faults_;
  bool is_settled = true;
  has_failed_ = !faults.empty();
  for (const Replica& standby : layout.replicas) {
    if (!cluster_.view().at(standby.node).usable()) continue;
    const bool is_late = standby.facts.follows_late();
    const bool follows = std::ranges::count(is_late ? stranded : behind, standby.node) == 0;
    has_failed_ |= !follows && std::ranges::count(stranded, standby.node) > 0;
    if (!follows) faults.push_back(not_following_text(standby.node, seen));
    // The next failover is blocked until the new primary has a stored set.
    const bool awaits_set = layout.mode != SynchronousMode::Off && standby.candidate &&
                            cluster_.proven_standbys().empty();
    if (!is_late) is_settled = is_settled && follows && !awaits_set;
  }
  if (!is_settled && monotonic_now() < *began_ + kSettleLimit) return std::nullopt;
  return fmt::format("{}", fmt::join(faults, ", and "));
}

} // namespace weir::cluster
