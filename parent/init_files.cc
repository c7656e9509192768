#include "parent/init_files.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/sql_literal.h"

namespace weir {
std::string_view auth_query_sql(); // etc/auth_query.sql, embedded by the build
}

namespace weir::parent {
namespace {

// Names come from a server, and must not end their line.
std::string conf_value(std::string_view text) {
  std::string out = "'";
  for (const char c : text) {
    if (c == '\'' || c == '\\') out += '\\';
    out += static_cast<unsigned char>(c) < 0x20 ? ' ' : c;
  }
  return out + '\'';
}

std::string node_lines(const InitPlan& plan) {
  const bool has_standby = std::ranges::count_if(plan.nodes, &InitNode::verified) > 1;
  std::string out;
  for (std::size_t id = 0; id < plan.nodes.size(); ++id) {
    const InitNode& node = plan.nodes[id];
    if (!node.verified)
      out += "# This standby did not answer. Correct its address and enable it.\n";
    out += fmt::format("{0}backend_hostname{1} = {2}\n{0}backend_port{1} = {3}\n"
                       "{0}backend_weight{1} = {4}\n",
                       node.verified ? "" : "#", id, conf_value(node.host), node.port,
                       id == 0 && has_standby ? 0 : 1);
    const auto namesakes =
        std::ranges::count(plan.nodes, node.application_name, &InitNode::application_name);
    if (!node.application_name.empty() && namesakes == 1)
      out += fmt::format("{}backend_application_name{} = {}\n", node.verified ? "" : "#", id,
                         conf_value(node.application_name));
  }
  return out;
}

// The statements of etc/auth_query.sql that follow CREATE ROLE.
std::string_view lookup_function_sql() {
  const std::string_view file = auth_query_sql();
  const std::size_t begin = file.find("CREATE SCHEMA");
  return file.substr(begin, file.rfind("COMMIT;") - begin);
}

std::string_view promotion_sql(int server_version) {
  if (server_version < 150000)
    return "-- Before PostgreSQL 15, only a superuser can point a standby to a new primary.\n"
           "ALTER ROLE pgweir SUPERUSER;\n";
  return "ALTER ROLE pgweir REPLICATION;\nGRANT pg_signal_backend TO pgweir;\n"
         "GRANT EXECUTE ON FUNCTION pg_promote(boolean, integer), pg_reload_conf() TO pgweir;\n"
         "GRANT ALTER SYSTEM ON PARAMETER primary_conninfo, wal_receiver_timeout, default_transaction_read_only TO pgweir;\n";
}

} // namespace

std::string init_config(const InitPlan& plan) {
  std::string out = fmt::format(
      R"(# Written by "pgweir init". Check it with "pgweir doctor". All parameters: pgweir.conf(5).

listen_addresses = 'localhost'    # '*' for all; set up TLS first
port = 9999
http_port = 9797                  # status page and metrics, on loopback
num_init_children = {}             # one for each core
pool_mode = transaction
default_pool_size = 20            # server connections per database, user and node
causal_reads = global             # a read sees every earlier write through this pgweir
auto_promote = {}                # on: promote a standby when the primary fails

# The passwords of these two roles are in the file pool_passwd.
sr_check_user = 'pgweir'          # health checks and catalog lookups
sr_check_database = {database}
recovery_database = {database}
auth_user = 'pgweir_auth'         # looks up the passwords of clients
auth_dbname = {database}
auth_query = 'SELECT * FROM pgweir_auth.lookup($1)'
auth_type = scram-sha-256
ssl_cert_match_dns_names = off    # only the common name of a client certificate names its user

)",
      plan.children, plan.auto_promote ? "on " : "off",
      fmt::arg("database", conf_value(plan.database)));
  out += plan.packaged ? "pid_file_name = '/run/pgweir/pgweir.pid'\n"
                         "unix_socket_directories = '/run/pgweir'\npcp_socket_dir = '/run/pgweir'\n"
                         "work_dir = '/var/lib/pgweir'\nlogfile = '/var/log/pgweir/pgweir.log'\n"
                       : "pid_file_name = 'pgweir.pid'\nlogfile = 'pgweir.log'\n";
  if (!plan.sslmode.empty()) out += "server_tls_sslmode = " + plan.sslmode + '\n';
  if (!plan.ca_file.empty()) out += "server_tls_ca_file = " + conf_value(plan.ca_file) + '\n';
  return out + "\n# Reads are spread by weight. Writes go to whichever node is the primary.\n" +
         node_lines(plan);
}

std::string init_sql(const InitPlan& plan, std::string_view monitor_verifier,
                     std::string_view auth_verifier) {
  // Without the first line, psql would exit with 0 after a rollback.
  std::string out = "\\set ON_ERROR_STOP on\n"
                    "-- Run this as a superuser on the primary, in the database that init used.\n"
                    "BEGIN;\nSET LOCAL search_path = pg_catalog, pg_temp;\n\n";
  out += plan.existing.monitor_role
             ? "-- The role pgweir exists and keeps its password.\n"
             : fmt::format("CREATE ROLE pgweir LOGIN PASSWORD {} IN ROLE pg_monitor;\n",
                           sql_literal(monitor_verifier));
  out += plan.existing.lookup_role ? "-- The role pgweir_auth exists and keeps its password.\n"
                                   : fmt::format("CREATE ROLE pgweir_auth LOGIN PASSWORD {};\n",
                                                 sql_literal(auth_verifier));
  if (!plan.existing.lookup_function) {
    out += lookup_function_sql();
  } else if (!plan.existing.lookup_role) {
    out += "GRANT USAGE ON SCHEMA pgweir_auth TO pgweir_auth;\n"
           "GRANT EXECUTE ON FUNCTION pgweir_auth.lookup(name) TO pgweir_auth;\n";
  }
  if (plan.auto_promote) out += promotion_sql(plan.server_version);
  return out + "COMMIT;\n";
}

} // namespace weir::parent
