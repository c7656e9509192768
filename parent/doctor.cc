#include "parent/doctor.h"

#include <fmt/format.h>
#include <unistd.h>

#include <filesystem>
#include <set>

#include "common/auth/service_password.h"
#include "common/process/descriptors.h"
#include "common/security/service_login.h"
#include "parent/connection_report.h"
#include "parent/conninfo.h"
#include "parent/failover_warnings.h"
#include "parent/listen_sockets.h"
#include "parent/log_rotation.h"
#include "parent/pid_file.h"
#include "parent/rights.h"
#include "parent/setup_connection.h"
#include "watchdog/vip.h"

namespace weir::parent {
namespace {

bool has_program(const std::string& name) {
  return std::ranges::any_of(
      std::array{"/usr/bin/", "/usr/sbin/", "/usr/local/bin/", "/sbin/"},
      [&](const char* dir) { return ::access((dir + name).c_str(), X_OK) == 0; });
}

std::string connection_fix(const std::string& error, const std::string& user) {
  const auto mentions = [&](std::string_view text) { return error.find(text) != error.npos; };
  if (mentions("pg_hba.conf"))
    return fmt::format("allow the role {} from this machine in the server's pg_hba.conf", user);
  if (mentions("password") || mentions("does not exist"))
    return fmt::format(
        "create the role {} (init prints the SQL), and put its password in pool_passwd", user);
  if (mentions("SSL") || mentions("certificate"))
    return "check server_tls_sslmode, server_tls_ca_file and the server's certificate";
  return "start the server, or check the node's host and port, the server's listen_addresses, and firewalls";
}

// Leaves out base backups and logical replication.
std::vector<std::string> streaming_standbys(const SetupConnection& primary) {
  std::vector<std::string> addresses;
  const auto rows = primary.rows(
      "SELECT host(r.client_addr) FROM pg_stat_replication r JOIN pg_stat_activity a USING (pid) "
      "WHERE r.state = 'streaming' AND r.replay_lsn IS NOT NULL AND a.datid IS NULL");
  for (const SqlRow& row : rows.value_or(SqlRows()))
    addresses.push_back(row.at(0).value_or("local"));
  return addresses;
}

class Doctor {
public:
  explicit Doctor(const Accepted& accepted)
      : config_(*accepted.config), credentials_{accepted.security, accepted.libpq_tls} {}

  int run() {
    check_machine();
    if (config_.use_watchdog) check_watchdog();
    for (const std::string& text : credentials_.settings->warnings) warn(text);
    for (const std::string& text :
         failover_warnings(config_, config_.resolve_path(config_.work_dir)))
      warn(text);
    for (int id = 0; id < std::ssize(config_.backends); ++id) {
      if (config_.backends[static_cast<std::size_t>(id)].port != 0) check_node(id);
    }
    if (streams()) check_primaries();
    fmt::print("problems: {}\n", problems_);
    return problems_ > 0 ? 1 : 0;
  }

private:
  bool streams() const { return config_.backend_clustering_mode == "streaming_replication"; }
  static void warn(const std::string& text) { fmt::print("warning  {}\n", text); }
  bool check(bool passed, const std::string& subject, const std::string& fix) {
    fmt::print("{}  {}\n", passed ? "ok     " : "PROBLEM", subject);
    if (!passed) fmt::print("         fix: {}\n", fix);
    problems_ += passed ? 0 : 1;
    return passed;
  }

  // pgweir creates some directories itself, so the parent of those may do.
  void check_directory(const char* purpose, const std::filesystem::path& path, bool created) {
    std::filesystem::path tested = path;
    while (created && ::access(tested.c_str(), F_OK) != 0 && tested != tested.root_path())
      tested = tested.parent_path();
    check(::access((tested / ".").c_str(), W_OK) == 0,
          fmt::format("write access to {} ({})", path.string(), purpose),
          fmt::format("install -d -o pgweir {}, with the user that runs pgweir", path.string()));
  }

