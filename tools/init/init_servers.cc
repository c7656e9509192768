#include "tools/init/init_servers.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>

#include "common/base/io/inet_address.h"
#include "common/base/text.h"
#include "common/pgclient/server_conninfo.h"
#include "common/process/socket_options.h"
#include "common/security/system_authorities.h"

namespace weir::tools {
namespace {

// As in libpq, a single port applies to all hosts.
std::vector<InitNode> hosts_in_list(const std::string& host_list, const std::string& port_list) {
  constexpr int kDefaultPort = 5432;
  const auto hosts = split_fields(host_list, ',');
  const auto ports = split_fields(port_list, ',');
  std::vector<InitNode> nodes;
  for (std::size_t i = 0; hosts.size() > 1 && i < hosts.size(); ++i) {
    const std::string port(ports[std::min(i, ports.size() - 1)]);
    nodes.push_back(
        {std::string(hosts[i]),
         port.empty() ? kDefaultPort : static_cast<int>(std::strtol(port.c_str(), nullptr, 10)),
         ""});
  }
  return nodes;
}

// The absolute name of the file that libpq reads for an option, or nothing if it does not exist.
std::string libpq_file(const std::string& option, const char* default_name) {
  const char* home = std::getenv("HOME");
  const std::filesystem::path path =
      !option.empty() || home == nullptr
          ? std::filesystem::path(option)
          : std::filesystem::path(home) / ".postgresql" / default_name;
  std::error_code error;
  return std::filesystem::exists(path, error) ? std::filesystem::absolute(path).string() : "";
}

// A primary does not know the ports of its standbys, so they are guessed and then tested.
class StandbyFinder {
public:
  StandbyFinder(const InitConninfo& conninfo, const SetupConnection& primary,
                const std::vector<InitNode>& nodes)
      : conninfo_(conninfo), nodes_(nodes), cluster_(primary.cluster()),
        password_(PQpass(primary.get())) {}

  // The user has named this host, so it gets the primary's password.
  InitNode verify(InitNode node) const {
    const SetupConnection server = conninfo_.connect({{"host", node.host},
                                                      {"port", std::to_string(node.port)},
                                                      {"password", password_},
                                                      {"target_session_attrs", "any"}});
    node.verified = server.ok() && is_our_standby(server);
    if (!node.verified)
      node.problem = server.ok() ? "not a standby of this primary" : server.error();
    return node;
  }

  // `row`: address, application_name, and whether the address is the primary's own.
  InitNode find(const SqlRow& row) const {
    if (row.at(2) == "t") return on_same_host();
    InitNode remote = on_other_host(row.at(0).value_or(""), row.at(1).value_or(""));
    // Over a Unix socket, the server does not report its own address.
    const bool may_be_local =
        process::is_socket_directory(nodes_.front().host) && has_address(remote.host);
    return !remote.verified && may_be_local ? on_same_host() : remote;
  }

private:
  // The first server of a host has the primary's port, and the others have the following ports, as
  // Debian assigns them.
  InitNode next_on(const std::string& host) const {
    const auto known = std::ranges::count(nodes_, host, &InitNode::host);
    return {host, nodes_.front().port + static_cast<int>(known), ""};
  }

  // A program at that port could be anyone's, so it gets no password.
  InitNode on_same_host() const {
    InitNode node = next_on(nodes_.front().host);
    const SetupConnection server = conninfo_.connect(
        {{"host", node.host}, {"port", std::to_string(node.port)}, {"password", "-"}});
    node.verified =
        server.ok() ? is_our_standby(server) : PQconnectionUsedPassword(server.get()) != 0;
    return node;
  }

  // There is no password to give if the primary asked for none, as with peer authentication.
  InitNode on_other_host(const std::string& address, const std::string& application_name) const {
    InitNode node = next_on(address);
    node.application_name = application_name;
    const SetupConnection server = conninfo_.connect(
        {{"host", address}, {"hostaddr", address}, {"port", std::to_string(node.port)}});
    node.verified = server.ok()
                        ? is_our_standby(server)
                        : PQconnectionNeedsPassword(server.get()) != 0 && !has_address(address);
    return node;
  }

  // Some services hide the system identifier.
  bool is_our_standby(const SetupConnection& server) const {
    return server.is_standby().value_or(false) && (!cluster_ || server.cluster() == *cluster_);
  }

