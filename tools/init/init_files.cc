#include "tools/init/init_files.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "cluster/synchronous/synchronous_list.h"
#include "common/base/sql_literal.h"
#include "tools/init/init_rejoin.h"

namespace weir {
std::string_view auth_query_sql(); // etc/auth_query.sql, embedded by the build
}

namespace weir::tools {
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
  std::string out = plan.site.empty() ? "" : fmt::format("site = {}\n", conf_value(plan.site));
  for (std::size_t id = 0; id < plan.nodes.size(); ++id) {
    const InitNode& node = plan.nodes[id];
    if (!node.verified)
      out += "# This standby did not answer. Correct its address and enable it.\n";
    out += fmt::format("{0}backend_hostname{1} = {2}\n{0}backend_port{1} = {3}\n",
                       node.verified ? "" : "#", id, conf_value(node.host), node.port);
    if (!node.site.empty())
      out += fmt::format("{}backend_site{} = {}\n", node.verified ? "" : "#", id,
                         conf_value(node.site));
    const auto namesakes =
        std::ranges::count(plan.nodes, node.application_name, &InitNode::application_name);
    if (!node.application_name.empty() && namesakes == 1)
      out += fmt::format("{}backend_application_name{} = {}\n", node.verified ? "" : "#", id,
                         conf_value(node.application_name));
  }
  return out;
}

std::string patroni_lines(const InitPatroni& patroni) {
  if (patroni.urls.empty()) return {};
  std::string out = fmt::format("\n# Patroni names the members, the leader and the tags.\n"
                                "patroni_urls = {}\n",
                                conf_value(fmt::to_string(fmt::join(patroni.urls, ", "))));
  for (const auto& [name, value] : {std::pair{"user", patroni.user},
                                    {"password", patroni.password},
                                    {"ca_file", patroni.ca_file},
                                    {"cert_file", patroni.cert_file},
                                    {"key_file", patroni.key_file}}) {
    if (!value.empty()) out += fmt::format("patroni_{} = {}\n", name, conf_value(value));
  }
  return out;
}

// The statements of etc/auth_query.sql that follow CREATE ROLE.
std::string_view lookup_function_sql() {
  const std::string_view file = auth_query_sql();
  const std::size_t begin = file.find("CREATE SCHEMA");
  return file.substr(begin, file.rfind("COMMIT;") - begin);
}

std::string authentication_lines(const InitPlan& plan) {
  if (plan.has_lookup())
    return fmt::format("auth_user = 'pgweir_auth'         # looks up the passwords of clients\n"
                       "auth_dbname = {}\nauth_query = 'SELECT * FROM pgweir_auth.lookup($1)'\n"
                       "auth_type = scram-sha-256\n",
                       conf_value(plan.database));
  if (plan.has_members())
    return "allow_clear_text_frontend_auth = on   # inside TLS; the server checks the passwords\n";
  return R"(
# Clients send their passwords to pgweir in clear text, and the server checks them.
# Enable the three client_tls lines before you listen on another address than localhost.
allow_clear_text_frontend_auth = on
#client_tls_sslmode = require
#client_tls_cert_file = 'pgweir.crt'
#client_tls_key_file = 'pgweir.key'
)";
}

std::string member_lines(const InitMembers& members) {
  if (members.hosts.empty()) return {};
  std::string out = fmt::format(R"(
# The proxies share a virtual IP. Their files differ only in pgpool_node_id.
use_watchdog = on
delegate_ip = {}
wd_authkey = {}
wd_handover_timeout = 5s          # how long open transactions may delay a planned move of the virtual IP
)",
                                conf_value(members.vip), conf_value(members.authkey));
  for (std::size_t id = 0; id < members.hosts.size(); ++id)
    out += fmt::format("hostname{} = {}\n", id, conf_value(members.hosts[id]));
  return out + fmt::format("\nclient_tls_sslmode = require\nclient_tls_cert_file = '{}'\n"
                           "client_tls_key_file = '{}'\n",
                           kCertificateFile, kKeyFile);
}

