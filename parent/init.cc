#include "parent/init.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <filesystem>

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

// A primary does not know the ports of its standbys. One on another host is assumed to have the
// primary's port. One on the same host is assumed to have the next, as Debian assigns them; a
// program there could be anyone's, so it gets no password.
InitNode find_standby(const std::string& conninfo, const InitPlan& plan, const SqlRow& row,
                      const std::string& cluster) {
  const InitNode& primary = plan.nodes.front();
  const bool same_host = row.at(2) != "f";
  InitNode node{same_host ? primary.host : row.at(0).value_or(""), primary.port, ""};
  if (!same_host) node.application_name = row.at(1).value_or("");
  node.port += static_cast<int>(std::ranges::count(plan.nodes, node.host, &InitNode::host));
  std::map<std::string, std::string> place{{"host", node.host},
                                           {"port", std::to_string(node.port)}};
  if (same_host) place["password"] = "-";
  const SetupConnection standby(conninfo, place);
  node.verified = standby.ok() ? standby.is_standby() && standby.cluster() == cluster
                               : same_host && PQconnectionUsedPassword(standby.get()) != 0;
  return node;
}

Result<InitPlan> discover(const SetupConnection& primary, const Options& options) {
  if (!primary.ok()) return init_failed(primary.error());
  if (primary.is_standby()) return init_failed("that server is a standby; name the primary");
  InitPlan plan;
  plan.nodes.push_back({PQhost(primary.get()), std::stoi(PQport(primary.get())), "", true});
  plan.database = PQdb(primary.get());
  plan.server_version = PQserverVersion(primary.get());
  plan.children = static_cast<unsigned>(std::min(usable_cpus(), 8));
  plan.auto_promote = options.auto_promote;
  if (PQsslInUse(primary.get()) != 0) plan.sslmode = connection_option(primary, "sslmode");
  if (const std::string ca = connection_option(primary, "sslrootcert"); !ca.empty())
    plan.ca_file = std::filesystem::absolute(ca);
  const auto standbys = primary.rows(
      "SELECT host(client_addr), application_name, client_addr = inet_server_addr() "
      "OR client_addr << '127.0.0.0/8' OR client_addr = '::1', state "
      "FROM pg_stat_replication r WHERE state IS DISTINCT FROM 'backup' AND NOT EXISTS "
      "(SELECT FROM pg_stat_activity a WHERE a.pid = r.pid AND a.datid IS NOT NULL) ORDER BY 1, 2");
  if (!standbys) return init_failed(primary.error());
  for (const SqlRow& row : *standbys) {
    if (!row.at(3)) return init_failed("this user may not see the standbys; use a superuser");
    plan.nodes.push_back(find_standby(options.conninfo, plan, row, primary.cluster()));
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
  WEIR_TRY(write_new(file, init_config(*plan), plan->packaged));
  const Status written = write_new(
      passwords, fmt::format("pgweir:{}\npgweir_auth:{}\n", monitor, lookup), plan->packaged);
  if (!written) ::unlink(file.c_str());
  WEIR_TRY(written);
  for (const InitNode& node : plan->nodes)
    fmt::print(stderr, "{} {} port {}{}\n", &node == plan->nodes.data() ? "primary" : "standby",
               node.host, node.port,
               node.verified ? "" : ": not found there, correct it in the file");
  fmt::print(stderr, "Wrote {0} and {1}.\nRun the SQL on the primary, then: pgweir doctor -f {0}\n",
             file.string(), passwords);
  fmt::print("{}", init_sql(*plan, verifier_of(primary, monitor), verifier_of(primary, lookup)));
  return {};
}

} // namespace weir::parent