  const InitConninfo& conninfo_;
  const std::vector<InitNode>& nodes_; // found so far, the primary first
  Result<std::string> cluster_;
  std::string password_;
};

// Leaves out base backups and logical replication. The state is NULL for a role that may not see
// the addresses either.
constexpr const char* kVisibleStandbys =
    "SELECT host(client_addr), application_name, "
    "client_addr IS NULL OR client_addr = inet_server_addr() "
    "OR client_addr << '127.0.0.0/8' OR client_addr = '::1' "
    "FROM pg_stat_replication r WHERE state <> 'backup' AND NOT EXISTS "
    "(SELECT FROM pg_stat_activity a WHERE a.pid = r.pid AND a.datid IS NOT NULL) ORDER BY 1, 2";

} // namespace

Result<InitConninfo> InitConninfo::create(std::string text) {
  // libpq reports a malformed string when it connects.
  const ConninfoOptions given = take_conninfo(PQconninfoParse(text.c_str(), nullptr));
  const ConninfoOptions defaults = take_conninfo(PQconndefaults());
  const auto option = [&](std::string_view keyword) {
    const std::string value = conninfo_option(given, keyword);
    return value.empty() ? conninfo_option(defaults, keyword) : value;
  };
  InitConninfo conninfo;
  conninfo.text_ = std::move(text);
  if (option("hostaddr").empty())
    conninfo.listed_hosts_ = hosts_in_list(option("host"), option("port"));

  const bool lacks_ca_file = option("sslmode") == "verify-full" && option("sslrootcert").empty() &&
                             libpq_file("", "root.crt").empty() &&
                             conninfo_option(given, "service").empty();
  if (option("sslrootcert") != "system" && !lacks_ca_file) return conninfo;
  security::Inputs inputs;
  const auto authorities = security::system_authorities(inputs);
  if (!authorities) return fail(authorities.error());
  std::string bundle;
  for (const PemFile& file : *authorities) bundle += file.text + '\n';
  auto file = security::MemoryFile::create(bundle);
  if (!file) return fail(file.error());
  conninfo.system_authorities_ = *std::move(file);
  return conninfo;
}

SetupConnection InitConninfo::connect(std::map<std::string, std::string> changes) const {
  if (system_authorities_)
    changes.insert({{"sslrootcert", system_authorities_->path()}, {"sslmode", "verify-full"}});
  // RHEL 9 has libpq 13, which does not know "primary".
  const char* const primary = PQlibVersion() >= 140000 ? "primary" : "read-write";
  if (!listed_hosts_.empty()) changes.emplace("target_session_attrs", primary);
  return SetupConnection(text_, changes);
}

InitTls InitConninfo::tls_of(const SetupConnection& primary) const {
  if (PQsslInUse(primary.get()) == 0) return {};
  const ConninfoOptions used = take_conninfo(PQconninfo(primary.get()));
  InitTls tls;
  tls.sslmode = conninfo_option(used, "sslmode");
  const std::string ca_file = conninfo_option(used, "sslrootcert");
  if (system_authorities_ || ca_file == "system") {
    tls.ca_file = "system";
  } else if (!ca_file.empty() || tls.sslmode.starts_with("verify")) {
    tls.ca_file = libpq_file(ca_file, "root.crt");
  }
  // pgweir presents its certificate for every user, so one that replaces a password is not copied.
  const std::string certificate = libpq_file(conninfo_option(used, "sslcert"), "postgresql.crt");
  if (!certificate.empty() && PQconnectionUsedPassword(primary.get()) != 0 &&
      !connect({{"sslcert", "/dev/null/none"}}).ok()) {
    tls.cert_file = certificate;
    tls.key_file = libpq_file(conninfo_option(used, "sslkey"), "postgresql.key");
  }
  return tls;
}

std::vector<InitNode> find_nodes(const InitConninfo& conninfo, const SetupConnection& primary) {
  std::vector<InitNode> nodes{{PQhost(primary.get()), std::stoi(PQport(primary.get())), "", true}};
  const StandbyFinder finder(conninfo, primary, nodes);
  for (const InitNode& listed : conninfo.listed_hosts()) {
    const bool known = std::ranges::any_of(nodes, [&](const InitNode& node) {
      return node.host == listed.host && node.port == listed.port;
    });
    if (!known) nodes.push_back(finder.verify(listed));
  }
  if (!conninfo.listed_hosts().empty()) return nodes;
  for (const SqlRow& row : primary.rows(kVisibleStandbys).value_or(SqlRows()))
    nodes.push_back(finder.find(row));
  return nodes;
}

} // namespace weir::tools