  void check_machine() {
    if (::geteuid() == 0) warn("root can access any file; run doctor as the user that runs pgweir");
    const std::filesystem::path pid_file = config_.resolve_path(config_.pid_file_name);
    check_directory("pid_file_name", pid_file.parent_path(), false);
    check_directory("work_dir", config_.resolve_path(config_.work_dir),
                    !config_.sources.contains("work_dir"));
    for (const std::string& directory : config_.unix_socket_directories)
      check_directory("unix_socket_directories", directory, false);
    for (const std::string& directory : config_.pcp_socket_dir)
      check_directory("pcp_socket_dir", directory, false);
    if (const std::string directory = log_directory(config_); !directory.empty())
      check_directory("log files", directory, config_.logging_collector);
    if (running_pid(pid_file, false) == 0) check_ports();
    const std::int64_t limit = process::raise_descriptor_limit();
    const std::string shortage =
        process::descriptor_warning(limit, config_.num_init_children, config_.max_client_conn,
                                    process::connections_per_client(config_));
    check(shortage.empty(), fmt::format("open-file limit {}", limit), shortage);
  }

  void check_ports() {
    config::Config tcp = config_;
    tcp.unix_socket_directories = tcp.pcp_socket_dir = {};
    ListenSockets sockets;
    Status opened = sockets.open(tcp);
    if (opened) opened = sockets.open_pcp(tcp);
    if (opened) opened = sockets.open_http(tcp);
    check(opened.has_value(), opened ? "the ports are free" : opened.error().message,
          "stop the program that uses it, or change port, pcp_port or http_port");
  }

  void check_watchdog() {
    if (config_.wd_etcd == "managed")
      check(has_program("etcd"), "the program etcd", "apt install etcd-server");
    if (config_.delegate_ip.empty() || config_.sources.contains("if_up_cmd")) return;
    check(has_program("ip"), "the program ip", "apt install iproute2");
    check(!watchdog::interface_for(config_.delegate_ip).empty(),
          "an interface in the network of " + config_.delegate_ip,
          "choose delegate_ip in one of this machine's networks, or set if_up_cmd");
    if (!watchdog::may_set_addresses())
      warn(
          "this process lacks CAP_NET_ADMIN, which the virtual IP needs; pgweir.service grants it");
  }

  // libpq resolves the name here, as no event loop runs.
  security::ServiceLogin login_to(int id, security::ServiceRole role) const {
    const auto view = std::make_unique<shmem::NodeView>();
    const config::BackendConfig& backend = config_.backends[static_cast<std::size_t>(id)];
    auto login = security::service_login(config_, *view, id, credentials_, role);
    login.port = static_cast<int>(backend.port);
    login.address = backend.hostname.empty() ? "/tmp" : backend.hostname;
    return login;
  }
  std::optional<SetupConnection> connect(int id, const security::ServiceLogin& login) {
    std::string conninfo = security::service_conninfo(login);
    if (!login.address.starts_with('/'))
      conninfo += " hostaddr='' host=" + conninfo_value(login.host);
    SetupConnection server(conninfo);
    const std::string subject =
        fmt::format("node {} ({}:{}): login as {}", id, login.address, login.port, login.user);
    if (!server.ok()) {
      check(false, subject + ": " + server.error(), connection_fix(server.error(), login.user));
      return std::nullopt;
    }
    if (logins_.insert(subject).second)
      check(true, subject + (PQsslInUse(server.get()) != 0 ? ", with TLS" : ", without TLS"), "");
    return server;
  }

  void check_primaries() {
    if (primaries_.size() > 1)
      check(false, fmt::format("nodes {} are all writable", fmt::join(primaries_, ", ")),
            "SHOW POOL_NODES names the primary; rebuild the others as standbys");
    if (primaries_.empty() && unreached_ == 0)
      check(false, "every node is a standby", "add the primary as a node, or promote a standby");
    if (primaries_.size() == 1 && std::ssize(streaming_) > standbys_ + unreached_)
      warn(fmt::format("{} standbys stream from the primary ({}), but the configuration has {}. "
                       "Add backend_hostnameN and backend_portN for each one that should serve "
                       "reads or be promoted",
                       streaming_.size(), fmt::join(streaming_, ", "), standbys_ + unreached_));
  }

