#include "parent/doctor_logins.h"

#include <fmt/format.h>

#include "common/base/sqlstate.h"
#include "parent/conninfo.h"

namespace weir::parent {
namespace {

// libpq resolves the name here, as no event loop runs.
std::string doctor_conninfo(const security::ServiceLogin& login) {
  std::string conninfo = security::service_conninfo(login);
  if (!login.address.starts_with('/'))
    conninfo += " hostaddr='' host=" + conninfo_value(login.host);
  return conninfo;
}

bool names_unknown_object(const Error& error) {
  return error.sqlstate == "42P01" || error.sqlstate == "42883" ||
         error.sqlstate == sqlstate::kUndefinedObject;
}

std::string entry_label(const std::string& name) {
  return "database " + name;
}

// The entry "*" without dbname= stands for whichever database a client names.
bool names_a_database(const config::DatabaseRoute& route) {
  return route.dbname != "*";
}

} // namespace

std::string login_fix(std::string_view error, const std::string& user) {
  const auto mentions = [&](std::string_view text) { return error.find(text) != error.npos; };
  // The server gives the same answer for a wrong password and for an unknown role.
  if (mentions("password authentication failed"))
    return fmt::format(
        "correct the password of {} in pool_passwd or the configuration. If another proxy works, "
        "copy pool_passwd from it: a new password on the server would lock that proxy out. On a "
        "first installation, run the SQL that init printed",
        user);
  if (mentions("no password supplied"))
    return fmt::format("put the password of {} in pool_passwd, not as a hash. If another proxy "
                       "works, copy pool_passwd from it",
                       user);
  if (mentions("pg_hba.conf") || mentions("authentication failed"))
    return fmt::format("allow the role {} from this machine in the server's pg_hba.conf. If the "
                       "server accepts only TLS, set server_tls_sslmode",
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

std::optional<SetupConnection> DoctorLogins::connect(const std::string& label,
                                                     const security::ServiceLogin& login,
                                                     bool password_is_hash) {
  SetupConnection server(doctor_conninfo(login));
  const std::string subject =
      fmt::format("{} ({}:{}): login as {}", label, login.address, login.port, login.user);
  if (server.ok()) {
    if (reported_.insert(subject).second)
      DoctorReport::ok(subject + (PQsslInUse(server.get()) != 0 ? ", with TLS" : ", without TLS"));
    return server;
  }
  if (password_is_hash && PQconnectionNeedsPassword(server.get()) != 0) {
    DoctorReport::warn(subject + " was not tested, because its password is stored as a hash");
  } else {
    report_.problem(subject + ": " + server.error(), login_fix(server.error(), login.user));
  }
  return std::nullopt;
}

std::optional<SetupConnection> DoctorLogins::connect_with(const std::string& label,
                                                          security::ServiceLogin& login,
                                                          const auth::Secret* secret) {
  const bool is_hash = secret != nullptr && secret->kind() != auth::Secret::Kind::Plain;
  login.password = secret != nullptr && !is_hash ? secret->plain() : "";
  return connect(label, login, is_hash);
}

void DoctorLogins::check_auth_query(const std::string& label, security::ServiceLogin login,
                                    const config::EffectiveAuthQuery& lookup) {
  const std::string key = fmt::format("{}:{}\n{}\n{}\n{}", login.address, login.port,
                                      login.database, lookup.user, lookup.query);
  if (!tested_lookups_.insert(key).second) return;
  // A role that also checks the nodes may have its password in the configuration.
  const bool has_password = login.user == lookup.user && !login.password.empty();
  login.user = lookup.user;
  const auto server =
      has_password ? connect(label, login)
                   : connect_with(label, login, credentials_.settings->passwords.find(lookup.user));
  if (!server) return;
  auto rows = server->rows(lookup.query, lookup.user.c_str());
  // pgweir also runs it again with the role's search path, if it names an unknown object.
  if (!rows && names_unknown_object(rows.error())) {
    const SetupConnection with_path(doctor_conninfo(login), {}, ServiceSearchPath::OfRole);
    if (with_path.ok()) rows = with_path.rows(lookup.query, lookup.user.c_str());
    if (rows)
      DoctorReport::warn(label + ": auth_query depends on search_path, which the database's owner "
                                 "can change: add the schema to the names in it");
  }
  report_.check(rows.has_value(),
                label + (rows ? ": auth_query runs" : ": auth_query: " + rows.error().message),
                "correct auth_query, or run /usr/share/pgweir/auth_query.sql in the database " +
                    login.database);
}

security::ServiceLogin DoctorLogins::login_to(const config::DatabaseRoute& route,
                                              const std::string& host) const {
  return {host, route.port, "", "", route.dbname, host, credentials_.tls};
}

bool DoctorLogins::answers(const std::string& label, const security::ServiceLogin& login) {
  const std::string server = fmt::format("{}:{}", login.address, login.port);
  const auto [known, is_new] = answers_.try_emplace(server, false);
  if (!is_new) return known->second;
  const std::string conninfo = doctor_conninfo(login);
  const std::string subject = fmt::format("{} ({})", label, server);
  known->second = PQping((conninfo + " connect_timeout=5").c_str()) == PQPING_OK;
  if (known->second) {
    DoctorReport::ok(subject + ": the server accepts connections");
  } else {
    const std::string error = SetupConnection(conninfo).error(); // PQping() gives no message
    report_.problem(subject + ": " + error, login_fix(error, "of each client"));
  }
  return known->second;
}

void DoctorLogins::check_forced_user(const std::string& label, security::ServiceLogin login,
                                     const config::DatabaseRoute& route) {
  login.user = route.user.value_or("");
  if (!route.password) {
    connect_with(label, login, credentials_.settings->passwords.find(login.user));
    return;
  }
  // The prefixes of pool_passwd have no meaning in password=.
  auth::Secret secret = auth::Secret::from_stored(*route.password);
  if (secret.kind() == auth::Secret::Kind::Plain)
    secret = auth::Secret::from_plain(*route.password);
  connect_with(label, login, &secret);
}

void DoctorLogins::check_entry_lookup(const std::string& entry) {
  const config::EffectiveAuthQuery lookup = config::effective_auth_query(config_, entry);
  if (lookup.user.empty()) return;
  const auto route = config::database_route(config_, lookup.database);
  if (!route)
    return report_.problem(fmt::format("{}: auth_dbname {} is not in [databases]",
                                       entry_label(entry), lookup.database),
                           "add an entry of that name, or correct auth_dbname");
  if (!names_a_database(*route)) return;
  const std::string label = entry_label(lookup.database);
  for (const std::string& host : route->hosts) {
    const security::ServiceLogin login = login_to(*route, host);
    if (answers(label, login)) check_auth_query(label, login, lookup);
  }
}

void DoctorLogins::check_direct_entries() {
  for (const auto& [name, line] : config_.settings.databases) {
    const auto route = config::database_route(config_, name);
    if (!route || !route->direct()) continue;
    for (const std::string& host : route->hosts) {
      const security::ServiceLogin login = login_to(*route, host);
      if (answers(entry_label(name), login) && route->user && names_a_database(*route))
        check_forced_user(entry_label(name), login, *route);
    }
    check_entry_lookup(name);
  }
}

} // namespace weir::parent
