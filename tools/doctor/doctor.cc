#include "tools/doctor/doctor.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <set>

#include "common/base/findings.h"
#include "common/base/sqlstate.h"
#include "common/config/differences.h"
#include "common/config/discovered.h"
#include "common/config/foreign_files.h"
#include "common/config/topology.h"
#include "common/pgclient/service_login.h"
#include "common/security/certificate_expiry.h"
#include "health/replication.h"
#include "parent/connection_report.h"
#include "parent/failover_warnings.h"
#include "parser/pg_version.h"
#include "tools/doctor/doctor_advice.h"
#include "tools/doctor/doctor_catalog.h"
#include "tools/doctor/doctor_failover.h"
#include "tools/doctor/doctor_instance.h"
#include "tools/doctor/doctor_logins.h"
#include "tools/doctor/doctor_machine.h"
#include "tools/doctor/doctor_patroni.h"
#include "tools/doctor/doctor_promotion.h"
#include "tools/doctor/doctor_proxies.h"
#include "tools/doctor/doctor_rejoin.h"
#include "tools/doctor/doctor_scripts.h"
#include "tools/doctor/doctor_takeover.h"
#include "tools/setup_connection.h"

namespace weir::tools {
namespace {

// Leaves out base backups and logical replication.
constexpr const char* kStreamingStandbys =
    "SELECT host(r.client_addr) FROM pg_stat_replication r JOIN pg_stat_activity a USING (pid) "
    "WHERE r.state = 'streaming' AND r.replay_lsn IS NOT NULL AND a.datid IS NULL";

class Doctor {
public:
  Doctor(const config::Config& config, const parent::Accepted& accepted, DoctorReport& report)
      : config_(config), credentials_{accepted.security, accepted.libpq_tls}, report_(report) {}

  int run() {
    if (predecessor_) {
      fmt::print("{}\n", config::differences_report(config_));
      const auto check_user = security::service_login(
          config_, config_.backends.empty() ? config::BackendConfig() : config_.backends.front(),
          "", credentials_, security::ServiceRole::Monitor);
      detached_ = check_takeover(config_, *predecessor_, check_user, report_);
    }
    const std::string unusable = cli::check_password_warning(config_, *credentials_.settings);
    if (!unusable.empty())
      DoctorReport::warn(unusable, "if the service has -k or PGPOOLKEYFILE, give it to doctor too. "
                                   "Otherwise store a usable password");
    check_machine(config_, predecessor_.has_value(), report_);
    check_scripts(config_, report_);
    for (const std::string& text : credentials_.settings->warnings) warn(text);
    check_certificate_files();
    if (exposes_passwords(config_))
      DoctorReport::warn(
          "allow_clear_text_frontend_auth is on, and clients on other machines can connect without TLS, so their passwords cross the network in clear text",
          "set client_tls_sslmode = require, client_tls_cert_file and client_tls_key_file");
    if (const std::string text = stale_reads_warning(config_); !text.empty())
      DoctorReport::warn(
          text, "remove causal_reads on all proxies, or set global if all writes pass through one");
    for (const std::string& text : cli::failover_warnings(config_)) warn(text);
    for (int id = 0; id < std::ssize(config_.backends); ++id) {
      if (config_.backends[static_cast<std::size_t>(id)].port != 0) check_node(id);
    }
    if (streams() && config::has_nodes(config_)) check_primaries();
    logins_.check_direct_entries();
    logins_.check_token_command();
    check_state_disk(config_, report_);
    if (!predecessor_) check_instance(config_, report_);
    if (predecessor_ && lacks_check_role_ && config::has_failover_command(config_))
      report_.problem("pgweir runs no failover command without a check user",
                      "set sr_check_user to a role that can log in");
    return DoctorReport::conclude(verdict(report_.problems(), outlook(), predecessor_),
                                  report_.problems());
  }

private:
  // What would happen if the primary failed. Empty if there are no nodes with roles.
  std::string outlook() const {
    if (lacks_check_role_) return "Failover is off, because no check user can log in.";
    const bool has_command = config::has_failover_command(config_);
    if (!has_command && (config::follows_patroni(config_) || failover_.has_patroni()))
      return "If the primary fails, pgweir promotes no standby, and follows Patroni.";
    if (!streams() || primaries_.size() != 1 || config_.backend_discovery != "off") return {};
    if (!has_command && !config_.auto_promote)
      return "If the primary fails, pgweir promotes no standby.";
    if (!config_.backends[static_cast<std::size_t>(primaries_.front())].allow_to_failover)
      return "Failover is off, because the primary has DISALLOW_TO_FAILOVER.";
    if (standbys_ == 0) return "Failover needs a standby that is up, and there is none.";
    const bool needs_both = config::is_pair(config_) && config_.wd_fence_command.empty();
    return fmt::format("If the primary fails, pgweir {}.{}",
                       has_command ? "runs your failover command, which doctor has not run"
                                   : "promotes a standby",
                       needs_both ? " That needs both members of this pair." : "");
  }