// Only a mode that the operator has asked for is written.
std::string causal_reads_lines(const InitPlan& plan) {
  const std::string& mode = plan.causal_reads;
  if (mode.empty()) return {};
  if (mode == "strict")
    return "causal_reads = strict             # also with the query cache and the standby route\n";
  const char* effect = mode == "global"    ? "a read sees every earlier write through this pgweir"
                       : mode == "session" ? "a read sees the earlier writes of its own client"
                                           : "a read may miss even its own client's writes";
  std::string line = fmt::format("causal_reads = {:<18} # {}\n", mode, effect);
  // Without WAL positions the lag is unknown, and a threshold would keep every read on the primary.
  if (!plan.has_wal_positions) return line;
  return line + "delay_threshold_by_time = 5s      # a standby that lags more gets no reads\n"
                "sr_check_period = 2               # seconds between two measurements of the lag\n";
}

std::string server_tls_lines(const InitTls& tls) {
  const bool is_default =
      tls.sslmode.empty() || (tls.sslmode == "prefer" && tls.ca_file != "system");
  std::string out = is_default ? "" : "server_tls_sslmode = " + tls.sslmode + '\n';
  for (const auto& [name, value] : {std::pair{"ca_file", tls.ca_file},
                                    {"cert_file", tls.cert_file},
                                    {"key_file", tls.key_file}}) {
    if (!value.empty()) out += fmt::format("server_tls_{} = {}\n", name, conf_value(value));
  }
  return out;
}

std::string monitor_role_sql(const InitPlan& plan, std::string_view secret) {
  if (plan.existing.monitor_role) return "-- The role pgweir exists and keeps its password.\n";
  if (!plan.has_monitor_role())
    return "-- No role is created: pgweir uses the role that ran init.\n";
  return fmt::format("CREATE ROLE pgweir LOGIN PASSWORD {}{};\n", sql_literal(secret),
                     plan.privileges.grant_monitor ? " IN ROLE pg_monitor" : "");
}

std::string lookup_sql(const InitPlan& plan, std::string_view secret) {
  std::string out =
      plan.existing.lookup_role
          ? "-- The role pgweir_auth exists and keeps its password.\n"
          : fmt::format("CREATE ROLE pgweir_auth LOGIN PASSWORD {};\n", sql_literal(secret));
  if (!plan.existing.lookup_function) {
    out += lookup_function_sql();
  } else if (!plan.existing.lookup_role) {
    out += "GRANT USAGE ON SCHEMA pgweir_auth TO pgweir_auth;\n"
           "GRANT EXECUTE ON FUNCTION pgweir_auth.lookup(name) TO pgweir_auth;\n";
  }
  return out;
}

constexpr std::string_view kChoicesWithoutPositions =
    "The server does not report WAL positions, so pgweir cannot tell whether a standby has a write,\n"
    "and all reads of tables run on the primary. To use the standbys, choose one of these:\n"
    "  causal_reads = session   a client reads on standbys until it writes; it may miss other clients' writes\n"
    "  causal_reads = off       a read may miss any recent write\n"
    "  standby_port = 9998      only the clients of that port read on standbys, and may miss recent writes";

} // namespace

bool InitPlan::has_monitor_role() const {
  return existing.monitor_role || privileges.create_roles;
}

bool InitPlan::has_lookup() const {
  if (existing.superuser_lookup && existing.lookup_role) return true; // nothing is left to create
  // The function runs with the privileges of the role that creates it.
  const bool has_function = existing.lookup_function || privileges.create_schema;
  const bool has_role = existing.lookup_role || privileges.create_roles;
  return privileges.read_passwords && has_function && has_role;
}

bool InitPlan::promotes() const {
  // Without WAL positions a failover cannot choose the standby that has lost nothing.
  const bool is_possible =
      privileges.grant_promotion && privileges.grant_monitor && has_wal_positions;
  return wants_promotion && is_possible && !has_patroni;
}

bool InitPlan::manages_standbys() const {
  return promotes() && cluster::parse_synchronous_list(synchronous_list).required <= 1;
}

