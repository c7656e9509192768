#include "cluster/server_setting.h"

#include <fmt/format.h>

#include "cluster/failover/rights.h"
#include "common/base/sql_literal.h"
#include "common/base/sqlstate.h"

namespace weir::cluster {
namespace {

Status with_remedy(Error error, const std::string& privilege) {
  error.hint = error.sqlstate == sqlstate::kInsufficientPrivilege
                   ? fmt::format("GRANT {} to pgweir's role", privilege)
                   : alter_system_hint(error, "");
  return fail(std::move(error));
}

} // namespace

void alter_setting(ServerQuery& server, const std::string& name,
                   const std::optional<std::string>& value, std::function<void(const Status&)> done,
                   Milliseconds limit) {
  std::string sql = value ? fmt::format("ALTER SYSTEM SET {} = {}", name, sql_literal(*value))
                          : "ALTER SYSTEM RESET " + name;
  server.ask(std::move(sql), limit,
             [&server, name, limit, done = std::move(done)](const Result<SqlRows>& altered) {
               if (!altered)
                 return done(with_remedy(altered.error(), "ALTER SYSTEM ON PARAMETER " + name));
               server.ask("SELECT pg_catalog.pg_reload_conf()", limit,
                          [done](const Result<SqlRows>& reloaded) {
                            done(reloaded ? Status{}
                                          : with_remedy(reloaded.error(),
                                                        "EXECUTE ON FUNCTION pg_reload_conf()"));
                          });
             });
}

} // namespace weir::cluster
