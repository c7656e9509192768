#include "cluster/failover/switchover_wait.h"

#include <fmt/ranges.h>

#include "cluster/server_setting.h"
#include "common/base/log.h"
#include "common/base/session_sql.h"

namespace weir::cluster {
namespace {

constexpr Milliseconds kBetweenLooks{250};
constexpr Milliseconds kBetweenLogLines{1000};

} // namespace

SwitchoverWait::SwitchoverWait(const ClusterContext& cluster, NodeId primary, Clients clients,
                               GiveUp give_up)
    : cluster_(cluster), primary_(primary), clients_(clients), give_up_(std::move(give_up)),
      server_(cluster.host.loop, cluster.login(primary.number())) {
  next_.arm(kBetweenLooks);
}

void SwitchoverWait::look() {
  next_.arm(kBetweenLooks);
  const NodeWorkSum work = sum_work(cluster_.host.mapping, primary_.number());
  const bool is_due = monotonic_now() - logged_at_ >= kBetweenLogLines;
  if (is_due && clients_ == Clients::Own && work.clients > 0) {
    logged_at_ = monotonic_now();
    log::info("switchover: writes are waiting for node {} to become idle: {}", primary_,
              work_text(work));
  }
  if (server_.busy()) return;
  server_.ask(question(), kStatementLimit, [this](const Result<SqlRows>& rows) {
    if (rows) return judge(*rows);
    log::warning("switchover: could not look for clients that wait for an advisory lock: {}",
                 rows.error().one_line());
    next_.arm(kStatementLimit);
  });
}

// One row for each wait, or a row without one. Each begins with the other transactions.
std::string SwitchoverWait::question() const {
  return fmt::format(
      "WITH sessions AS (SELECT a.*, {} AS name, a.pid = ANY ('{{{}}}'::int4[]) AS is_own "
      "FROM pg_stat_get_activity(NULL) a "
      "WHERE backend_type = 'client backend' AND application_name <> 'pgweir service'), "
      "locks AS (SELECT * FROM pg_lock_status() WHERE locktype = 'advisory'), "
      "waits AS (SELECT waiter.name || ' waits for an advisory lock of ' || holder.name AS name, "
      "holder.xact_start IS NULL AS is_idle FROM locks wanted "
      "JOIN locks held USING (database, classid, objid, objsubid) "
      "JOIN sessions waiter ON waiter.pid = wanted.pid JOIN sessions holder ON holder.pid = held.pid "
      "WHERE NOT wanted.granted AND held.granted AND waiter.pid <> holder.pid "
      "AND waiter.is_own = {}) "
      "SELECT array_to_string(ARRAY(SELECT name FROM sessions WHERE NOT is_own "
      "AND xact_start IS NOT NULL ORDER BY xact_start LIMIT 3), '; '), waits.* "
      "FROM (SELECT) one LEFT JOIN waits ON true",
      session_name_sql("a"), fmt::join(cluster_.host.mapping.backend_pids(primary_.number()), ","),
      clients_ == Clients::Own);
}

// A holder that stays in its transaction is awaited like any other transaction.
void SwitchoverWait::judge(const SqlRows& rows) {
  const Monotonic now = monotonic_now();
  const std::map<std::string, LockWait> earlier = std::exchange(lock_waits_, {});
  for (const SqlRow& row : rows) {
    other_transactions_ = cell_text(row);
    const std::string& name = cell_text(row, 1);
    if (name.empty()) continue;
    const auto known = earlier.find(name);
    LockWait& wait = lock_waits_[name] = known != earlier.end() ? known->second : LockWait{now};
    wait.outlasts_transaction |= cell_text(row, 2) == "t";
    if (wait.outlasts_transaction && now - wait.since >= shmem::kLongestLockTurn)
      return give_up_(fmt::format("{}, which has not released it within {} s; the switchover is "
                                  "canceled",
                                  name, shmem::kLongestLockTurn.count()));
  }
}

} // namespace weir::cluster
