#include "parent/init.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <filesystem>

#include "common/auth/ip_network.h"
#include "common/base/cpu_count.h"
#include "common/base/random.h"
#include "common/base/sqlstate.h"
#include "common/base/unique_fd.h"
#include "parent/init_files.h"
#include "parent/setup_connection.h"

namespace weir::parent {
namespace {

tl::unexpected<Error> init_failed(std::string message) {
  return fail(make_error(sqlstate::kInternalError, std::move(message)));
}

std::string connection_option(const SetupConnection& server, std::string_view keyword) {
  const std::unique_ptr<PQconninfoOption, void (*)(PQconninfoOption*)> options(
      PQconninfo(server.get()), PQconninfoFree);
  for (const PQconninfoOption* one = options.get(); one->keyword != nullptr; ++one) {
    if (one->keyword == keyword && one->val != nullptr) return one->val;
  }
  return {};
}

bool is_address_of_this_machine(const std::string& text) {
  const auto address = auth::parse_ip_address(text);
  const auto own = auth::resolve_networks("samehost");
  return address && own && std::ranges::any_of(*own, [&](const auth::IpNetwork& network) {
           return network.contains(*address);
         });
}

bool uses_unix_socket(const InitNode& node) {
  return node.host.starts_with('/') || node.host.starts_with('@');
}

// A primary does not know the ports of its standbys, so they are guessed and then tested.
class StandbyFinder {
public:
  StandbyFinder(std::string conninfo, const InitPlan& plan, Result<std::string> cluster)
      : conninfo_(std::move(conninfo)), plan_(plan), cluster_(std::move(cluster)) {}

  // `row`: address, application_name, and whether the address is the primary's own.
  InitNode find(const SqlRow& row) const {
    if (row.at(2) == "t") return on_same_host();
    InitNode remote = on_other_host(row.at(0).value_or(""), row.at(1).value_or(""));
    // Over a Unix socket, the server does not report its own address.
    const bool may_be_local =
        uses_unix_socket(plan_.nodes.front()) && is_address_of_this_machine(remote.host);
    return !remote.verified && may_be_local ? on_same_host() : remote;
  }

private:
  // The first server of a host has the primary's port, and the others have the following ports, as
  // Debian assigns them.
  InitNode next_on(const std::string& host) const {
    const auto known = std::ranges::count(plan_.nodes, host, &InitNode::host);
    return {host, plan_.nodes.front().port + static_cast<int>(known), ""};
  }

  // A program at that port could be anyone's, so it gets no password.
  InitNode on_same_host() const {
    InitNode node = next_on(plan_.nodes.front().host);
    const SetupConnection server(
        conninfo_, {{"host", node.host}, {"port", std::to_string(node.port)}, {"password", "-"}});
    node.verified =
        server.ok() ? is_our_standby(server) : PQconnectionUsedPassword(server.get()) != 0;
    return node;
  }

  // There is no password to give if the primary asked for none, as with peer authentication.
  InitNode on_other_host(const std::string& address, const std::string& application_name) const {
    InitNode node = next_on(address);
    node.application_name = application_name;
    const SetupConnection server(
        conninfo_, {{"host", address}, {"hostaddr", address}, {"port", std::to_string(node.port)}});
    node.verified = server.ok() ? is_our_standby(server)
                                : PQconnectionNeedsPassword(server.get()) != 0 &&
                                      !is_address_of_this_machine(address);
    return node;
  }

  // Some services hide the system identifier.
  bool is_our_standby(const SetupConnection& server) const {
    return server.is_standby().value_or(false) && (!cluster_ || server.cluster() == *cluster_);
  }

