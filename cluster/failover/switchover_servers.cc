#include "cluster/failover/switchover_servers.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <utility>

#include "cluster/failover/rights.h"
#include "cluster/server_setting.h"

namespace weir::cluster {
namespace {

constexpr Milliseconds kPause{10}; // between two looks

// What a session of the source has to be for its end not to be pgweir's own loss. OWN: the server
// processes that pgweir's children have there at the moment.
std::string others(const std::vector<std::int32_t>& own) {
  std::string text =
      "a.backend_type = 'client backend' AND a.pid <> pg_catalog.pg_backend_pid() AND a.application_name IS DISTINCT FROM 'pgweir service' "
      // A standby's slot synchronization only reads, and may have a superuser's role.
      "AND NOT (a.backend_xid IS NULL AND a.query LIKE 'SELECT %FROM pg_catalog.pg_replication_slots WHERE %')";
  return own.empty() ? text : fmt::format("{} AND a.pid NOT IN ({})", text, fmt::join(own, ", "));
}

} // namespace

SwitchoverServers::SwitchoverServers(const ClusterContext& cluster, NodeId source, NodeId target)
    : host_(cluster.host), source_node_(source),
      source_(host_.loop, cluster.login(source.number())),
      target_(host_.loop, cluster.login(target.number())) {}

void SwitchoverServers::begin(Done done) {
  ++task_;
  pause_.disarm();
  done_ = std::move(done);
}

void SwitchoverServers::finish(const std::string& why) {
  if (const Done done = std::exchange(done_, nullptr)) done(why);
}

// A task that another has taken the place of hears nothing more.
void SwitchoverServers::ask(ServerQuery& server, std::string text, Next next) {
  if (server.busy()) server.close();
  const bool alters_system = text.starts_with("ALTER SYSTEM");
  server.ask(
      std::move(text), kStatementLimit,
      [this, alters_system, task = task_, next = std::move(next)](const Result<SqlRows>& rows) {
        if (task != task_) return;
        if (!rows) {
          Error error = rows.error();
          if (alters_system) error.hint = alter_system_hint(error, rows.error().hint.c_str());
          return finish(error.one_line());
        }
        next(rows->empty() ? SqlRow{} : rows->front());
      });
}

void SwitchoverServers::again(std::function<void()> what) {
  pause_.set(host_.loop, std::move(what));
  pause_.arm(kPause);
}

void SwitchoverServers::greet(Done done) {
  begin(std::move(done));
  ask(source_, "SELECT pg_catalog.pg_is_in_recovery()", [this](const SqlRow& source) {
    if (cell_text(source) != "f") return finish("the primary is in recovery");
    ask(target_,
        "SELECT pg_catalog.pg_is_in_recovery(), pg_catalog.has_function_privilege('pg_catalog.pg_promote(boolean, integer)', 'EXECUTE'), "
        "(SELECT w.status = 'streaming' FROM pg_catalog.pg_stat_wal_receiver w) IS FALSE OR NOT EXISTS (SELECT FROM pg_catalog.pg_stat_wal_receiver)",
        [this](const SqlRow& target) {
          if (cell_text(target) != "t") return finish("the target is not a standby");
          if (target.at(1).value_or("") != "t")
            return finish(
                "pgweir's role lacks the EXECUTE privilege on pg_promote() on the target");
          if (target.at(2).value_or("") == "t")
            return finish("the target is not streaming from the primary, so it cannot catch up");
          finish({});
        });
  });
}

void SwitchoverServers::close_source(Done done) {
  begin(std::move(done));
  ask(source_, "ALTER SYSTEM SET default_transaction_read_only = on", [this](const SqlRow&) {
    ask(source_, "SELECT pg_catalog.pg_reload_conf()",
        [this](const SqlRow&) { await_read_only(); });
  });
}

// The postmaster reads its file before it tells its children to: whoever connects once this session
// knows the value has it too.
void SwitchoverServers::await_read_only() {
  ask(source_,
      "SELECT reset_val, pg_catalog.clock_timestamp() FROM pg_catalog.pg_settings WHERE name = 'default_transaction_read_only'",
      [this](const SqlRow& answer) {
        if (cell_text(answer) != "on") return again([this] { await_read_only(); });
        ask(source_, "ALTER SYSTEM RESET default_transaction_read_only",
            [this, now = answer.at(1).value_or("")](const SqlRow&) { end_others(now); });
      });
}

// Those that were there BEFORE may have a transaction that writes. They are gone once the server
// does not show them any more.
void SwitchoverServers::end_others(const std::string& before) {
  std::string text = fmt::format(
      // The worker of a subscription that was just disabled finishes its transaction.
      "SELECT (SELECT pg_catalog.count(backend_xid) FROM pg_catalog.pg_stat_activity WHERE backend_type LIKE 'logical replication%') + "
      "pg_catalog.count(pg_catalog.pg_terminate_backend(a.pid)) FROM pg_catalog.pg_stat_activity a WHERE a.backend_start <= '{}' AND {}",
      before, others(host_.mapping.backend_pids(source_node_.number())));
  ask(source_, std::move(text), [this, before](const SqlRow& answer) {
    if (cell_text(answer) != "0") return again([this, before] { end_others(before); });
    flush_source();
  });
}

// Commits that nobody has waited for may not be on the disk yet, and only what is there is sent to
// standbys. One that is waited for takes all before it along.
void SwitchoverServers::flush_source() {
  ask(source_,
      "SET LOCAL synchronous_commit = local; SELECT pg_catalog.pg_logical_emit_message(true, 'pgweir', 'switchover')",
      [this](const SqlRow&) {
        ask(source_, "SELECT pg_catalog.pg_current_wal_flush_lsn() - '0/0'::pg_catalog.pg_lsn",
            [this](const SqlRow& answer) {
              last_lsn_ = cell_number(answer);
              finish(last_lsn_ != 0 ? "" : "the primary did not report its WAL position");
            });
      });
}

void SwitchoverServers::follow(Done done) {
  begin(std::move(done));
  await_replay();
}

void SwitchoverServers::await_replay() {
  ask(target_,
      fmt::format("SELECT pg_catalog.pg_last_wal_replay_lsn() - '0/0'::pg_catalog.pg_lsn >= {}",
                  last_lsn_),
      [this](const SqlRow& answer) {
        if (cell_text(answer) != "t") return again([this] { await_replay(); });
        finish({});
      });
}

void SwitchoverServers::reopen_source(Done done) {
  begin(std::move(done));
  ask(source_, "ALTER SYSTEM RESET default_transaction_read_only", [this](const SqlRow&) {
    ask(source_, "SELECT pg_catalog.pg_reload_conf()", [this](const SqlRow&) { finish({}); });
  });
}

void SwitchoverServers::keep_source_closed(Done done) {
  begin(std::move(done));
  ask(source_, "ALTER SYSTEM SET default_transaction_read_only = on", [this](const SqlRow&) {
    // An idle session, such as the health check's, has missed the first reload's value.
    ask(source_, "SELECT pg_catalog.pg_reload_conf()", [this](const SqlRow&) { finish({}); });
  });
}

} // namespace weir::cluster