  bool streams() const { return config_.backend_clustering_mode == "streaming_replication"; }
  static void warn(const std::string& text) { DoctorReport::warn(text); }

  void check_certificate_files() {
    security::Inputs inputs;
    check_expiry(security::certificate_expiries(config_, *credentials_.settings, inputs, now_));
    check_expiry(security::etcd_certificate_expiries(config_, now_));
  }

  void check_expiry(const std::vector<security::CertificateExpiry>& certificates) {
    for (const security::CertificateExpiry& one : certificates) {
      if (one.needs_renewal(now_) && expiring_.insert(one.file).second)
        DoctorReport::warn(one.warning(now_), std::string(one.fix()));
    }
  }

  security::ServiceLogin login_to(int id, security::ServiceRole role) const {
    const config::BackendConfig& backend = config_.backends[static_cast<std::size_t>(id)];
    return security::service_login(
        config_, backend, backend.hostname.empty() ? "/tmp" : backend.hostname, credentials_, role);
  }
  static std::string node_label(int id) { return fmt::format("node {}", id); }

  void check_primaries() {
    if (primaries_.size() > 1)
      report_.problem(
          fmt::format("nodes {} are all writable", fmt::join(primaries_, ", ")),
          "SHOW POOL_NODES names the primary; run pgweir rejoin on the machines of the others");
    if (primaries_.empty() && unreached_ == 0 && standbys_ > 0)
      report_.problem("every node is a standby",
                      "add the primary as a node. If it is lost, promote a standby");
    if (primaries_.size() == 1) failover_.conclude();
    const bool discovers = config::discovery_mode(config_) != config::DiscoveryMode::Off;
    if (primaries_.size() == 1 && !has_shared_address_ && !discovers &&
        std::ssize(streaming_) > standbys_ + unreached_ + std::ssize(detached_))
      warn(fmt::format(
          "{} standbys stream from the primary ({}), but the configuration has {}. "
          "Add backend_hostnameN, backend_portN and backend_weightN for each one that should serve "
          "reads or be promoted",
          streaming_.size(), fmt::join(streaming_, ", "), standbys_ + unreached_));
  }

  // It may have rejoined while pgweir was stopped.
  bool needs_rejoin(int id, const security::ServiceLogin& login) {
    if (!is_replaced_primary(config_, id)) return false;
    if (!connector_.resolve(login.address)) return true;
    const SetupConnection server = connector_.connect(login);
    return !server.ok() || !server.is_standby().value_or(false);
  }

