// SQL that finds sessions on a server: Patroni's, and those which keep a standby from replaying its
// WAL. The latter need pg_read_all_stats; without it the queries return nothing.
#pragma once

#include <string>
#include <string_view>

namespace weir {

// A FROM clause with the sessions `a` of Patroni's daemon. Any client can choose such a name, so
// only a superuser's session counts.
inline constexpr std::string_view kFromPatroniSessions =
    "FROM pg_catalog.pg_stat_get_activity(NULL) a JOIN pg_catalog.pg_roles p ON p.oid = a.usesysid "
    "WHERE p.rolsuper AND a.application_name IN ('Patroni', 'Patroni heartbeat')";

// An expression for the row `alias` of pg_stat_get_activity(), such as
// 'server process 123 (user "app", application "psql")'.
std::string session_name_sql(std::string_view alias);

// A condition on such a row: it is the startup process, and waits for a recovery conflict.
// PostgreSQL 19 has renamed BufferPin to BufferCleanup.
inline constexpr std::string_view kReplayWaitsSql =
    "backend_type = 'startup' AND (wait_event_type IN ('Lock', 'BufferPin') "
    "OR wait_event = 'BufferCleanup' OR wait_event LIKE 'RecoveryConflict%')";

// A WITH clause that defines these:
//   locks     the relation locks
//   blockers  the sessions that replay waits for, with the columns pid, usesysid, xact_start, name
// A server shows the blockers only for a lock. For other conflicts, every session counts that has a
// snapshot in a transaction of more than a second; shorter ones end by themselves.
std::string with_replay_blockers();

// A condition: the current role may terminate the session of the role with this OID.
std::string may_terminate_sql(std::string_view role_oid);

} // namespace weir
