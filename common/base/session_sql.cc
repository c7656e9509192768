#include "common/base/session_sql.h"

#include <fmt/format.h>

namespace weir {

std::string session_name_sql(std::string_view alias) {
  return fmt::format("format('server process %s (user \"%s\", application \"%s\")', {0}.pid, "
                     "left(pg_get_userbyid({0}.usesysid), 24), left({0}.application_name, 24))",
                     alias);
}

std::string with_replay_blockers() {
  return fmt::format(
      "WITH activity AS (SELECT * FROM pg_stat_get_activity(NULL)), "
      "replay AS (SELECT pid, wait_event_type = 'Lock' AS wants_lock FROM activity WHERE {}), "
      "locks AS (SELECT * FROM pg_lock_status() WHERE locktype = 'relation'), "
      "blockers AS (SELECT a.pid, a.usesysid, a.xact_start, {} AS name FROM activity a, replay r "
      "WHERE a.backend_type = 'client backend' AND a.pid <> pg_backend_pid() AND CASE "
      "WHEN r.wants_lock THEN a.pid IN (SELECT held.pid FROM locks held "
      "JOIN locks wanted USING (database, relation) "
      "WHERE wanted.pid = r.pid AND NOT wanted.granted AND held.granted) "
      "ELSE a.backend_xmin IS NOT NULL AND a.xact_start < clock_timestamp() - interval '1 s' END) ",
      kReplayWaitsSql, session_name_sql("a"));
}

std::string may_terminate_sql(std::string_view role_oid) {
  return fmt::format(
      "((SELECT rolsuper FROM pg_roles WHERE rolname = current_user) "
      "OR (NOT (SELECT rolsuper FROM pg_roles WHERE oid = {0}) "
      "AND (pg_has_role({0}, 'USAGE') OR pg_has_role('pg_signal_backend', 'USAGE'))))",
      role_oid);
}

} // namespace weir