  void check_node(int id) {
    // An old primary is stopped or still writable, and the usual advice would be to start it.
    if (std::ranges::count(detached_, id) > 0)
      return DoctorReport::warn(
          fmt::format("node {} is down in Pgpool-II, so it stays detached and was not checked", id),
          "recover it with pcp_recovery_node, now or after the takeover");
    ++unreached_;
    const auto login = login_to(id, security::ServiceRole::Monitor);
    if (!has_check_role(id, login)) return check_node_without_role(id, login);
    if (needs_rejoin(id, login))
      return report_.problem(
          fmt::format("node {} is fenced, because another node has replaced it as the primary", id),
          "run sudo pgweir rejoin on its machine, unless Patroni manages it. If you only start it, it may accept writes");
    const auto server = logins_.connect(node_label(id), login);
    if (!server) return;
    if (const std::int64_t end = security::server_certificate_end(server->get()); end != 0)
      check_expiry(
          {{security::kNodeCertificate, fmt::format("{}:{}", login.address, login.port), end}});
    const bool monitors = check_monitor_role(id, *server, login.user);
    const Result<bool> is_standby = server->is_standby();
    if (!is_standby) return report_.query_failed(id, "its role", is_standby.error());
    const bool standby = *is_standby;
    --unreached_;
    const health::ProbeAnswer seen = server->health_check(standby);
    if (check_one_server(id, login) && !check_distinct(id, seen.started_at)) return;
    // pgweir works without any of these queries, but knows less about the node.
    for (const std::string& error : seen.errors) warn(fmt::format("node {}: {}", id, error));
    standby ? void(++standbys_) : primaries_.push_back(id);
    if (!standby && monitors) read_streaming_standbys(id, *server);
    // A service without WAL positions shares the storage, and its standbys stream nothing.
    const bool has_positions = streams() && check_wal_position(id, *server, standby);
    if (streams()) {
      check_cluster(id, seen.system);
      failover_.check_settings(id, standby, seen.facts.is_delayed());
    }
    if (has_positions) {
      if (monitors) check_wal_receiver(id, seen.receiver_pid);
      check_inactive_slots(id, seen);
      rejoin_.check_node(id, login, *server, seen.facts.has_patroni);
      failover_.add_node(id, *server, seen, login_to(id, security::ServiceRole::Admin).user);
    }
    if (seen.max_connections > 0) check_connections(id, *server, seen);
    if (!standby) check_primary(id, login, *server);
    check_health_user(id, login.user);
    const auto admin = login_to(id, security::ServiceRole::Admin);
    standby ? promotion_.check_standby(id, admin, seen.facts.has_patroni)
            : promotion_.check_primary(admin);
  }

  // Pgpool-II's samples turn the health check off, and name a role that does not exist.
  void check_health_user(int id, const std::string& tested_user) {
    const auto login = login_to(id, security::ServiceRole::Health);
    const bool is_on = config_.backends[static_cast<std::size_t>(id)].health_check_period > 0;
    if (is_on && login.user != tested_user) logins_.connect(node_label(id), login);
  }

  void check_primary(int id, const security::ServiceLogin& login, const SetupConnection& server) {
    check_grammar(id, server);
    check_catalogs(login, server);
    if (!config_.auth_user.empty()) check_auth_query(id, login);
  }

  // A newer server is no problem: few statements use the syntax that a version adds.
  void check_grammar(int id, const SetupConnection& server) {
    constexpr int kOldestSupported = 14;
    const int version = PQserverVersion(server.get()) / 10000;
    if (version < kOldestSupported)
      return warn(
          fmt::format("node {} runs PostgreSQL {}, but pgweir is tested only with {} and later", id,
                      version, kOldestSupported));
    DoctorReport::ok(fmt::format(
        "node {} runs PostgreSQL {}, and pgweir has the SQL grammar of {}{}", id, version,
        parser::kGrammarVersion,
        version > parser::kGrammarVersion ? ", so statements with newer syntax run on the primary"
                                          : ""));
  }

  // Pgpool-II's samples for managed services turn both checks off, and name a role that does not
  // exist.
  bool has_check_role(int id, const security::ServiceLogin& login) {
    if (login.user.empty()) return false;
    const bool checks_are_off =
        config_.sr_check_period == 0 &&
        config_.backends[static_cast<std::size_t>(id)].health_check_period == 0;
    return !checks_are_off || !connector_.resolve(login.address) || connector_.connect(login).ok();
  }

