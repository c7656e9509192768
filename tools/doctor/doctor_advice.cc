#include "tools/doctor/doctor_advice.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/sqlstate.h"
#include "common/command/placeholders.h"
#include "common/config/topology.h"
#include "common/security/policy.h"

namespace weir::tools {

std::string login_fix(std::string_view error, const std::string& user) {
  const auto mentions = [&](std::string_view text) { return error.find(text) != error.npos; };
  // These come first: under prefer, the message goes on with the refusal of a login without TLS.
  if (mentions("certificate verify failed"))
    return "set server_tls_ca_file to the CA that signed the server's certificate. A managed "
           "service offers it for download, unless it is a public CA";
  if (mentions("does not match host name"))
    return "use a host name that is in the server's certificate, or set server_tls_sslmode = "
           "verify-ca with the server's own CA in server_tls_ca_file";
  if (mentions("requires a valid client certificate"))
    return "set server_tls_cert_file and server_tls_key_file to a certificate that the server trusts";
  if (mentions("does not support SSL"))
    return "set ssl = on on the server, or lower server_tls_sslmode to prefer";
  // The server gives the same answer for a wrong password and for an unknown role.
  if (mentions("password authentication failed"))
    return fmt::format(
        "correct the password of {} in pool_passwd or the configuration. If another proxy works, "
        "copy pool_passwd from it: a new password on the server would lock that proxy out. On a "
        "first installation, run the SQL that init printed",
        user);
  if (mentions("no password supplied"))
    return fmt::format(
        "put the password of {} in pool_passwd, not as a SCRAM verifier. If another proxy "
        "works, copy pool_passwd from it",
        user);
  if (mentions("pg_hba.conf") || mentions("authentication failed"))
    return fmt::format("allow the role {} from this machine in the server's pg_hba.conf, or in the "
                       "network rules of a managed service",
                       user);
  if (mentions("role \"") && mentions("does not exist"))
    return fmt::format(
        "create the role {} (init prints the SQL), and put its password in pool_passwd", user);
  if (mentions("database \"") && mentions("does not exist"))
    return "create that database, or correct its name in the configuration";
  if (mentions("not permitted to log in")) return fmt::format("ALTER ROLE \"{}\" LOGIN;", user);
  if (mentions("permission denied for database"))
    return fmt::format("grant CONNECT on that database to {}", user);
  if (mentions("too many") || mentions("connection slots"))
    return "close some connections, or raise max_connections or the CONNECTION LIMIT";
  if (mentions("SSL") || mentions("certificate"))
    return "check server_tls_sslmode, server_tls_ca_file and the server's certificate";
  return "start the server, or check its host and port, the server's listen_addresses, and firewalls";
}

std::string auth_query_fix(const Error& error, const std::string& database,
                           config::Dialect dialect) {
  const auto mentions = [&](std::string_view text) {
    return error.message.find(text) != std::string::npos;
  };
  const bool passwords_are_hidden = error.sqlstate == sqlstate::kInsufficientPrivilege &&
                                    (mentions("pg_authid") || mentions("pg_shadow"));
  if (!passwords_are_hidden)
    return "correct auth_query, or run /usr/share/pgweir/auth_query.sql in the database " +
           database;
  const char* without_superuser =
      dialect == config::Dialect::PgBouncer
          ? "remove auth_user and list the clients' passwords in auth_file"
          : "remove auth_user, auth_query, auth_dbname and auth_type, and set "
            "allow_clear_text_frontend_auth = on (with client TLS, unless pgweir listens only on "
            "localhost); or keep auth_type and list the clients' passwords in pool_passwd";
  return fmt::format(
      "only a superuser can read the passwords in pg_authid. Without one, as on a managed "
      "service, {}. With one, auth_query must call a function that the superuser "
      "owns, such as that of /usr/share/pgweir/auth_query.sql",
      without_superuser);
}

std::string stale_reads_warning(const config::Config& config) {
  const bool has_standbys = config.backends.size() > 1 || config::wants_discovery(config);
  const bool reads_on_standbys = has_standbys && config.load_balance_mode &&
                                 config.backend_clustering_mode == "streaming_replication";
  const bool is_local = config.causal_reads == "global" || config.causal_reads == "session";
  if (!is_local || !reads_on_standbys) return {};
  const auto warning = [&](std::string_view evidence) {
    return fmt::format("{} shows that there are several proxies. With causal_reads = {}, a "
                       "read may miss a write that went through another one",
                       evidence, config.causal_reads);
  };
  if (config.use_watchdog) return warning("use_watchdog");
  if (config.budget_coordination == "etcd") return warning("the shared connection budget");
  if (!config.settings.peers.empty()) return warning("[peers]");
  if (!config.peer_host.empty()) return warning("peer_host");
  return {};
}

bool exposes_passwords(const config::Config& config) {
  const auto is_loopback = [](const std::string& host) {
    return host.empty() || host == "localhost" || host == "::1" || host.starts_with("127.");
  };
  // A configured method takes precedence over the parameter.
  const bool forwards = config.allow_clear_text_frontend_auth && config.auth_type.empty() &&
                        !security::uses_hba(config);
  return forwards && security::client_ssl_mode(config) < security::SslMode::Require &&
         !std::ranges::all_of(config.listen_addresses, is_loopback);
}

std::string shell_word(const std::string& text) {
  return command::expand("%w", {{'w', text}}).value_or(command::quoted(text));
}

std::string verdict(int problems, const std::string& outlook,
                    const std::optional<Predecessor>& running) {
  if (problems > 0)
    return fmt::format("not ready. Fix each PROBLEM{}, and run doctor again.",
                       running ? " before you replace " + running->name : "");
  std::string text = running ? "ready to replace " + running->name + '.' : "ready.";
  if (!outlook.empty()) text += ' ' + outlook;
  if (running && !running->unit.empty()) text += " Next: sudo pgweir take-over " + running->unit;
  return text;
}

} // namespace weir::tools
