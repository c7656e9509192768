#include "tools/init/init.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <filesystem>

#include "common/base/unique_fd.h"
#include "common/process/socket_options.h"
#include "tools/init/init_files.h"
#include "tools/init/init_members.h"
#include "tools/init/init_patroni.h"
#include "tools/init/init_privileges.h"
#include "tools/init/init_rejoin.h"
#include "tools/init/init_servers.h"
#include "tools/rejoin/report.h"

namespace weir::tools {
namespace {

Status assign_sites(const InitOptions& options, InitPlan& plan) {
  if (!plan.patroni.urls.empty() && options.members.empty() && !options.node_sites.empty())
    return rejoin::failure("--node-sites needs a list of nodes, but they come from Patroni");
  plan.site = options.site;
  std::vector<std::string> addresses;
  addresses.reserve(plan.nodes.size());
  for (const InitNode& node : plan.nodes)
    addresses.push_back(fmt::format("{}:{}", node.host, node.port));
  for (const std::string& entry : options.node_sites) {
    const std::string server = entry.substr(0, entry.find('='));
    bool is_found = false;
    for (std::size_t id = 0; id < addresses.size() && server.size() + 1 < entry.size(); ++id) {
      if (server != plan.nodes[id].host && server != addresses[id]) continue;
      plan.nodes[id].site = entry.substr(server.size() + 1);
      is_found = true;
    }
    if (!is_found)
      return rejoin::failure(
          fmt::format("--node-sites: \"{}\" does not give a site to any of the servers", entry),
          fmt::format("Write HOST=SITE or HOST:PORT=SITE. The servers are {}.",
                      fmt::join(addresses, ", ")));
  }
  for (std::size_t id = 0; id < addresses.size(); ++id) {
    if (!options.node_sites.empty() && plan.nodes[id].site.empty())
      return rejoin::failure(fmt::format("--node-sites gives no site to {}", addresses[id]),
                             "Name the site of every server.");
  }
  return {};
}

Result<InitPlan> discover(const InitConninfo& conninfo, const SetupConnection& primary,
                          const InitOptions& options) {
  if (!primary.ok()) return rejoin::failure(primary.error());
  const auto is_standby = primary.is_standby();
  if (!is_standby) return fail(is_standby.error());
  if (*is_standby)
    return rejoin::failure("that server is a standby; give the connection string of the primary");
  const auto existing = find_existing_objects(primary);
  if (!existing) return fail(existing.error());
  const auto privileges = test_privileges(primary, options.auto_promote);
  if (!privileges) return fail(privileges.error());
  InitPlan plan;
  plan.nodes = find_nodes(conninfo, primary);
  plan.existing = *existing;
  plan.privileges = *privileges;
  plan.tls = conninfo.tls_of(primary);
  plan.user = PQuser(primary.get());
  plan.database = PQdb(primary.get());
  plan.server_version = PQserverVersion(primary.get());
  plan.public_may_connect =
      primary.text("SELECT has_database_privilege('public', current_database(), 'CONNECT')") != "f";
  plan.has_wal_positions = primary.test_wal_position(false) && primary.test_wal_position(true);
  if (!plan.has_wal_positions &&
      (options.causal_reads == "global" || options.causal_reads == "strict"))
    return rejoin::failure("--causal-reads " + options.causal_reads +
                           " needs WAL positions, which this server does not report");
  plan.asks_for_password = PQconnectionUsedPassword(primary.get()) != 0;
  plan.wants_promotion = options.auto_promote;
  plan.causal_reads = options.causal_reads;
  const shmem::ReplicationFacts replication = primary.health_check(false).facts;
  plan.has_patroni = replication.has_patroni;
  plan.synchronous_list = replication.synchronous_list.view();
  plan.haproxy_ports = options.haproxy_ports;
  WEIR_TRY(add_patroni(options, primary, plan));
  return plan;
}

// The group may read the files only in the package's directory, where it is pgweir's.
Status write_new(const std::string& path, const std::string& text, bool packaged) {
  const UniqueFd file(
      ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, packaged ? 0640 : 0600));
  if (file.valid() && ::write(file.get(), text.data(), text.size()) == std::ssize(text)) return {};
  const std::string cause = std::strerror(errno);
  if (file.valid()) ::unlink(path.c_str());
  return rejoin::failure(
      fmt::format("cannot create \"{}\": {}; choose another place with -f", path, cause));
}

std::vector<std::string> paths_of(const NewFiles& files) {
  std::vector<std::string> paths;
  for (const auto& [path, text] : files) paths.push_back(path);
  return paths;
}

Status write_all_or_none(const NewFiles& files, bool packaged) {
  for (std::size_t i = 0; i < files.size(); ++i) {
    Status written = write_new(files[i].first, files[i].second, packaged);
    if (written) continue;
    while (i > 0) ::unlink(files[--i].first.c_str());
    return written;
  }
  return {};
}

// Removes the files if the server rolls the transaction back.
Status apply_sql(const SetupConnection& primary, const std::string& sql, const NewFiles& files) {
  const Status ran = primary.run(sql.substr(sql.find('\n') + 1)); // the first line is for psql
  if (ran) return {};
  if (!primary.is_connected())
    return rejoin::failure("the connection was lost, so the roles may exist; the files are kept");
  for (const auto& [path, text] : files) ::unlink(path.c_str());
  return rejoin::failure("the SQL failed, and nothing was changed: " + ran.error().one_line());
}

// The quoted form takes any name, and gives the prefixes AES and TEXT no meaning.
std::string own_password_line(const SetupConnection& server) {
  if (PQconnectionUsedPassword(server.get()) == 0) return {};
  return fmt::format("{} {}\n", double_quoted(PQuser(server.get())),
                     double_quoted(PQpass(server.get())));
}

void print_nodes(const InitPlan& plan) {
  const InitNode& primary = plan.nodes.front();
  for (const InitNode& node : plan.nodes)
    fmt::print(stderr, "{} {} port {}{}{}\n", &node == &primary ? "primary" : "standby", node.host,
               node.port,
               node.verified ? "" : ": not reachable at this address, correct it in the file",
               node.problem.empty() ? "" : " (" + node.problem + ")");
  if (process::is_socket_directory(primary.host) &&
      !std::ranges::all_of(plan.nodes, process::is_socket_directory, &InitNode::host))
    fmt::print(stderr, "Standbys on other hosts cannot follow a Unix socket. For failover, set "
                       "backend_hostname0 to the primary's network address.\n");
}

void print_existing_roles(const InitPlan& plan, const std::string& passwords) {
  const ExistingObjects& existing = plan.existing;
  const bool keeps_lookup_role = existing.lookup_role && plan.has_lookup();
  if (!existing.monitor_role && !keeps_lookup_role) return;
  if (existing.monitor_role && keeps_lookup_role) {
    fmt::print(stderr,
               "The roles pgweir and pgweir_auth already exist, and keep their passwords.\n"
               "Copy pool_passwd from the first proxy to {}.\n",
               passwords);
  } else {
    fmt::print(stderr,
               "The role {} already exists, and keeps its password.\n"
               "Copy its line in pool_passwd from the first proxy to {}.\n",
               existing.monitor_role ? "pgweir" : "pgweir_auth", passwords);
  }
  fmt::print(stderr, "If there is no other proxy, set a new password with \\password ROLE in psql, "
                     "and add ROLE:PASSWORD to that file.\n");
  if (plan.causal_reads == "global")
    fmt::print(stderr,
               "With causal_reads = global, a read may miss a write through another proxy.\n");
  if (plan.promotes())
    fmt::print(stderr, "Without use_watchdog, set auto_promote = off in all proxies but one.\n");
}

} // namespace