  void check_node_without_role(int id, security::ServiceLogin login) {
    const bool has_standbys = streams() && config_.backends.size() > 1;
    if (has_standbys && !std::exchange(lacks_check_role_, true))
      DoctorReport::warn(
          fmt::format(
              "sr_check_user {}. Reads are still balanced, because pgweir learns the nodes' roles from clients' connections. "
              "It cannot measure replication lag or promote a standby.",
              login.user.empty() ? "is not set" : "cannot log in"),
          "for monitoring and failover, set sr_check_user to a role that can log in");
    login.database = config_.sr_check_database;
    if (!logins_.answers(node_label(id), login)) return;
    if (!config_.auth_user.empty()) check_auth_query(id, login);
    const auto client = logins_.connect_as_client(login);
    if (!client) return;
    check_one_server(id, login);
    if (!client->is_standby().value_or(true))
      check_catalog("database " + login.database, *client, "its reads stay on the primary");
  }

  // Whether the role is known to have pg_monitor, without which some views hide their values.
  bool check_monitor_role(int id, const SetupConnection& server, const std::string& user) {
    const auto member = server.value("SELECT pg_has_role('pg_monitor', 'USAGE')");
    if (!member) {
      DoctorReport::not_checked(id, "the membership in pg_monitor", member.error());
      return false;
    }
    const std::string lack = fmt::format("node {}: {} is not a member of pg_monitor", id, user);
    const std::string fix = fmt::format("GRANT pg_monitor TO {};", double_quoted(user));
    if (*member == "t") {
      DoctorReport::ok(fmt::format("node {}: {} is a member of pg_monitor", id, user));
    } else if (config_.synchronous_mode != "off") {
      report_.problem(lack + ", so there is no synchronous standby and no failover", fix);
    } else {
      DoctorReport::warn(lack + ", so pgweir cannot show the state of replication", fix);
    }
    return *member == "t";
  }

  // False if the node's host is known to lead to several servers.
  bool check_one_server(int id, const security::ServiceLogin& login) {
    const auto [primaries, standbys] = connector_.servers_behind(login);
    if (primaries + standbys <= 1) return true;
    const std::string subject =
        fmt::format("node {}: {}:{} leads to several servers", id, login.address, login.port);
    const std::string fix = "give each server its own node, with the address of that instance";
    if (primaries > 0) {
      report_.problem(subject + ", and one of them is a primary", fix);
    } else {
      DoctorReport::warn(
          subject + ", so a read that must see a recent write needs another round trip", fix);
      has_shared_address_ = true;
    }
    return false;
  }

  bool check_wal_position(int id, const SetupConnection& server, bool standby) const {
    const Status position = server.test_wal_position(standby);
    if (position) return true;
    const bool is_revoked = position.error().sqlstate == sqlstate::kInsufficientPrivilege;
    DoctorReport::warn(
        fmt::format("node {}: WAL positions are unavailable: {}. {}", id, position.error().message,
                    health::reads_without_positions(config_)),
        is_revoked
            ? fmt::format(
                  "GRANT EXECUTE ON FUNCTION pg_current_wal_lsn(), pg_current_wal_insert_lsn(), "
                  "pg_current_wal_flush_lsn(), pg_last_wal_replay_lsn(), pg_last_wal_receive_lsn() TO {};",
                  double_quoted(PQuser(server.get())))
            : "none, if the service does not support these functions, as Aurora does not");
    return false;
  }

  // The standbys have the same catalogs and privileges.
  void check_catalogs(security::ServiceLogin login, const SetupConnection& primary) {
    for (const std::string& database : application_databases(primary)) {
      login.database = database;
      const std::string label = "database " + database;
      const SetupConnection server = connector_.connect(login);
      if (server.ok()) {
        failover_.check_database(database, server);
        check_catalog(label, server,
                      "reads stay on the primary, unless the clients' own roles can read it");
      } else {
        DoctorReport::warn(
            fmt::format("{}: {} cannot log in, so pgweir reads the catalog on clients' "
                        "connections. Reads are still balanced: {}",
                        label, login.user, server.error()),
            login_fix(server.error(), login.user));
      }
    }
  }

  // False if an earlier node is known to be the same server.
  bool check_distinct(int id, ServerId server) {
    if (server == 0) return true;
    const auto [first, distinct] = servers_.emplace(server, id);
    if (!distinct)
      report_.problem(
          fmt::format("node {} is the same server as node {}", id, first->second),
          fmt::format("correct backend_hostname{0} and backend_port{0}. If it is a reader "
                      "endpoint, the service has no replica at present",
                      id));
    return distinct;
  }