  std::string conninfo_;
  const InitPlan& plan_;
  Result<std::string> cluster_;
};

// A function of that name counts only if no ordinary role can have planted it.
Result<ExistingObjects> find_existing(const SetupConnection& primary) {
  const auto rows = primary.rows(
      "SELECT EXISTS (SELECT FROM pg_roles WHERE rolname = 'pgweir'), "
      "EXISTS (SELECT FROM pg_roles WHERE rolname = 'pgweir_auth'), "
      "EXISTS (SELECT FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace "
      "WHERE nspname = 'pgweir_auth' AND proname = 'lookup' AND NOT EXISTS (SELECT FROM pg_roles r "
      "WHERE r.oid IN (proowner, nspowner) AND NOT rolsuper AND rolname <> current_user))");
  if (!rows) return fail(rows.error());
  const SqlRow& row = rows->at(0);
  return ExistingObjects{row.at(0) == "t", row.at(1) == "t", row.at(2) == "t"};
}

Result<InitPlan> discover(const SetupConnection& primary, const Options& options) {
  if (!primary.ok()) return init_failed(primary.error());
  const auto is_standby = primary.is_standby();
  if (!is_standby) return fail(is_standby.error());
  if (*is_standby) return init_failed("that server is a standby; name the primary");
  const auto existing = find_existing(primary);
  if (!existing) return fail(existing.error());
  InitPlan plan;
  plan.existing = *existing;
  plan.nodes.push_back({PQhost(primary.get()), std::stoi(PQport(primary.get())), "", true});
  plan.database = PQdb(primary.get());
  plan.server_version = PQserverVersion(primary.get());
  plan.children = static_cast<unsigned>(std::min(usable_cpus(), 8));
  plan.auto_promote = options.auto_promote;
  if (PQsslInUse(primary.get()) != 0) plan.sslmode = connection_option(primary, "sslmode");
  if (const std::string ca = connection_option(primary, "sslrootcert"); !ca.empty())
    plan.ca_file = std::filesystem::absolute(ca);
  const auto standbys = primary.rows(
      "SELECT host(client_addr), application_name, "
      "client_addr IS NULL OR client_addr = inet_server_addr() "
      "OR client_addr << '127.0.0.0/8' OR client_addr = '::1', state "
      "FROM pg_stat_replication r WHERE state IS DISTINCT FROM 'backup' AND NOT EXISTS "
      "(SELECT FROM pg_stat_activity a WHERE a.pid = r.pid AND a.datid IS NOT NULL) ORDER BY 1, 2");
  if (!standbys) return fail(standbys.error());
  const StandbyFinder finder(options.conninfo, plan, primary.cluster());
  for (const SqlRow& row : *standbys) {
    if (!row.at(3)) return init_failed("this user may not see the standbys; use a superuser");
    plan.nodes.push_back(finder.find(row));
  }
  return plan;
}

// The group may read the files only in the package's directory, where it is pgweir's.
Status write_new(const std::string& path, const std::string& text, bool packaged) {
  const UniqueFd file(
      ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, packaged ? 0640 : 0600));
  if (file.valid() && ::write(file.get(), text.data(), text.size()) == std::ssize(text)) return {};
  const std::string cause = std::strerror(errno);
  if (file.valid()) ::unlink(path.c_str());
  return init_failed(
      fmt::format("cannot create \"{}\": {}; choose another place with -f", path, cause));
}

std::string new_password() {
  return fmt::format("p{:016x}{:016x}", secure_random_u64(), secure_random_u64());
}

std::string verifier_of(const SetupConnection& server, const std::string& password) {
  const std::unique_ptr<char, void (*)(void*)> text(
      PQencryptPasswordConn(server.get(), password.c_str(), "", "scram-sha-256"), PQfreemem);
  WEIR_CHECK(text != nullptr);
  return text.get();
}

void print_nodes(const InitPlan& plan) {
  const InitNode& primary = plan.nodes.front();
  for (const InitNode& node : plan.nodes)
    fmt::print(stderr, "{} {} port {}{}\n", &node == &primary ? "primary" : "standby", node.host,
               node.port, node.verified ? "" : ": not found there, correct it in the file");
  if (uses_unix_socket(primary) && !std::ranges::all_of(plan.nodes, uses_unix_socket))
    fmt::print(stderr, "Standbys on other hosts cannot follow a Unix socket. For failover, set "
                       "backend_hostname0 to the primary's network address.\n");
}

void print_existing_roles(const InitPlan& plan, const std::string& passwords) {
  const ExistingObjects& existing = plan.existing;
  if (existing.monitor_role && existing.lookup_role) {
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
  if (plan.auto_promote)
    fmt::print(stderr, "Without use_watchdog, set auto_promote = off in all proxies but one.\n");
}

} // namespace

Status run_init(const Options& options) {
  const SetupConnection primary(options.conninfo);
  Result<InitPlan> plan = discover(primary, options);
  if (!plan) return fail(plan.error());
  const auto file = std::filesystem::absolute(options.config_file);
  plan->packaged = file.parent_path() == "/etc/pgweir";
  const std::string monitor = new_password();
  const std::string lookup = new_password();
  const std::string passwords = file.parent_path() / "pool_passwd";
  std::string new_roles;
  if (!plan->existing.monitor_role) new_roles += fmt::format("pgweir:{}\n", monitor);
  if (!plan->existing.lookup_role) new_roles += fmt::format("pgweir_auth:{}\n", lookup);
  WEIR_TRY(write_new(file, init_config(*plan), plan->packaged));
  const Status written =
      new_roles.empty() ? Status() : write_new(passwords, new_roles, plan->packaged);
  if (!written) ::unlink(file.c_str());
  WEIR_TRY(written);
  print_nodes(*plan);
  fmt::print(stderr, "Wrote {}{}.\n", file.string(), new_roles.empty() ? "" : " and " + passwords);
  if (plan->existing.monitor_role || plan->existing.lookup_role)
    print_existing_roles(*plan, passwords);
  fmt::print(stderr, "Run the SQL on the primary, then: pgweir doctor -f {}\n", file.string());
  fmt::print("{}", init_sql(*plan, verifier_of(primary, monitor), verifier_of(primary, lookup)));
  return {};
}

} // namespace weir::parent
