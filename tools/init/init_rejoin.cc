#include "tools/init/init_rejoin.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "cluster/standbys/conninfo.h"
#include "common/base/sql_literal.h"

namespace weir::tools {
namespace {

// Names come from a server, and must not end their line.
std::string on_one_line(std::string text) {
  std::ranges::replace_if(
      text, [](unsigned char c) { return c < ' '; }, ' ');
  return text;
}

std::string hba_name(const std::string& name) {
  const bool is_plain =
      name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_") == name.npos;
  constexpr std::array kKeywords{"all", "sameuser", "samerole", "samegroup", "replication"};
  const bool is_keyword = std::ranges::find(kKeywords, name) != kKeywords.end();
  return is_plain && !is_keyword ? name : on_one_line(double_quoted(name));
}

// Empty for an empty value.
std::string conninfo_line(std::string_view keyword, const std::string& value) {
  if (value.empty()) return {};
  return fmt::format("{}={}\n", keyword, cluster::conninfo_value(on_one_line(value)));
}

// The database machines are assumed to run the same distribution as this one.
std::string system_ca_bundle() {
  constexpr std::array kBundles{"/etc/ssl/certs/ca-certificates.crt",                // Debian
                                "/etc/pki/tls/certs/ca-bundle.crt",                  // RHEL 9
                                "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", // RHEL 10
                                "/etc/ssl/ca-bundle.pem"};                           // SUSE
  const auto* found =
      std::ranges::find_if(kBundles, [](const char* path) { return ::access(path, F_OK) == 0; });
  return found != kBundles.end() ? *found : kBundles.front();
}

} // namespace

std::string on_database_machine(std::string_view keyword, const std::string& file) {
  // libpq knows the value "system" only from version 16 on.
  if (file == "system") return system_ca_bundle();
  constexpr std::array kPrivate{"/etc/pgweir/", "/var/lib/pgweir/", "/root/", "/home/"};
  const bool is_private = std::ranges::any_of(
      kPrivate, [&file](const char* prefix) { return file.starts_with(prefix); });
  const bool is_beside_configuration = !file.empty() && !file.starts_with('/');
  if (!is_private && !is_beside_configuration) return file;
  const char* ending = keyword == "sslkey" ? ".key" : keyword == "sslcert" ? ".crt" : "-ca.crt";
  return fmt::format("{}/pgweir-rejoin{}", kRejoinTlsDirectory, ending);
}

std::string rewind_grant_sql(std::string_view role) {
  return fmt::format("GRANT EXECUTE ON FUNCTION {} TO {};", fmt::join(kRewindFunctions, ", "),
                     role);
}

std::string may_rewind_sql(std::string_view role) {
  std::vector<std::string> terms;
  terms.reserve(kRewindFunctions.size());
  for (const char* function : kRewindFunctions)
    terms.push_back(fmt::format("has_function_privilege({}, '{}', 'EXECUTE')", role, function));
  return fmt::format("{}", fmt::join(terms, " AND "));
}

std::string rejoin_hba_line(const std::string& role, const std::string& database,
                            std::string_view type, std::string_view network) {
  return fmt::format("{} replication,{} {} {} scram-sha-256", type, hba_name(database),
                     hba_name(role), network);
}

std::string rejoin_role_sql(const InitPlan& plan, std::string_view secret) {
  if (plan.existing.rejoin_role)
    return "-- The role pgweir_rejoin exists and keeps its password.\n";
  std::string out = fmt::format("\n-- For pgweir rejoin, which runs pg_rewind or pg_basebackup.\n"
                                "CREATE ROLE {} LOGIN REPLICATION PASSWORD {};\n{}\n",
                                kRejoinRole, sql_literal(secret), rewind_grant_sql(kRejoinRole));
  if (!plan.public_may_connect)
    out += fmt::format("GRANT CONNECT ON DATABASE {} TO {};\n", double_quoted(plan.database),
                       kRejoinRole);
  return out;
}

std::string rejoin_file(const InitPlan& plan, std::string_view password) {
  std::vector<std::string> hosts;
  std::vector<int> ports;
  for (const InitNode& node : plan.nodes) {
    if (!node.verified) continue;
    hosts.push_back(node.host);
    ports.push_back(node.port);
  }
  // With one port for all, adding a server means adding only its host.
  if (!ports.empty() && std::ranges::count(ports, ports.front()) == std::ssize(ports))
    ports.resize(1);
  const auto tls_line = [](const char* keyword, const std::string& file) {
    return conninfo_line(keyword, on_database_machine(keyword, file));
  };
  return "# Written by \"pgweir init\" for \"pgweir rejoin\". \"pgweir prepare\" installs it on a database machine.\n"
         "# It is a libpq connection string. List all servers, with addresses that reach them from each other.\n" +
         conninfo_line("host", fmt::format("{}", fmt::join(hosts, ","))) +
         conninfo_line("port", fmt::format("{}", fmt::join(ports, ","))) +
         conninfo_line("user", kRejoinRole) + conninfo_line("password", std::string(password)) +
         conninfo_line("dbname", plan.database) + conninfo_line("sslmode", plan.tls.sslmode) +
         tls_line("sslrootcert", plan.tls.ca_file) + tls_line("sslcert", plan.tls.cert_file) +
         tls_line("sslkey", plan.tls.key_file);
}

std::string rejoin_steps(const InitPlan& plan, const std::string& path,
                         std::string_view config_option) {
  if (plan.existing.rejoin_role)
    return fmt::format(
        "The role pgweir_rejoin already exists, and keeps its password.\n"
        "To let doctor test it, copy rejoin.conf from a database machine to {}.\n"
        "If no machine has it, see \"An existing installation\" in doc/installation.md.\n",
        path);
  return fmt::format(
      R"(After a failover, "sudo pgweir rejoin" makes the old primary a standby. Install pgweir on every
database machine, and prepare it. This edits pg_hba.conf, and --restart restarts that server:
    pgweir export --server{} | ssh root@SERVER pgweir prepare --restart --rejoin-at-start
With --rejoin-at-start, a replaced primary boots as a standby. Add --auto-rejoin to repair running servers too.
)",
      config_option);
}

} // namespace weir::tools
