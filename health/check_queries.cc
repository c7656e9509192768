#include "health/check_queries.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <string_view>

#include "common/base/ascii.h"
#include "common/base/server_defaults.h"
#include "common/base/session_sql.h"
#include "health/probe.h"

namespace weir::health {
namespace {

constexpr Milliseconds kFirstRetry{500};
constexpr Milliseconds kLongestRetry{16000};

// A missing cell reads as NULL, and NULL as zero.
class ResultRow {
public:
  explicit ResultRow(const PGresult* result) : result_(result) {}
  bool exists() const { return row_ < PQntuples(result_); }
  void next() { ++row_; }
  const char* text(int column) const {
    return exists() && column < PQnfields(result_) ? PQgetvalue(result_, row_, column) : "";
  }
  bool is_true(int column) const { return *text(column) == 't'; }
  template <typename Number = std::uint64_t> Number number(int column) const {
    return static_cast<Number>(std::strtoull(text(column), nullptr, 10));
  }
  // -1 for NULL. A clock that is behind the primary's gives a negative value, which counts as 0.
  std::int64_t duration(int column) const {
    return *text(column) == '\0' ? -1 : std::max<std::int64_t>(number<std::int64_t>(column), 0);
  }

private:
  const PGresult* result_;
  int row_ = 0;
};

struct QueryText {
  CheckQuery query;
  std::string_view purpose; // completes "the health check cannot"
  std::string_view sql;
  void (*read)(ResultRow row, ProbeAnswer& answer); // gets the first row
};

// Planning the joins of pg_stat_activity and pg_stat_replication costs a server several times as
// much as running them, so most queries call the functions behind these views. Prepared statements
// would not work through a pooler.
constexpr std::array kQueryTexts{
    QueryText{
        CheckQuery::WritePosition, "read the WAL position",
        "SELECT pg_catalog.pg_current_wal_lsn() - '0/0'::pg_catalog.pg_lsn, "
        "pg_catalog.pg_current_wal_insert_lsn() - '0/0'::pg_catalog.pg_lsn, "
        "('x' || pg_catalog.left(pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_lsn()), "
        "8))::pg_catalog.bit(32)::pg_catalog.int4",
        [](ResultRow row, ProbeAnswer& answer) {
          answer.lsn = row.number(0);
          answer.insert_lsn = row.number(1);
          answer.timeline = row.number<std::uint32_t>(2);
        }},
    QueryText{CheckQuery::ReplayPosition, "read the replayed WAL position",
              "SELECT pg_catalog.pg_last_wal_replay_lsn() - '0/0'::pg_catalog.pg_lsn",
              [](ResultRow row, ProbeAnswer& answer) {
                answer.facts.replayed = row.number(0);
                if (answer.in_recovery == 1)
                  answer.lsn = std::max(answer.lsn, answer.facts.replayed);
              }},
    QueryText{CheckQuery::ReceivePosition, "read the received WAL position",
              "SELECT pg_catalog.pg_last_wal_receive_lsn() - '0/0'::pg_catalog.pg_lsn",
              [](ResultRow row, ProbeAnswer& answer) {
                answer.lsn = std::max(answer.lsn, row.number(0));
                answer.facts.knows_wal_end = row.number(0) != 0;
              }},
    QueryText{
        CheckQuery::ReplayTime, "read the time of the last replayed commit",
        "SELECT (EXTRACT(EPOCH FROM pg_catalog.clock_timestamp() - "
        "pg_catalog.pg_last_xact_replay_timestamp()) * 1000000)::pg_catalog.int8, "
        "CASE WHEN pg_catalog.pg_is_in_recovery() THEN pg_catalog.pg_is_wal_replay_paused() END",
        [](ResultRow row, ProbeAnswer& answer) {
          answer.commit_age = row.duration(0);
          answer.facts.replay_paused = row.is_true(1);
        }},
    // a role without pg_read_all_stats sees only the pid
    QueryText{CheckQuery::Receiver, "read pg_stat_wal_receiver",
              "SELECT pid, received_tli, "
              "CASE WHEN pg_catalog.pg_has_role('pg_read_all_settings', 'USAGE') "
              "THEN conninfo ~ '(^| )application_name=' "
              "AND pg_catalog.current_setting('primary_conninfo', true) !~ 'application_name' END "
              "FROM pg_catalog.pg_stat_wal_receiver "
              "WHERE status IS NULL OR status = 'streaming'",
              [](ResultRow row, ProbeAnswer& answer) {
                answer.receiver_pid = row.number<std::int32_t>(0);
                answer.timeline = row.number<std::uint32_t>(1);
                answer.facts.has_other_name = row.is_true(2);
              }},
    QueryText{
        CheckQuery::ReplayBlockers, "find the session that blocks replay",
        "{}SELECT (SELECT concat(name, CASE WHEN count(*) OVER () > 1 THEN ' or another' END) "
        "FROM blockers ORDER BY xact_start LIMIT 1), pid FROM "
        "(SELECT) one LEFT JOIN locks ON NOT granted ORDER BY random() LIMIT {}",
        [](ResultRow row, ProbeAnswer& answer) {
          answer.blocked_replay.session.assign(row.text(0));
          for (std::int32_t& pid : answer.blocked_replay.lock_waiters) {
            pid = row.number<std::int32_t>(1);
            row.next();
          }
        }},
    QueryText{
        CheckQuery::LockWaits, "find the sessions that hold up others with a lock",
        "WITH activity AS (SELECT * FROM pg_stat_get_activity(NULL)), "
        "waiting AS (SELECT pid FROM activity WHERE wait_event_type = 'Lock' ORDER BY query_start LIMIT {}), "
        "waits AS MATERIALIZED (SELECT pid, (SELECT b FROM unnest(pg_blocking_pids(pid)) b "
        "ORDER BY b IN (SELECT pid FROM waiting) LIMIT 1) AS blocker FROM waiting) "
        "SELECT pid, blocker, wait_event = 'relation', EXTRACT(EPOCH FROM clock_timestamp() - "
        "CASE WHEN blocker IS NULL THEN COALESCE(xact_start, backend_start) ELSE query_start END) * 1000, "
        "{}, state, left(query, 1024) FROM activity a LEFT JOIN waits USING (pid) "
        "WHERE blocker IS NOT NULL OR pid IN (SELECT blocker FROM waits)",
        [](ResultRow row, ProbeAnswer& answer) {
          using enum LockSession::Wait;
          for (answer.lock_sessions.emplace(); row.exists(); row.next()) {
            const LockSession::Wait kind = row.is_true(2) ? Table : Other;
            answer.lock_sessions->push_back({row.number<std::int32_t>(0),
                                             *row.text(1) == '\0' ? None : kind,
                                             row.number<std::int32_t>(1), row.duration(3),
                                             row.text(4), row.text(5), row.text(6)});
          }
        }},
    // reserved_connections exists from PostgreSQL 16 on
    QueryText{
        CheckQuery::Settings, "read the server's settings",
        "SELECT pg_catalog.current_setting('max_connections'), "
        "pg_catalog.current_setting('superuser_reserved_connections')::pg_catalog.int4 + "
        "COALESCE(pg_catalog.current_setting('reserved_connections', true)::pg_catalog.int4, 0), "
        "pg_catalog.current_setting('synchronous_standby_names'), "
        "pg_catalog.current_setting('synchronous_commit') NOT IN ('off', 'local'), "
        "EXTRACT(EPOCH FROM pg_catalog.current_setting('recovery_min_apply_delay', true)::interval) * 1000, "
        // The name is extracted on the server, because primary_conninfo can contain a password.
        "CASE WHEN pg_catalog.pg_has_role('pg_read_all_settings', 'USAGE') THEN COALESCE("
        "pg_catalog.btrim(pg_catalog.substring(pg_catalog.current_setting('primary_conninfo', true), "
        "'^(?:.*[ ?&])?application_name *= *(''[^'']+''|[^ ''&]+)'), pg_catalog.chr(39)), "
        "NULLIF(pg_catalog.current_setting('cluster_name'), ''), 'walreceiver') END, "
        "pg_catalog.current_setting('{}')",
        [](ResultRow row, ProbeAnswer& answer) {
          answer.max_connections = row.number<int>(0);
          answer.reserved_connections = row.number<int>(1);
          answer.facts.synchronous_list.assign(row.text(2));
          answer.facts.commits_wait = row.is_true(3);
          answer.facts.apply_delay_ms = row.number<std::int64_t>(4);
          answer.facts.name.assign(lower(row.text(5)));
          for (int column = 6; std::int32_t & value : answer.facts.replay_parameters)
            value = row.number<std::int32_t>(column++);
        }},
    QueryText{
        CheckQuery::Promotion, "read the settings that affect a promotion",
        "WITH overrides AS (SELECT * FROM pg_catalog.pg_db_role_setting "
        "WHERE pg_catalog.array_to_string(setconfig, ',') LIKE '%synchronous_commit=%') "
        "SELECT COALESCE((SELECT COALESCE('role ' || r.rolname || ' in database ' || d.datname, "
        "'role ' || r.rolname, 'database ' || d.datname, 'default of all roles') "
        "FROM overrides s CROSS JOIN pg_catalog.unnest(setconfig) c "
        "LEFT JOIN pg_catalog.pg_roles r ON r.oid = s.setrole "
        "LEFT JOIN pg_catalog.pg_database d ON d.oid = s.setdatabase "
        "WHERE c ~* '^synchronous_commit=(off|false|no|0|local)$' ORDER BY setdatabase, setrole LIMIT 1), "
        // This connection's own value says nothing about the others then.
        "pg_catalog.min('server, as far as pgweir can tell: the role or database of its checks "
        "overrides the default') FILTER (WHERE name = 'synchronous_commit' "
        "AND source IN ('user', 'database', 'database user') AND setting NOT IN ('off', 'local') "
        "AND EXISTS (SELECT FROM overrides))), "
        "pg_catalog.current_setting('allow_alter_system', true) = 'off', "
        "pg_catalog.bool_or(name ~ '^recovery_target(_name|_time|_xid|_lsn)?$' AND setting <> ''), "
        "pg_catalog.bool_or(name = 'primary_conninfo' AND source = 'command line'), "
        "pg_catalog.bool_or(name = 'synchronous_standby_names' AND sourcefile ~ 'postgresql[.]auto[.]conf$'), "
        "pg_catalog.bool_or(name = 'default_transaction_read_only' AND reset_val = 'on'), "
        "EXISTS (SELECT FROM overrides) FROM pg_catalog.pg_settings",
        [](ResultRow row, ProbeAnswer& answer) {
          answer.facts.lazy_commits.assign(row.text(0));
          answer.facts.allows_alter_system = !row.is_true(1);
          answer.facts.has_recovery_target = row.is_true(2);
          answer.facts.has_fixed_conninfo = row.is_true(3);
          answer.facts.list_is_altered = row.is_true(4);
          answer.facts.is_read_only = row.is_true(5);
          answer.facts.may_override_commits = *row.text(6) != 'f';
        }},
    QueryText{
        CheckQuery::Sessions, "read the sessions and slots that affect a promotion",
        "SELECT (SELECT pg_catalog.string_agg(' ' || pg_catalog.lower(application_name), '') || ' ' "
        "FROM pg_catalog.pg_stat_get_wal_senders() w, pg_catalog.pg_stat_get_activity(w.pid)), "
        "EXISTS (SELECT FROM pg_catalog.pg_get_replication_slots() WHERE slot_name ~ '^pgweir_lost_[0-9]+$'), "
        "EXTRACT(EPOCH FROM pg_catalog.clock_timestamp()) * 1000000, "
        "{1} > 0 AND EXISTS (SELECT FROM pg_catalog.pg_stat_get_activity(NULL) "
        "WHERE backend_type = 'client backend' "
        "AND application_name !~ '^pgweir' AND EXTRACT(EPOCH FROM backend_start) * 1000000 BETWEEN {0} AND {1}), "
        "EXISTS (SELECT FROM pg_catalog.pg_stat_get_activity(NULL) WHERE {2})",
        [](ResultRow row, ProbeAnswer& answer) {
          answer.facts.downstream.assign(row.text(0));
          answer.facts.has_loss_mark = row.is_true(1);
          answer.server_time = row.number<std::int64_t>(2);
          answer.has_lazy_logins = row.is_true(3);
          answer.replay_waits = row.is_true(4);
        }},
    // The connection has set some of them itself. Custom parameters are not in pg_settings, so only
    // the files have their names. query_to_xml() postpones the check of that privilege.
    QueryText{
        CheckQuery::Defaults, "read the server's defaults from pg_settings",
        "SELECT pg_catalog.string_agg(COALESCE(reset_val, '') || chr(10), '' ORDER BY place), "
        "CASE WHEN has_table_privilege('pg_file_settings', 'SELECT') "
        "AND has_function_privilege('pg_show_all_file_settings()', 'EXECUTE') THEN ("
        "SELECT concat(left(md5(concat(string_agg(line, '' ORDER BY line))), 16), chr(10), "
        "string_agg(line, '' ORDER BY line)) FROM ("
        "SELECT (m[1] || '=' || left(md5(current_setting(m[1], true)), 8) || chr(10)) COLLATE \"C\" AS line "
        "FROM regexp_matches(query_to_xml('SELECT lower(name) AS n FROM pg_file_settings "
        "WHERE name ~ ''[.]'' EXCEPT SELECT lower(name) FROM pg_settings', false, true, '')::text, "
        "'<n>([^<]+)</n>', 'g') m) custom) END, "
        "(SELECT md5(concat(string_agg(setconfig::text, '' ORDER BY setdatabase, setrole))) "
        "FROM pg_db_role_setting WHERE setrole IN (0, (SELECT oid FROM pg_roles WHERE rolname = session_user)) "
        "AND setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))) "
        "FROM pg_catalog.unnest('{{{}}}'::pg_catalog.text[]) WITH ORDINALITY AS wanted (name, place) "
        "LEFT JOIN pg_catalog.pg_settings USING (name)",
        [](ResultRow row, ProbeAnswer& answer) {
          answer.facts.defaults.assign(fmt::format("{}{}", row.text(0), row.text(1)));
          answer.own_role_settings = row.text(2);
        }},
    QueryText{CheckQuery::Archive, "read restore_command",
              "SELECT pg_catalog.current_setting('restore_command', true) <> '', "
              "pg_catalog.pg_size_bytes(pg_catalog.current_setting('wal_segment_size'))",
              [](ResultRow row, ProbeAnswer& answer) {
                answer.restores = row.is_true(0);
                answer.segment_bytes = row.number(1);
              }},
    QueryText{
        CheckQuery::Replication, "read pg_stat_replication",
        "SELECT application_name, state, sync_state, "
        "(EXTRACT(EPOCH FROM replay_lag) * 1000000)::pg_catalog.int8 "
        "FROM pg_catalog.pg_stat_replication",
        [](ResultRow row, ProbeAnswer& answer) {
          for (answer.replication.emplace(); row.exists(); row.next())
            answer.replication->push_back({row.text(0), row.text(1), row.text(2), row.duration(3)});
        }},
    // From PostgreSQL 17 on, a standby can have synchronized copies of the primary's slots. They
    // are always inactive and cannot be dropped.
    QueryText{CheckQuery::InactiveSlots, "read pg_replication_slots",
              "SELECT slot_name, restart_lsn - '0/0'::pg_catalog.pg_lsn "
              "FROM pg_catalog.pg_replication_slots s WHERE NOT active AND restart_lsn IS NOT NULL "
              "AND NOT (pg_catalog.pg_is_in_recovery() "
              "AND pg_catalog.to_jsonb(s) @> '{\"synced\": true}') ORDER BY 2",
              [](ResultRow row, ProbeAnswer& answer) {
                for (answer.inactive_slots.emplace(); row.exists(); row.next())
                  answer.inactive_slots->push_back({row.text(0), row.number(1)});
              }},
    QueryText{CheckQuery::LivingBackends, "look up the server processes of a crashed child process",
              "SELECT pid FROM pg_catalog.pg_stat_activity WHERE pid IN ({})",
              [](ResultRow row, ProbeAnswer& answer) {
                for (answer.living.emplace(); row.exists(); row.next())
                  answer.living->push_back(row.number<std::int32_t>(0));
              }},
    // A role that cannot see the application names of others counts their services as clients.
    QueryText{
        CheckQuery::Clients, "count the connections",
        "SELECT pg_catalog.count(*) FILTER (WHERE application_name IS DISTINCT FROM "
        "'pgweir service') AS clients, pg_catalog.count(*), "
        "EXTRACT(EPOCH FROM pg_catalog.clock_timestamp() - pg_catalog.min(query_start) "
        "FILTER (WHERE wait_event_type = 'Lock')) * 1000, "
        "CASE WHEN pg_catalog.pg_has_role('pg_read_all_stats', 'USAGE') THEN COALESCE("
        "EXTRACT(EPOCH FROM pg_catalog.clock_timestamp() - pg_catalog.min(xact_start) FILTER "
        "(WHERE backend_type = 'client backend' AND pid <> pg_catalog.pg_backend_pid())) * 1000, 0) END "
        "FROM pg_catalog.pg_stat_get_activity(NULL) "
        "WHERE datid IS NOT NULL AND usesysid IS NOT NULL "
        "AND backend_type IS DISTINCT FROM 'parallel worker'",
        [](ResultRow row, ProbeAnswer& answer) {
          answer.clients = row.number<int>(0);
          answer.taken = row.number<int>(1);
          answer.facts.oldest_transaction_ms = row.duration(3);
          answer.has_lock_waits = row.duration(2) >= shmem::LockWaits::kShortestMs;
        }},
    QueryText{
        CheckQuery::Commits, "look for commits that wait for a standby",
        "SELECT pg_catalog.min(backend_xid::text::int8) FILTER (WHERE wait_event = 'SyncRep'), "
        "(SELECT pg_catalog.count(*) FROM pg_catalog.pg_stat_get_wal_senders() WHERE sync_priority > 0), "
        // A position at the end of a page can be inside a record, which a restart discards.
        "(SELECT pg_catalog.max(CASE WHEN (flush_lsn - '0/0') % 8192 = 0 THEN replay_lsn ELSE flush_lsn END - '0/0') "
        "FROM pg_catalog.pg_stat_get_wal_senders() WHERE sync_priority > 0 AND state = 'streaming'), "
        // PostgreSQL 17 has changed the case of these names.
        "pg_catalog.bool_or(backend_xid IS NOT NULL AND pg_catalog.lower(wait_event) IN ('walwrite', "
        "'walsync', 'walinitwrite', 'walinitsync', 'datafilewrite', 'datafileextend')) "
        "FROM pg_catalog.pg_stat_get_activity(NULL) "
        "HAVING pg_catalog.pg_has_role('pg_read_all_stats', 'USAGE')",
        [](ResultRow row, ProbeAnswer& answer) {
          answer.facts.oldest_waiting_xid = row.number(0);
          if (*row.text(1) != '\0') answer.facts.confirming = row.number<std::int32_t>(1);
          answer.facts.confirmed_lsn = row.number(2);
          answer.facts.waits_for_storage = row.is_true(3);
        }},
    QueryText{
        CheckQuery::Logical, "list logical slots and subscriptions",
        "SELECT (SELECT pg_catalog.string_agg(slot_name, ' ' ORDER BY slot_name) "
        "FROM pg_catalog.pg_replication_slots s WHERE slot_type = 'logical' AND NOT temporary "
        "AND NOT pg_catalog.to_jsonb(s) @> ANY (ARRAY['{\"wal_status\": \"lost\"}', "
        "'{\"conflicting\": true}']::pg_catalog.jsonb[]) "
        "AND pg_catalog.to_jsonb(s) ->> 'invalidation_reason' IS NULL), "
        "pg_catalog.string_agg(subname, ', '), "
        "pg_catalog.string_agg(subname, ', ') FILTER (WHERE subsynccommit IN ('off', 'local')), "
        "EXISTS (SELECT FROM pg_catalog.pg_get_replication_slots() WHERE slot_type = 'logical') "
        "FROM pg_catalog.pg_subscription WHERE subenabled",
        [](ResultRow row, ProbeAnswer& answer) {
          answer.facts.logical_slots.assign(row.text(0));
          answer.facts.subscriptions.assign(row.text(1));
          answer.facts.lazy_subscriptions.assign(row.text(2));
          answer.facts.has_logical_slots = row.is_true(3);
        }},
    // The columns and the setting differ between versions of PostgreSQL.
    QueryText{
        CheckQuery::SlotFaults, "check the logical slots",
        "WITH slots AS (SELECT slot_name, slot_type, active, pg_catalog.to_jsonb(s) AS fields "
        "FROM pg_catalog.pg_replication_slots s) "
        "SELECT (SELECT pg_catalog.string_agg(slot_name, ', ' ORDER BY slot_name) FROM slots "
        "WHERE slot_type = 'logical' AND (fields ->> 'wal_status' = 'lost' "
        "OR fields ->> 'invalidation_reason' IS NOT NULL)), "
        "pg_catalog.string_agg(awaited, ', ') FROM pg_catalog.regexp_split_to_table(pg_catalog.lower("
        "pg_catalog.current_setting('synchronized_standby_slots', true)), '[ ,\"]+') awaited "
        "WHERE awaited <> '' AND NOT EXISTS (SELECT FROM slots WHERE slot_name = awaited AND active) "
        "AND EXISTS (SELECT FROM slots WHERE fields ->> 'failover' = 'true')",
        [](ResultRow row, ProbeAnswer& answer) {
          answer.facts.lost_slots.assign(row.text(0));
          answer.facts.awaited_slots.assign(row.text(1));
        }},
    QueryText{
        CheckQuery::Patroni, "look for Patroni's sessions",
        // Base backups and pg_receivewal replay nothing, and a logical sender has a database.
        "SELECT pg_catalog.count(*) > 0, CASE WHEN pg_catalog.count(*) > 0 THEN (SELECT pg_catalog.count(*) "
        "FROM pg_catalog.pg_stat_get_wal_senders() w, pg_catalog.pg_stat_get_activity(w.pid) s "
        "WHERE w.state = 'streaming' AND w.replay_lsn IS NOT NULL AND s.datid IS NULL) END {}",
        [](ResultRow row, ProbeAnswer& answer) {
          answer.facts.has_patroni = row.is_true(0);
          answer.facts.streaming_standbys = row.number<std::int32_t>(1);
        }},
    // only those that the role may terminate
    QueryText{CheckQuery::Terminate, "terminate the server processes of a crashed child process",
              "SELECT pg_catalog.pg_terminate_backend(a.pid) FROM pg_catalog.pg_stat_activity a "
              "JOIN (VALUES {}) AS o (pid, age) ON o.pid = a.pid "
              "WHERE a.backend_start < pg_catalog.clock_timestamp() - "
              "pg_catalog.make_interval(secs => o.age / 1000.0) AND {}",
              [](ResultRow, ProbeAnswer&) {}},
    QueryText{
        CheckQuery::SettingsVersion, "read pg_conf_load_time() and pg_db_role_setting",
        "SELECT pg_catalog.concat(pg_catalog.pg_conf_load_time(), pg_catalog.pg_is_in_recovery(), "
        "pg_catalog.pg_has_role('pg_read_all_settings', 'USAGE')), "
        "pg_catalog.concat(pg_catalog.count(*), ':', pg_catalog.sum(xmin::pg_catalog.text::pg_catalog.int8)) FROM pg_catalog.pg_db_role_setting",
        [](ResultRow row, ProbeAnswer& answer) {
          answer.role_settings_version = row.text(1);
          answer.settings_version = fmt::format("{}{}", row.text(0), row.text(1));
        }},
    QueryText{CheckQuery::StartTime, "read the server's start time",
              "SELECT (EXTRACT(EPOCH FROM pg_catalog.pg_postmaster_start_time()) * "
              "1000000)::pg_catalog.int8, "
              "pg_catalog.host(pg_catalog.inet_server_addr()), pg_catalog.inet_server_port()",
              [](ResultRow row, ProbeAnswer& answer) {
                answer.started_at = row.number<std::int64_t>(0);
                answer.server_address = row.text(1);
                answer.server_port = row.text(2);
              }},
    // The timeline is for a standby that receives nothing, and only for a role that could see the
    // next one in pg_stat_wal_receiver.
    QueryText{CheckQuery::Control, "read the control file",
              "SELECT s.system_identifier, CASE WHEN pg_catalog.pg_has_role('pg_read_all_stats', "
              "'USAGE') THEN r.min_recovery_end_timeline END "
              "FROM pg_catalog.pg_control_system() s, pg_catalog.pg_control_recovery() r",
              [](ResultRow row, ProbeAnswer& answer) {
                answer.system = row.number(0);
                answer.least_timeline = row.number<std::uint32_t>(1);
              }},
};
static_assert(kQueryTexts.size() == static_cast<std::size_t>(CheckQuery::Control) + 1);

const QueryText& text_of(CheckQuery query) {
  return *std::ranges::find(kQueryTexts, query, &QueryText::query);
}

} // namespace

std::string check_sql(CheckQuery query, const ProbeTarget& target) {
  const std::string_view sql = text_of(query).sql;
  if (query == CheckQuery::Defaults)
    return fmt::format(fmt::runtime(sql), fmt::format("{},{}", fmt::join(kResultParameters, ","),
                                                      fmt::join(kSessionTimeouts, ",")));
  if (query == CheckQuery::Settings)
    return fmt::format(fmt::runtime(sql),
                       fmt::join(shmem::kReplayParameters, "'), pg_catalog.current_setting('"));
  if (query == CheckQuery::Sessions)
    return fmt::format(fmt::runtime(sql), target.lazy_logins.from, target.lazy_logins.to,
                       kReplayWaitsSql);
  if (query == CheckQuery::Patroni) return fmt::format(fmt::runtime(sql), kFromPatroniSessions);
  if (query == CheckQuery::ReplayBlockers)
    return fmt::format(fmt::runtime(sql), with_replay_blockers(),
                       shmem::BlockedReplay().lock_waiters.size());
  if (query == CheckQuery::LockWaits)
    return fmt::format(fmt::runtime(sql), shmem::LockWaits::kMost, session_name_sql("a"));
  if (query == CheckQuery::LivingBackends)
    return fmt::format(fmt::runtime(sql), fmt::join(target.pids, ","));
  if (query != CheckQuery::Terminate) return std::string(sql);
  std::string list;
  for (const auto& [pid, age] : target.end) list += fmt::format(",({},{})", pid, age);
  return fmt::format(fmt::runtime(sql), list.erase(0, 1), may_terminate_sql("a.usesysid"));
}

void read_check_result(CheckQuery query, const PGresult* result, ProbeAnswer& answer) {
  text_of(query).read(ResultRow(result), answer);
}

bool reads_only_settings(CheckQuery query) {
  using enum CheckQuery;
  return query == Settings || query == Promotion || query == Defaults || query == Archive;
}

ProbeAnswer run_check_queries(bool in_recovery,
                              const std::function<LibpqResult(const std::string& sql)>& execute) {
  ProbeTarget target;
  target.replication = !in_recovery;
  target.slots = target.has_logical_slots = true;
  CheckQueries queries;
  ProbeAnswer answer;
  answer.in_recovery = in_recovery ? 1 : 0;
  for (const CheckQuery query : queries.due(target, in_recovery, {})) {
    const LibpqResult result = execute(check_sql(query, target));
    const Result<SqlRows> rows = result_rows(result.get());
    rows ? read_check_result(query, result.get(), answer)
         : queries.failed(query, rows.error().message, {});
  }
  answer.errors = queries.errors();
  return answer;
}

void CheckQueries::connected() {
  answered_.clear();
  was_in_recovery_ = false;
  for (auto& [query, failure] : failures_) failure.retry_at = {};
}

std::vector<CheckQuery> CheckQueries::due(const ProbeTarget& target, bool in_recovery,
                                          Monotonic now) {
  using enum CheckQuery;
  was_in_recovery_ = was_in_recovery_ || in_recovery;
  std::vector<CheckQuery> queries{SettingsVersion, Settings, Promotion, Sessions,
                                  Defaults,        Clients,  Logical,   Patroni};
  if (in_recovery) {
    queries.insert(queries.end(), {ReplayPosition, ReceivePosition, ReplayTime, Receiver, Archive});
    if (target.replay_waits) queries.push_back(ReplayBlockers);
  } else {
    queries.insert(queries.end(), {WritePosition, Commits});
    if (target.lock_waits) queries.push_back(LockWaits);
    if (target.has_logical_slots) queries.push_back(SlotFaults);
    // After a promotion this is where its timeline forked, but only until the server restarts.
    if (was_in_recovery_) queries.push_back(ReplayPosition);
  }
  // The error of pg_stat_replication must not come and go with sr_check_period.
  if (target.replication || failures_.contains(Replication)) queries.push_back(Replication);
  if (target.slots) queries.push_back(InactiveSlots);
  if (!target.pids.empty()) queries.push_back(LivingBackends);
  if (!target.end.empty()) queries.push_back(Terminate);
  for (const CheckQuery once : {StartTime, Control}) {
    if (!answered_.contains(once)) queries.push_back(once);
  }

  std::erase_if(failures_,
                [&](const auto& entry) { return std::ranges::count(queries, entry.first) == 0; });
  std::erase_if(queries, [&](CheckQuery query) {
    const auto failure = failures_.find(query);
    return failure != failures_.end() && now < failure->second.retry_at;
  });
  return queries;
}

void CheckQueries::succeeded(CheckQuery query) {
  answered_.insert(query);
  failures_.erase(query);
}

void CheckQueries::failed(CheckQuery query, const std::string& error, Monotonic now) {
  Failure& failure = failures_[query];
  // The first text stays, so that a message with changing details is logged only once.
  if (failure.error.empty()) failure.error = error;
  failure.pause = std::clamp(2 * failure.pause, kFirstRetry, kLongestRetry);
  failure.retry_at = now + failure.pause;
}

std::vector<std::string> CheckQueries::errors() const {
  std::vector<std::string> sentences;
  sentences.reserve(failures_.size());
  for (const auto& [query, failure] : failures_)
    sentences.push_back(
        fmt::format("the health check cannot {}: {}", text_of(query).purpose, failure.error));
  return sentences;
}

} // namespace weir::health