Status run_init(const InitOptions& options) {
  WEIR_TRY(check_member_options(options));
  const auto conninfo = InitConninfo::create(options.conninfo);
  if (!conninfo) return fail(conninfo.error());
  const SetupConnection primary = conninfo->connect();
  Result<InitPlan> plan = discover(*conninfo, primary, options);
  if (!plan) return fail(plan.error());
  WEIR_TRY(assign_sites(options, *plan));
  const auto file = std::filesystem::absolute(options.config_file).lexically_normal();
  plan->packaged = file.parent_path() == "/etc/pgweir";
  const Result<NewFiles> member_files = add_members(options, file.parent_path(), *plan);
  if (!member_files) return fail(member_files.error());
  const RoleSecrets secrets{new_role_password(), new_role_password(), new_role_password()};
  const std::string passwords = file.parent_path() / "pool_passwd";
  const std::string servers = file.parent_path() / kRejoinFile;
  std::string entries;
  if (plan->creates_monitor_role()) entries += fmt::format("pgweir:{}\n", secrets.monitor);
  if (plan->creates_lookup_role()) entries += fmt::format("pgweir_auth:{}\n", secrets.lookup);
  if (!plan->has_monitor_role()) entries += own_password_line(primary);
  NewFiles files{{file, init_config(*plan)}};
  if (!entries.empty()) files.emplace_back(passwords, entries);
  if (plan->creates_rejoin_role()) files.emplace_back(servers, rejoin_file(*plan, secrets.rejoin));
  files.insert(files.end(), member_files->begin(), member_files->end());
  const auto secret = [&](const std::string& password) {
    return plan->privileges.set_verifiers ? scram_verifier_of(primary, password) : password;
  };
  const std::string sql =
      init_sql(*plan, {secret(secrets.monitor), secret(secrets.lookup), secret(secrets.rejoin)});
  WEIR_TRY(write_all_or_none(files, plan->packaged));
  if (options.apply) WEIR_TRY(apply_sql(primary, sql, files));
  print_nodes(*plan);
  fmt::print(stderr, "Wrote {}.\n",
             fmt::join(paths_of(files), files.size() > 2 ? ",\n      " : " and "));
  for (const std::string& note : init_notes(*plan)) fmt::print(stderr, "{}\n", note);
  print_existing_roles(*plan, passwords);
  const std::string option = file == "/etc/pgweir/pgweir.conf" ? "" : " -f " + file.string();
  if (plan->has_members())
    fmt::print(stderr, "\n{}", member_steps(*plan, file.parent_path(), option));
  if (plan->prepares_rejoin()) fmt::print(stderr, "\n{}\n", rejoin_steps(*plan, servers, option));
  fmt::print(stderr, "{}: pgweir doctor -f {}\n",
             options.apply ? "The SQL has run on the primary. To check the setup"
                           : "Run the SQL on the primary, then",
             file.string());
  fmt::print(stderr, "Once pgweir runs, see its nodes with: {} SHOW POOL_NODES\n",
             file == "/etc/pgweir/pgweir.conf" ? "sudo pgweir console"
                                               : "pgweir console -f " + file.string());
  if (!options.apply) fmt::print("{}", sql);
  return {};
}

} // namespace weir::tools
