#include "tools/doctor/doctor_connector.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <pwd.h>
#include <unistd.h>

#include <set>

#include "cluster/standbys/conninfo.h"
#include "common/process/socket_options.h"
#include "common/security/token_source.h"
#include "parent/token_command.h"

namespace weir::tools {
namespace {

using process::is_socket_directory;

Result<Addresses> look_up_blocking(const std::string& host, const std::string& resolv_conf) {
  if (is_socket_directory(host)) return Addresses{host};
  if (host == "localhost") return Addresses{"127.0.0.1", "::1"}; // as in HostResolver
  EventLoop loop;
  std::optional<Result<Addresses>> answer;
  const HostLookup lookup(
      loop, host, [&answer](const Result<Addresses>& found) { answer = found; }, resolv_conf);
  while (!answer) loop.turn();
  return *answer;
}

} // namespace

const Result<Addresses>& DoctorConnector::resolve(const std::string& host) {
  if (const auto known = resolved_.find(host); known != resolved_.end()) return known->second;
  return resolved_.emplace(host, look_up_blocking(host, config_.resolve_path(config_.resolv_conf)))
      .first->second;
}

const Result<std::string>* DoctorConnector::token(const security::ServiceLogin& login) {
  if (login.user.empty() || !security::uses_token(config_, login.user)) return nullptr;
  const std::tuple key{login.host, login.port, login.user};
  if (!tokens_.contains(key))
    tokens_.emplace(key,
                    parent::fetch_token_blocking(config_, {login.host, login.port, login.user}));
  return &tokens_.at(key);
}

std::string DoctorConnector::conninfo_at(security::ServiceLogin login, const Addresses& addresses) {
  if (const auto* fetched = token(login)) login.password = fetched->value_or("");
  std::string conninfo = security::service_conninfo(login);
  // libpq's default is the name of the user ID, which may have none in a container.
  if (login.user.empty() && ::getpwuid(::geteuid()) == nullptr) conninfo += " user=pgweir";
  if (is_socket_directory(login.address))
    return conninfo + " hostaddr='' host=" + cluster::conninfo_value(login.address);
  // libpq needs one name for each address.
  const std::vector<std::string> names(addresses.size(), login.address);
  return fmt::format("{} hostaddr={} host={}", conninfo,
                     cluster::conninfo_value(fmt::format("{}", fmt::join(addresses, ","))),
                     cluster::conninfo_value(fmt::format("{}", fmt::join(names, ","))));
}

std::string DoctorConnector::conninfo(const security::ServiceLogin& login) {
  return conninfo_at(login, resolve(login.address).value());
}

SetupConnection DoctorConnector::connect(const security::ServiceLogin& login,
                                         ServiceSearchPath search_path) {
  return {BlockingConnection(login, conninfo(login)), search_path};
}

bool DoctorConnector::needs_tls(security::ServiceLogin login) {
  if (login.tls != nullptr || is_socket_directory(login.address)) return false;
  login.password.clear();
  const auto is_offered = [&](const char* sslmode) {
    constexpr const char* kNoFile = "/dev/null/none";
    const SetupConnection server(conninfo(login) + " password=''", {{"sslmode", sslmode},
                                                                    {"sslrootcert", kNoFile},
                                                                    {"sslcert", kNoFile},
                                                                    {"passfile", kNoFile}});
    return server.ok() || PQconnectionNeedsPassword(server.get()) != 0;
  };
  return !is_offered("disable") && is_offered("require");
}

DoctorConnector::Servers DoctorConnector::servers_behind(const security::ServiceLogin& login) {
  // A random choice between two servers goes unnoticed in one run of 512.
  constexpr std::size_t kConnections = 10;
  Addresses addresses = resolve(login.address).value();
  std::set<SqlRow> seen;
  std::optional<SetupConnection> first; // stays open, for a balancer that counts connections
  for (std::size_t i = 0; i < kConnections && !addresses.empty(); ++i) {
    const std::string address = addresses[i % addresses.size()];
    SetupConnection server(BlockingConnection(login, conninfo_at(login, {address})),
                           ServiceSearchPath::Catalog);
    const auto identity =
        server.rows("SELECT pg_is_in_recovery(), extract(epoch FROM pg_postmaster_start_time())");
    if (identity) {
      seen.insert(identity->at(0));
    } else {
      std::erase(addresses, address);
    }
    if (!first) first = std::move(server);
  }
  Servers servers;
  for (const SqlRow& row : seen) ++(row.at(0) == "t" ? servers.standbys : servers.primaries);
  return servers;
}

} // namespace weir::tools
