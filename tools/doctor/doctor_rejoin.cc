#include "tools/doctor/doctor_rejoin.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <sstream>

#include "cluster/standbys/conninfo.h"
#include "common/base/sql_literal.h"
#include "common/config/loader.h"
#include "common/config/topology.h"
#include "tools/doctor/doctor_report.h"
#include "tools/init/init_rejoin.h"
#include "tools/rejoin/formats.h"

namespace weir::tools {
namespace {

constexpr const char* kRejoinSetupFix =
    "follow \"Prepare the database machines\" in /usr/share/doc/pgweir/doc/installation.md";

bool needs_rejoin(const config::Config& config) {
  const bool has_own_scripts =
      config::has_failover_command(config) || !config.recovery_1st_stage_command.empty();
  return config.auto_promote && !has_own_scripts && config::configured_nodes(config) > 1;
}

// pg_rewind needs them on the old primary and on the new one. Without them, rejoin copies all data.
void check_rewind_settings(int id, const SetupConnection& server) {
  const auto is = [&](const char* name, const char* value) {
    return server.text(fmt::format("SELECT current_setting('{}')", name)) == value;
  };
  std::string missing;
  if (is("wal_log_hints", "off") && is("data_checksums", "off"))
    missing += "wal_log_hints = on (needs a restart), ";
  if (is("full_page_writes", "off")) missing += "full_page_writes = on, ";
  if (is("wal_keep_size", "0")) missing += "wal_keep_size = 1GB, ";
  if (missing.empty()) return DoctorReport::ok(fmt::format("node {}: settings for pg_rewind", id));
  DoctorReport::warn(
      fmt::format("node {}: pg_rewind may not work, so pgweir rejoin would copy all data", id),
      "set " + missing + "in that server's postgresql.conf");
}

// As the primary, the node serves every other node. A base backup uses two WAL senders, and a
// temporary slot in the worst case.
void check_replication_room(int id, const SetupConnection& server, long nodes) {
  const auto rows = server.rows(fmt::format(
      "SELECT name, needed FROM pg_settings JOIN (VALUES "
      "('max_wal_senders', greatest({0}, (SELECT count(*) FROM pg_stat_replication) + 2)), "
      "('max_replication_slots', greatest({0}, (SELECT count(*) FROM pg_replication_slots) + 1))"
      ") AS t (name, needed) USING (name) WHERE setting::int < needed",
      nodes));
  if (!rows) return DoctorReport::not_checked(id, "its free WAL senders", rows.error());
  for (const SqlRow& row : *rows)
    DoctorReport::warn(
        fmt::format(
            "node {}: {} is too low for the replication connection and slot of pgweir rejoin", id,
            row.at(0).value_or("")),
        fmt::format("raise it to {} or more on all servers, and restart them, the standbys first",
                    row.at(1).value_or("")));
}

} // namespace

void DoctorRejoin::check_node(int id, const security::ServiceLogin& login,
                              const SetupConnection& server, bool has_patroni) {
  if (!has_role_) has_role_ = check_cluster(login, server, has_patroni);
  if (!*has_role_) return;
  check_rewind_settings(id, server);
  check_replication_room(id, server, config::configured_nodes(config_));
}

bool DoctorRejoin::check_cluster(const security::ServiceLogin& login, const SetupConnection& server,
                                 bool has_patroni) {
  const std::string path = config_.resolve_path(kRejoinFile);
  std::error_code ignored;
  const bool has_file = std::filesystem::exists(path, ignored);
  if (!has_file && (has_patroni || !needs_rejoin(config_))) return false;
  options_ = {{"user", kRejoinRole}, {"dbname", has_file ? "postgres" : PQdb(server.get())}};
  if (has_file) read_file(path);
  if (!check_role(server)) return false;
  check_grants(login);
  return true;
}

void DoctorRejoin::read_file(const std::string& path) {
  const auto text = config::read_file(path);
  if (!text) return DoctorReport::warn("could not read " + path + ": " + text.error().message);
  const auto parsed = rejoin::parse_conninfo(*text);
  if (!parsed)
    return DoctorReport::warn(path + " is not a libpq connection string", kRejoinSetupFix);
  for (const auto& [keyword, value] : *parsed) options_[keyword] = value;
  check_listed_servers(path);
  for (const char* keyword : rejoin::kTlsFileKeywords) {
    const std::string tls_file = rejoin::value_of(*parsed, keyword);
    if (tls_file.starts_with('/') && on_database_machine(keyword, tls_file) != tls_file)
      DoctorReport::warn(
          fmt::format("{} names {}, which PostgreSQL may be unable to read", path, tls_file),
          fmt::format("set {}={} in it, and run for each database machine: "
                      "pgweir export --server | ssh root@SERVER pgweir prepare --overwrite",
                      keyword, on_database_machine(keyword, tls_file)));
  }
}

// The file may name a server differently from the configuration, so only the counts are compared.
void DoctorRejoin::check_listed_servers(const std::string& path) const {
  const auto list = options_.find(options_.contains("host") ? "host" : "hostaddr");
  std::istringstream text(list == options_.end() ? "" : list->second);
  std::vector<std::string> hosts;
  for (std::string host; std::getline(text, host, ',');) hosts.push_back(host);
  const char* fix = "list the network address and port of every server in it, here and on every "
                    "database machine";
  if (std::ssize(hosts) < config::configured_nodes(config_))
    DoctorReport::warn(fmt::format("{} lists {} servers, but the configuration has {}", path,
                                   hosts.size(), config::configured_nodes(config_)),
                       fix);
  if (std::ranges::any_of(hosts, cluster::is_local_host) &&
      !std::ranges::all_of(hosts, cluster::is_local_host))
    DoctorReport::warn(path + " has a local address, which the other machines cannot reach", fix);
}

bool DoctorRejoin::check_role(const SetupConnection& server) const {
  const auto replicates = server.value(
      "SELECT rolcanlogin AND (rolreplication OR rolsuper) FROM pg_roles WHERE rolname = " +
      sql_literal(role()));
  if (!replicates) {
    DoctorReport::warn("could not check the role for pgweir rejoin: " + replicates.error().message);
  } else if (replicates->empty()) {
    DoctorReport::warn(fmt::format("the role {} does not exist, so pgweir rejoin cannot make a "
                                   "replaced primary a standby",
                                   role()),
                       kRejoinSetupFix);
  } else if (*replicates == "f") {
    DoctorReport::warn(fmt::format("the role {} may not replicate", role()),
                       fmt::format("ALTER ROLE {} LOGIN REPLICATION;", double_quoted(role())));
  }
  return replicates == "t";
}

// Privileges on functions are per database.
void DoctorRejoin::check_grants(security::ServiceLogin login) {
  login.database = database();
  const auto may_rewind =
      connector_.connect(login).value("SELECT " + may_rewind_sql(sql_literal(role())));
  if (!may_rewind)
    return DoctorReport::warn("could not check the privileges for pg_rewind: " +
                              may_rewind.error().message);
  if (*may_rewind == "t") return DoctorReport::ok(role() + ": privileges for pgweir rejoin");
  DoctorReport::warn(
      fmt::format("{} may not use pg_rewind, so pgweir rejoin would copy all data", role()),
      fmt::format("in the database {}: {}", database(), rewind_grant_sql(double_quoted(role()))));
}

} // namespace weir::tools