  void read_streaming_standbys(int id, const SetupConnection& primary) {
    const auto rows = primary.rows(kStreamingStandbys);
    if (!rows) return DoctorReport::not_checked(id, "its standbys", rows.error());
    streaming_.clear();
    for (const SqlRow& row : *rows) streaming_.push_back(row.at(0).value_or("local"));
  }

  void check_wal_receiver(int id, std::int32_t receiver_pid) {
    if (receiver_pid < 0) return; // unknown, or a primary
    report_.check(
        receiver_pid > 0,
        fmt::format("node {}: {} WAL", id, receiver_pid > 0 ? "streams" : "does not stream"),
        "see primary_conninfo and the log of that standby, or run pgweir rejoin there");
  }

  void check_cluster(int id, std::uint64_t system) {
    if (system_ == 0) system_ = system;
    if (system != 0 && system != system_)
      report_.problem(fmt::format("node {}: belongs to another cluster", id),
                      "correct its host and port, or rebuild it if the primary was upgraded");
  }

  void check_inactive_slots(int id, const health::ProbeAnswer& seen) const {
    if (!seen.inactive_slots) return;
    for (const health::SlotRow& slot : *seen.inactive_slots) {
      const auto found = findings::test_inactive_slot(slot.name, slot.retained_bytes(seen.lsn),
                                                      config_.inactive_slot_warning_size);
      if (found) DoctorReport::warn(fmt::format("node {}: {}", id, found->cause), found->fix);
    }
  }

  void check_connections(int id, const SetupConnection& server, const health::ProbeAnswer& seen) {
    const bool primary = seen.in_recovery == 0;
    check_proxies(config_, id, server, seen.max_connections - seen.reserved_connections, primary);
    shmem::Observation node;
    node.hostname.assign(config_.backends[static_cast<std::size_t>(id)].hostname);
    node.port = static_cast<int>(config_.backends[static_cast<std::size_t>(id)].port);
    node.max_connections = seen.max_connections;
    node.reserved_connections = seen.reserved_connections;
    const parent::ConnectionReport report = parent::connection_report(config_, id, primary, node);
    if (report.short_of)
      return warn(report.text + ". Lower the pool size or raise max_connections");
    DoctorReport::ok(report.text);
  }

  void check_auth_query(int id, security::ServiceLogin login) {
    if (!config_.auth_dbname.empty()) {
      const auto route = config::database_route(config_, config_.auth_dbname);
      if (route && route->direct()) return; // the lookup does not run on the nodes
      login.database = route ? route->dbname : config_.auth_dbname;
    }
    logins_.check_auth_query(node_label(id), login,
                             {config_.auth_user, config_.auth_query, login.database});
  }

  const config::Config& config_;
  security::ServiceCredentials credentials_;
  DoctorReport& report_;
  DoctorConnector connector_{config_};
  DoctorLogins logins_{config_, credentials_, connector_, report_};
  const std::optional<Predecessor> predecessor_ = find_predecessor(config_);
  DoctorPromotion promotion_{config_, connector_, logins_, report_};
  DoctorRejoin rejoin_{config_, connector_};
  DoctorFailover failover_{config_, report_};
  std::int64_t now_ = epoch_seconds(wall_now());
  std::set<std::string> expiring_;  // one file can have several uses
  std::uint64_t system_ = 0;        // the first node's system identifier
  std::map<ServerId, int> servers_; // to their nodes
  std::vector<int> primaries_;
  std::vector<std::string> streaming_; // addresses of the primary's standbys
  int standbys_ = 0;
  int unreached_ = 0;
  std::vector<int> detached_; // by Pgpool-II
  bool lacks_check_role_ = false;
  bool has_shared_address_ = false; // a node stands for an unknown number of standbys
};

} // namespace

int run_doctor(const parent::Accepted& accepted) {
  DoctorReport report;
  const config::Config config = check_patroni(*accepted.config, *accepted.security, report);
  return Doctor(config, accepted, report).run();
}

int conclude_without_checks() {
  return DoctorReport::conclude("not ready. pgweir would not start.", 1);
}

} // namespace weir::tools