  void check_node(int id) {
    ++unreached_;
    const auto login = login_to(id, security::ServiceRole::Monitor);
    if (login.user.empty()) {
      check(false, fmt::format("node {}: a role for health checks", id), "set sr_check_user");
      return;
    }
    const auto server = connect(id, login);
    if (!server) return;
    const bool monitors =
        check(server->value("SELECT pg_has_role('pg_monitor', 'USAGE')") == "t",
              fmt::format("node {}: {} is a member of pg_monitor", id, login.user),
              fmt::format("GRANT pg_monitor TO \"{}\";", login.user));
    const bool standby = server->is_standby();
    --unreached_;
    const auto [first, distinct] = servers_.emplace(
        server->value("SELECT concat(pg_postmaster_start_time(), current_setting('port'))"), id);
    if (!distinct) {
      check(false, fmt::format("node {} is the same server as node {}", id, first->second),
            fmt::format("correct backend_hostname{0} and backend_port{0}", id));
      return;
    }
    standby ? void(++standbys_) : primaries_.push_back(id);
    if (!standby && monitors) streaming_ = streaming_standbys(*server);
    if (cluster_.empty()) cluster_ = server->cluster();
    if (streams() && standby && monitors)
      check(server->value("SELECT status FROM pg_stat_wal_receiver") == "streaming",
            fmt::format("node {}: streams WAL", id),
            "see primary_conninfo and the log of that standby");
    if (streams() && server->cluster() != cluster_)
      check(false, fmt::format("node {}: belongs to the same cluster", id),
            "correct its host and port");
    check_connections(id, *server, !standby);
    if (!standby && !config_.auth_user.empty()) check_auth_query(id, login);
    if (standby && config_.auto_promote && config_.failover_command.empty() &&
        config_.primary_failover_command.empty())
      check_promotion(id);
  }

  void check_connections(int id, const SetupConnection& server, bool primary) const {
    const auto setting = [&](const char* name) {
      return std::stoi('0' + server.value(fmt::format("SELECT current_setting('{}', true)", name)));
    };
    shmem::Observation seen;
    seen.max_connections = setting("max_connections");
    seen.reserved_connections =
        setting("superuser_reserved_connections") + setting("reserved_connections");
    shmem::Node node;
    node.hostname.assign(config_.backends[static_cast<std::size_t>(id)].hostname);
    node.port = static_cast<int>(config_.backends[static_cast<std::size_t>(id)].port);
    const ConnectionReport report = connection_report(config_, node, id, primary, seen);
    if (report.short_of)
      return warn(report.text + ". Lower the pool size or raise max_connections");
    fmt::print("ok       {}\n", report.text);
  }

  void check_auth_query(int id, security::ServiceLogin login) {
    login.user = config_.auth_user;
    if (!config_.auth_dbname.empty()) login.database = config_.auth_dbname;
    login.password = auth::service_password(credentials_.settings->passwords, login.user, "",
                                            credentials_.settings->password_key)
                         .value_or("");
    const auto server = connect(id, login);
    if (!server) return;
    const bool runs = server->rows(config_.auth_query, login.user.c_str()).has_value();
    check(runs, runs ? "auth_query runs" : "auth_query: " + server->error(),
          "correct auth_query, or run /usr/share/pgweir/auth_query.sql in the database " +
              login.database);
  }

  void check_promotion(int id) {
    const auto server = connect(id, login_to(id, security::ServiceRole::Admin));
    if (!server) return;
    const auto rows = server->rows(rights_query());
    const auto rights = rows ? rights_in(*rows) : std::nullopt;
    if (rights && rights->managed)
      return warn("Patroni manages the servers, so pgweir promotes none");
    const std::string missing = rights ? missing_rights(*rights) : server->error();
    check(missing.empty(), fmt::format("node {}: privileges for auto_promote", id), missing);
  }

  const config::Config& config_;
  security::ServiceCredentials credentials_;
  std::string cluster_;
  std::map<std::string, int> servers_; // node by start time and port
  std::set<std::string> logins_;       // already reported
  std::vector<int> primaries_;
  std::vector<std::string> streaming_; // addresses of the primary's standbys
  int standbys_ = 0;
  int unreached_ = 0;
  int problems_ = 0;
};

} // namespace

int run_doctor(const Accepted& accepted) {
  return Doctor(accepted).run();
}

} // namespace weir::parent
