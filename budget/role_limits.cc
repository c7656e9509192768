#include "budget/role_limits.h"

#include <fmt/format.h>

#include "common/base/log.h"
#include "common/base/text.h"

namespace weir::budget {
namespace {

// Takes a list of HEX:LIMIT, so that no name is ever part of the SQL.
constexpr const char* kSetLimits =
    R"sql(SET LOCAL synchronous_commit = local; SET LOCAL lock_timeout = 1000;
DO $$DECLARE r record; BEGIN FOR r IN
  SELECT rolname, rolconnlimit, wanted, saved FROM pg_roles a
  LEFT JOIN (SELECT convert_from(decode(split_part(x, ':', 1), 'hex'), 'UTF8') AS name, split_part(x, ':', 2)::int AS wanted
             FROM unnest(string_to_array('{}', ' ')) x WHERE x <> '') w ON name = rolname
  LEFT JOIN (SELECT setrole, split_part(c, '=', 2)::int AS saved FROM pg_db_role_setting, unnest(setconfig) c, pg_database d
             WHERE d.oid = setdatabase AND datname = 'template0' AND c ~ '^pgweir[.]connection_limit=-?[0-9]+$') s ON setrole = a.oid
  WHERE NOT rolsuper AND coalesce(wanted, saved) IS NOT NULL LOOP
  IF r.saved IS NULL THEN EXECUTE format('ALTER ROLE %I IN DATABASE template0 SET pgweir.connection_limit = %L', r.rolname, r.rolconnlimit); END IF;
  IF r.wanted IS NULL THEN EXECUTE format('ALTER ROLE %I IN DATABASE template0 RESET pgweir.connection_limit', r.rolname); END IF;
  IF r.rolconnlimit <> coalesce(r.wanted, r.saved) THEN EXECUTE format('ALTER ROLE %I CONNECTION LIMIT %s', r.rolname, coalesce(r.wanted, r.saved)); END IF;
END LOOP; END$$)sql";

std::string limit_list(const RoleLimits::Limits& limits) {
  std::string list;
  for (const auto& [role, limit] : limits) list += fmt::format("{}:{} ", to_hex(role), limit);
  return list;
}

} // namespace

void RoleLimits::resign() {
  query_.reset();
  applied_.reset();
  has_changes_ = false;
}

void RoleLimits::update(const ServerLogin& primary, const Limits& limits) {
  constexpr Milliseconds kLimit{5000};
  const std::string address = fmt::format("{}:{} {}", primary.address, primary.port, primary.user);
  if (std::exchange(address_, address) != address) {
    query_.reset();
    applied_.reset();
  }
  // Unchanged limits are set again from time to time, in case somebody else has changed them.
  const Milliseconds period(failing_ || applied_ == limits ? 5000 : 250);
  if ((query_ && query_->busy()) || (limits.empty() && applied_ == limits) ||
      monotonic_now() - sent_at_ < period)
    return;
  if (!query_ || query_->server_version() == 0)
    query_ = std::make_unique<ServerQuery>(loop_, primary);
  sent_at_ = monotonic_now();
  has_changes_ |= !limits.empty();
  query_->ask(
      fmt::format(fmt::runtime(kSetLimits), limit_list(limits)), kLimit,
      [this, limits, user = primary.user](const Result<SqlRows>& done) {
        if (!done && !failing_)
          log::warning(
              "budget: could not set or restore the CONNECTION LIMIT of roles as {}, who must be a superuser: {}",
              user, done.error().one_line());
        failing_ = !done;
        applied_ = done ? std::optional(limits) : std::nullopt;
        if (done && limits.empty()) has_changes_ = false;
        if (limits.empty()) query_->close();
      });
}

} // namespace weir::budget
