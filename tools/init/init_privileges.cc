#include "tools/init/init_privileges.h"

#include <fmt/format.h>

#include "common/base/check.h"
#include "common/base/random.h"
#include "common/base/sql_literal.h"
#include "common/base/sqlstate.h"
#include "tools/init/init_rejoin.h"

namespace weir::tools {
namespace {

// Runs `statements` and then `query`, and keeps nothing.
Result<std::string> dry_run(const SetupConnection& server, const std::string& statements,
                            const std::string& query = "SELECT true") {
  const Status done = server.run("BEGIN; SET LOCAL client_min_messages = error; " + statements);
  Result<std::string> answer = done ? server.value(query) : fail(done.error());
  WEIR_TRY(server.run("ROLLBACK"));
  return answer;
}

bool is_refusal(const Error& error) {
  return error.sqlstate == sqlstate::kInsufficientPrivilege ||
         error.sqlstate == sqlstate::kFeatureNotSupported;
}

} // namespace

std::string new_role_password() {
  return fmt::format("Pw1_{:016x}{:016x}", secure_random_u64(), secure_random_u64());
}

std::string scram_verifier_of(const SetupConnection& server, const std::string& password) {
  const std::unique_ptr<char, void (*)(void*)> text(
      PQencryptPasswordConn(server.get(), password.c_str(), "", "scram-sha-256"), PQfreemem);
  WEIR_CHECK(text != nullptr);
  return text.get();
}

Result<ExistingObjects> find_existing_objects(const SetupConnection& primary) {
  const auto roles = primary.rows(
      "SELECT to_regrole('pgweir'), to_regrole('pgweir_auth'), to_regrole('pgweir_rejoin')");
  if (!roles) return fail(roles.error());
  // A function of that name counts only if no ordinary role can have planted it.
  const std::string owner_is_superuser =
      primary.text("SELECT o.rolsuper FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace "
                   "JOIN pg_roles o ON o.oid = proowner "
                   "WHERE nspname = 'pgweir_auth' AND proname = 'lookup' AND NOT EXISTS "
                   "(SELECT FROM pg_roles r WHERE r.oid IN (proowner, nspowner) "
                   "AND NOT r.rolsuper AND r.rolname <> current_user)");
  return ExistingObjects{.monitor_role = roles->at(0).at(0).has_value(),
                         .lookup_role = roles->at(0).at(1).has_value(),
                         .lookup_function = !owner_is_superuser.empty(),
                         .superuser_lookup = owner_is_superuser == "t",
                         .rejoin_role = roles->at(0).at(2).has_value()};
}

Result<InitPrivileges> test_privileges(const SetupConnection& primary, bool promotion) {
  InitPrivileges may;
  // A service may also let the table be read, and mask the passwords.
  may.read_passwords =
      primary.text("SELECT bool_or(rolpassword ~ '^(md5|SCRAM-)' OR (rolname = current_user AND "
                   "rolsuper)) FROM pg_authid") == "t";
  may.create_schema =
      primary.text("SELECT has_database_privilege(current_database(), 'CREATE')") == "t";

  const std::string role = fmt::format("pgweir_init_{:016x}", secure_random_u64());
  const auto create_with = [&](const std::string& secret) {
    return fmt::format("CREATE ROLE {} LOGIN PASSWORD {}", role, sql_literal(secret));
  };
  const std::string password = new_role_password();
  std::string create = create_with(scram_verifier_of(primary, password));
  // Neon refuses a verifier only at COMMIT, which a dry run does not reach.
  const bool is_neon = primary.text("SELECT to_regrole('neon_superuser') IS NOT NULL") == "t";
  may.set_verifiers = !is_neon && dry_run(primary, create).has_value();
  if (!may.set_verifiers) {
    create = create_with(password);
    const auto created = dry_run(primary, create);
    if (!created && is_refusal(created.error())) return may;
    if (!created)
      return fail(make_error(created.error().sqlstate,
                             "could not test CREATE ROLE: " + created.error().message));
  }
  may.create_roles = true;
  may.grant_monitor = dry_run(primary, create + " IN ROLE pg_monitor").has_value();
  if (!promotion) return may;
  // A GRANT without the grant option can end with only a warning.
  const std::string granted =
      fmt::format("SELECT has_function_privilege('{0}', 'pg_promote(boolean, integer)', 'EXECUTE') "
                  "AND has_function_privilege('{0}', 'pg_reload_conf()', 'EXECUTE')",
                  role);
  const std::string grants = promotion_sql(PQserverVersion(primary.get()), role);
  may.grant_promotion = dry_run(primary, create + "; " + grants, granted).value_or("") == "t";
  may.grant_rejoin = dry_run(primary, create + " REPLICATION; " + rewind_grant_sql(role),
                             "SELECT " + may_rewind_sql(sql_literal(role)))
                         .value_or("") == "t";
  return may;
}

} // namespace weir::tools
