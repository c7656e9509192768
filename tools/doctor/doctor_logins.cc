#include "tools/doctor/doctor_logins.h"

#include <fmt/format.h>

#include "common/base/sqlstate.h"
#include "tools/doctor/doctor_advice.h"
#include "tools/doctor/doctor_catalog.h"

namespace weir::tools {
namespace {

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

std::string fix_for(const SetupConnection& failed, const security::ServiceLogin& login,
                    DoctorConnector& connector) {
  const std::string error = failed.error();
  const auto mentions = [&error](const char* text) { return error.find(text) != error.npos; };
  // A server that does not answer would make each further attempt wait.
  if ((mentions("FATAL") || mentions("ERROR")) && connector.needs_tls(login)) return kTlsOnlyFix;
  if (connector.token(login) != nullptr && mentions("authentication failed"))
    return kRejectedTokenFix;
  if (!login.md5_hash.empty() && PQconnectionNeedsPassword(failed.get()) != 0)
    return "its password is stored as an md5 hash, but the server requests another method. Store "
           "the password in clear text or AES-encrypted";
  return login_fix(error, login.user);
}

} // namespace

bool DoctorLogins::resolves(const std::string& label, const std::string& host) {
  const Result<Addresses>& found = connector_.resolve(host);
  if (!found)
    report_.problem(fmt::format("{}: could not resolve host name \"{}\": {}", label, host,
                                found.error().message),
                    "correct the name, or use an address. pgweir uses /etc/hosts and DNS, and no "
                    "other source in /etc/nsswitch.conf");
  return found.has_value();
}

std::optional<SetupConnection> DoctorLogins::connect(const std::string& label,
                                                     const security::ServiceLogin& login,
                                                     bool has_verifier) {
  if (!resolves(label, login.address)) return std::nullopt;
  const std::string subject =
      fmt::format("{} ({}:{}): login as {}", label, login.address, login.port, login.user);
  const Result<std::string>* token = connector_.token(login);
  if (token != nullptr) token_tested_ = true;
  if (token != nullptr && !*token) {
    report_.problem(subject + ": " + token->error().message, kTokenCommandFix);
    return std::nullopt;
  }
  SetupConnection server = connector_.connect(login);
  if (server.ok()) {
    if (reported_.insert(subject).second)
      DoctorReport::ok(subject + (PQsslInUse(server.get()) != 0 ? ", with TLS" : ", without TLS"));
    return server;
  }
  if (has_verifier && PQconnectionNeedsPassword(server.get()) != 0) {
    DoctorReport::warn(subject + " was not tested, because its password is stored as a hash");
  } else {
    report_.problem(subject + ": " + server.error(), fix_for(server, login, connector_));
  }
  return std::nullopt;
}

std::optional<SetupConnection> DoctorLogins::connect_with(const std::string& label,
                                                          security::ServiceLogin& login,
                                                          const auth::Secret* secret) {
  security::use_password(login, secret != nullptr ? auth::service_password(*secret)
                                                  : auth::ServicePassword());
  return connect(label, login, secret != nullptr && secret->kind() == auth::Secret::Kind::Scram);
}

void DoctorLogins::check_auth_query(const std::string& label, security::ServiceLogin login,
                                    const config::EffectiveAuthQuery& lookup) {
  const std::string key = fmt::format("{}:{}\n{}\n{}\n{}", login.address, login.port,
                                      login.database, lookup.user, lookup.query);
  if (!tested_lookups_.insert(key).second) return;
  // A role that also checks the nodes may have its password in the configuration.
  const bool has_password =
      login.user == lookup.user && !(login.password.empty() && login.md5_hash.empty());
  login.user = lookup.user;
  const auto server =
      has_password ? connect(label, login)
                   : connect_with(label, login, credentials_.settings->passwords.find(lookup.user));
  if (!server) return;
  auto rows = server->rows(lookup.query, lookup.user.c_str());
  // pgweir also runs it again with the role's search path, if it names an unknown object.
  if (!rows && names_unknown_object(rows.error())) {
    const SetupConnection with_path = connector_.connect(login, ServiceSearchPath::OfRole);
    if (with_path.ok()) rows = with_path.rows(lookup.query, lookup.user.c_str());
    if (rows)
      DoctorReport::warn(label + ": auth_query depends on search_path, which the database's owner "
                                 "can change: add the schema to the names in it");
  }
  if (rows) return DoctorReport::ok(label + ": auth_query runs");
  report_.problem(label + ": auth_query: " + rows.error().message,
                  auth_query_fix(rows.error(), login.database, config_.dialect));
}

std::optional<SetupConnection> DoctorLogins::connect_as_client(security::ServiceLogin& login) {
  int attempts_left = 3; // a server may lock out an address after failed logins
  const auth::PasswordFile& file = credentials_.settings->passwords;
  for (std::size_t i = 0; i < file.size(); ++i) {
    if (!file.kind(i) || file.kind(i) == auth::Secret::Kind::Scram) continue;
    login.user = file.user(i);
    security::use_password(login, auth::service_password(*file.find(login.user)));
    SetupConnection server = connector_.connect(login);
    if (server.ok()) return server;
    if (--attempts_left == 0) break;
  }
  return std::nullopt;
}

security::ServiceLogin DoctorLogins::login_to(const config::DatabaseRoute& route,
                                              const std::string& host) const {
  return {host, route.port, "", "", route.dbname, host, credentials_.tls};
}

bool DoctorLogins::answers(const std::string& label, const security::ServiceLogin& login) {
  const std::string server = fmt::format("{}:{}", login.address, login.port);
  const auto [known, is_new] = answers_.try_emplace(server, false);
  if (!is_new || !resolves(label, login.address)) return known->second;
  const std::string conninfo = connector_.conninfo(login);
  const std::string subject = fmt::format("{} ({})", label, server);
  known->second = PQping((conninfo + " connect_timeout=5").c_str()) == PQPING_OK;
  if (known->second) {
    DoctorReport::ok(subject + ": the server accepts connections");
    // pg_hba.conf may differ for the clients' roles, which are not known.
    if (connector_.needs_tls(login))
      DoctorReport::warn(subject + ": a login without TLS was refused", kTlsOnlyFix);
  } else {
    const std::string error = SetupConnection(conninfo).error(); // PQping() gives no message
    report_.problem(subject + ": " + error, login_fix(error, "of each client"));
  }
  return known->second;
}

std::optional<SetupConnection>
DoctorLogins::connect_as_forced_user(const std::string& label, security::ServiceLogin login,
                                     const config::DatabaseRoute& route) {
  login.user = route.user.value_or("");
  if (!route.password)
    return connect_with(label, login, credentials_.settings->passwords.find(login.user));
  // The prefixes of pool_passwd have no meaning in password=.
  auth::Secret secret = auth::Secret::from_stored(*route.password);
  if (secret.kind() == auth::Secret::Kind::Plain)
    secret = auth::Secret::from_plain(*route.password);
  return connect_with(label, login, &secret);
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

void DoctorLogins::check_entry_login(const std::string& entry, const config::DatabaseRoute& route,
                                     security::ServiceLogin login, bool checks_catalog) {
  if (!checks_catalog && !route.user) return;
  const auto server = route.user ? connect_as_forced_user(entry_label(entry), login, route)
                                 : connect_as_client(login);
  if (!server || !checks_catalog) return;
  // Session pooling looks nothing up on these servers.
  if (config::effective_pool(config_, entry, PQuser(server->get())).pool_mode !=
      config::PoolMode::Session)
    check_catalog(entry_label(entry), *server,
                  "pgweir cannot tell which statements leave session state");
}

void DoctorLogins::check_direct_entries() {
  std::map<std::string, int> entries; // by server
  for (const auto& [name, line] : config_.settings.databases) {
    const auto route = config::database_route(config_, name);
    if (!route || !route->direct()) continue;
    for (const std::string& host : route->hosts) {
      const security::ServiceLogin login = login_to(*route, host);
      if (!answers(entry_label(name), login) || !names_a_database(*route)) continue;
      const bool checks_catalog =
          ++entries[fmt::format("{}:{}", host, route->port)] <= kMaxCatalogs;
      check_entry_login(name, *route, login, checks_catalog);
    }
    check_entry_lookup(name);
  }
  for (const auto& [server, count] : entries) {
    if (count > kMaxCatalogs)
      DoctorReport::ok(fmt::format("{}: the catalog check covers the first {} of its {} entries",
                                   server, kMaxCatalogs, count));
  }
}

std::optional<security::ServiceLogin> DoctorLogins::first_server() const {
  for (const config::BackendConfig& node : config_.backends) {
    if (node.port == 0) continue;
    security::ServiceLogin login;
    login.host = node.hostname;
    login.port = static_cast<int>(node.port);
    return login;
  }
  for (const auto& [name, line] : config_.settings.databases) {
    const auto route = config::database_route(config_, name);
    if (route && !route->hosts.empty()) return login_to(*route, route->hosts.front());
  }
  return std::nullopt;
}

void DoctorLogins::check_token_command() {
  if (config_.server_password_command.empty() || token_tested_) return;
  const auto& listed = config_.server_password_users;
  const auto& known = credentials_.settings->passwords;
  auto login = first_server();
  if (!login) return;
  if (!listed.empty()) {
    login->user = listed.front();
  } else if (!known.empty()) {
    login->user = known.user(0);
  }
  const Result<std::string>* token = connector_.token(*login);
  if (token == nullptr)
    return DoctorReport::warn("server_password_command was not tested, because neither "
                              "server_password_users nor the password file names a user");
  report_.check(token->has_value(),
                fmt::format("server_password_command for user {} on {}:{} {}", login->user,
                            login->host, login->port,
                            *token ? "prints a password" : token->error().message),
                kTokenCommandFix);
}

} // namespace weir::tools