std::string promotion_sql(int server_version, std::string_view role) {
  if (server_version < 150000)
    return fmt::format(
        "-- Before PostgreSQL 15, only a superuser can point a standby to a new primary.\n"
        "ALTER ROLE {} SUPERUSER;\n",
        role);
  return fmt::format(
      "ALTER ROLE {0} REPLICATION;\nGRANT pg_signal_backend TO {0};\n"
      "GRANT EXECUTE ON FUNCTION pg_promote(boolean, integer), pg_reload_conf(), pg_switch_wal() TO {0};\n"
      "GRANT ALTER SYSTEM ON PARAMETER primary_conninfo, wal_receiver_timeout, default_transaction_read_only TO {0};\n"
      "GRANT ALTER SYSTEM ON PARAMETER synchronous_standby_names{1} TO {0};\n",
      role, server_version >= 170000 ? ", synchronized_standby_slots" : "");
}

std::string init_config(const InitPlan& plan) {
  std::string out = fmt::format(
      R"(# Written by "pgweir init". Check it with "pgweir doctor". All parameters: pgweir.conf(5).

listen_addresses = {listen}
{ports}
http_port = 9797                  # status page and metrics, on loopback
{causal_reads}auto_promote = {}                # on: commits wait for a standby, which is promoted if the primary fails
{}
# The passwords of pgweir's own roles are in the file pool_passwd.
sr_check_user = {:<17} # health checks and catalog lookups
sr_check_database = {database}
recovery_database = {database}
{authentication}
)",
      plan.promotes() ? "on " : "off",
      plan.promotes() && !plan.manages_standbys()
          ? "synchronous_mode = off            # your own synchronous_standby_names stays\n"
          : "",
      conf_value(plan.has_monitor_role() ? "pgweir" : plan.user),
      fmt::arg("listen",
               plan.has_members() ? "'*'" : "'localhost'    # '*' for all; set up TLS first"),
      fmt::arg("ports",
               plan.haproxy_ports
                   ? "port = 5000                       # writes, and reads that are never stale\n"
                     "standby_port = 5001               # only the standbys"
                   : "port = 9999"),
      fmt::arg("causal_reads", causal_reads_lines(plan)),
      fmt::arg("database", conf_value(plan.database)),
      fmt::arg("authentication", authentication_lines(plan)));
  out += plan.packaged ? "pid_file_name = '/run/pgweir/pgweir.pid'\n"
                         "unix_socket_directories = '/run/pgweir'\npcp_socket_dir = '/run/pgweir'\n"
                         "work_dir = '/var/lib/pgweir'\nlogfile = '/var/log/pgweir/pgweir.log'\n"
                       : "pid_file_name = 'pgweir.pid'\nlogfile = 'pgweir.log'\n";
  out += server_tls_lines(plan.tls) + member_lines(plan.members) + patroni_lines(plan.patroni);
  if (!plan.lists_nodes()) return out;
  return out + "\n# The standbys share the reads. Writes go to whichever node is the primary.\n" +
         node_lines(plan);
}

std::string init_sql(const InitPlan& plan, const RoleSecrets& secrets) {
  // Without the first line, psql would exit with 0 after a rollback.
  std::string out = "\\set ON_ERROR_STOP on\n"
                    "-- Run this on the primary, as the role and in the database that init used.\n"
                    "BEGIN;\nSET LOCAL search_path = pg_catalog, pg_temp;\n\n";
  out += monitor_role_sql(plan, secrets.monitor);
  if (plan.has_lookup()) out += lookup_sql(plan, secrets.lookup);
  if (!plan.public_may_connect && plan.creates_monitor_role())
    out += fmt::format("GRANT CONNECT ON DATABASE {} TO pgweir{};\n", double_quoted(plan.database),
                       plan.has_lookup() ? ", pgweir_auth" : "");
  if (plan.promotes()) out += promotion_sql(plan.server_version, "pgweir");
  // For LoginRenewal. With REPLICATION, the role can read these files anyway.
  if (plan.promotes() && plan.privileges.grant_rejoin)
    out +=
        "GRANT EXECUTE ON FUNCTION pg_hba_file_rules(), pg_show_all_file_settings() TO pgweir;\n";
  if (plan.prepares_rejoin()) out += rejoin_role_sql(plan, secrets.rejoin);
  return out + "COMMIT;\n";
}

