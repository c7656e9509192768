#include "cli/init_rejoin.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>

#include "cli/setup_connection.h"
#include "cluster/conninfo.h"
#include "common/base/sql_literal.h"

namespace weir::cli {
namespace {

constexpr std::array kRewindFunctions{"pg_ls_dir(text, boolean, boolean)",
                                      "pg_stat_file(text, boolean)", "pg_read_binary_file(text)",
                                      "pg_read_binary_file(text, bigint, bigint, boolean)"};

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

} // namespace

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

std::string rejoin_hba_line(const std::string& role, const std::string& database) {
  return fmt::format("host replication,{} {} samenet scram-sha-256", hba_name(database),
                     hba_name(role));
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
  // libpq knows the value "system" only from version 16 on.
  const std::string ca_file =
      plan.tls.ca_file == "system" ? "/etc/ssl/certs/ca-certificates.crt" : plan.tls.ca_file;
  return "# Written by \"pgweir init\" for \"pgweir rejoin\". Copy it to /etc/pgweir on every database machine.\n"
         "# It is a libpq connection string. List all servers, with addresses that reach them from each other.\n" +
         conninfo_line("host", fmt::format("{}", fmt::join(hosts, ","))) +
         conninfo_line("port", fmt::format("{}", fmt::join(ports, ","))) +
         conninfo_line("user", kRejoinRole) + conninfo_line("password", std::string(password)) +
         conninfo_line("dbname", plan.database) + conninfo_line("sslmode", plan.tls.sslmode) +
         conninfo_line("sslrootcert", ca_file) + conninfo_line("sslcert", plan.tls.cert_file) +
         conninfo_line("sslkey", plan.tls.key_file);
}

std::string rejoin_steps(const InitPlan& plan, const std::string& path) {
  if (plan.existing.rejoin_role)
    return fmt::format("The role pgweir_rejoin already exists, and keeps its password.\n"
                       "To let doctor test it, copy rejoin.conf from a database machine to {}.\n",
                       path);
  const bool names_files = !plan.tls.ca_file.empty() || !plan.tls.cert_file.empty();
  return fmt::format(
      R"(After a failover, "sudo pgweir rejoin" makes the old primary a standby. Prepare every database machine:
1. Install pgweir, and copy {} to /etc/pgweir/ with mode 0640.{}
2. Add this to pg_hba.conf. If the servers are in different subnets, replace samenet with their network.
     {}
3. Add this to postgresql.conf, and restart the server. Without it, rejoin copies all data.
     wal_log_hints = on
     wal_keep_size = 1GB
4. Optional: to rejoin at every start, see /usr/share/pgweir/postgresql-rejoin.conf.
)",
      path, names_files ? " Also copy the TLS files that it names." : "",
      rejoin_hba_line(kRejoinRole, plan.database));
}

} // namespace weir::cli