static std::string patroni_note(const InitPlan& plan) {
  std::string note =
      "Patroni manages the servers, so auto_promote is off. pgweir follows Patroni's leader.";
  if (plan.patroni.urls.empty()) {
    note +=
        "\nPatroni's REST API was not found on port 8008, so the file lists the nodes, and pgweir will miss new members.\n"
        "Remove the files and run init with --patroni-urls http://HOST:PORT.";
  } else if (plan.has_members()) {
    note +=
        "\nProxies that share a virtual IP need a list of the nodes. Add each new Patroni member with pgweir add-node.";
  }
  return note;
}

std::vector<std::string> init_notes(const InitPlan& plan) {
  std::vector<std::string> notes;
  const auto note = [&](bool applies, std::string_view text) {
    if (applies) notes.push_back(fmt::format(fmt::runtime(text), fmt::arg("user", plan.user)));
  };
  note(plan.nodes.size() == 1 && !plan.has_patroni,
       "No standby was found. Managed services hide theirs, so name them after the primary:\n"
       "remove the files and run init with host=PRIMARY,STANDBY,STANDBY.");
  note(!plan.has_monitor_role(),
       "The role {user} may not create roles, so pgweir checks the servers as {user}.\n"
       "Its password, if it has one, is in pool_passwd.");
  note(
      plan.creates_monitor_role() && !plan.privileges.grant_monitor,
      "The role {user} may not grant pg_monitor. pgweir works without it, but shows less about replication.");
  note(
      !plan.has_lookup(),
      "The role {user} cannot install a password lookup in pg_authid, so the server checks the passwords of clients.\n"
      "They reach pgweir in clear text: set up client TLS before you change listen_addresses.");
  note(
      !plan.has_lookup() && !plan.asks_for_password,
      "The server asked {user} for no password. A role that it admits in that way needs none at pgweir either.");
  note(
      (plan.creates_monitor_role() || plan.creates_lookup_role()) && !plan.privileges.set_verifiers,
      "The server refuses hashed passwords, so the SQL contains them in clear text. Delete it after use.");
  note(!plan.has_wal_positions && plan.causal_reads.empty(), kChoicesWithoutPositions);
  note(
      !plan.has_wal_positions && plan.causal_reads == "session",
      "The server does not report WAL positions, so a client that has written reads on the primary\n"
      "from then on. Other clients may miss its write while a standby lags.");
  note(
      plan.manages_standbys(),
      "synchronous_mode is on, so only a standby with every acknowledged commit is promoted. pgweir will set synchronous_standby_names.\n"
      "See \"Synchronous mode\" in doc/failover.md for the exceptions, such as commits with synchronous_commit = off.\n"
      "The cost: each commit waits for a round trip to a standby and for its disk, and up to 10 s when the last standby fails.");
  note(
      plan.manages_standbys() && !plan.synchronous_list.empty(),
      "That replaces the primary's present list. If commits must wait while no standby is left, set synchronous_mode = strict.");
  note(
      plan.promotes() && !plan.manages_standbys(),
      "synchronous_mode is off, because your synchronous_standby_names requires more than one standby.");
  note(
      plan.has_members() && !plan.tls.sslmode.starts_with("verify"),
      "pgweir will not verify the servers' certificates. To change that, remove the files and run init\n"
      "with sslmode=verify-full sslrootcert=FILE in the connection string.");
  note(plan.has_patroni, patroni_note(plan));
  note(plan.wants_promotion && !plan.promotes() && !plan.has_patroni,
       plan.has_wal_positions
           ? "auto_promote is off, because the role {user} may not grant the privileges for it.\n"
             "A managed service promotes standbys itself, and pgweir follows the new primary."
           : "auto_promote is off, because a failover needs WAL positions.");
  note(
      plan.promotes() && !plan.prepares_rejoin(),
      "The role {user} may not grant the privileges for pgweir rejoin, so init does not prepare it.");
  return notes;
}

} // namespace weir::tools
