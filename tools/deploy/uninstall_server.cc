// "pgweir uninstall --server": undoes prepare. What a standby needs to replicate as the role of
// rejoin stays until that role is dropped.
#include <re2/re2.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>

#include "common/base/sql_literal.h"
#include "common/base/text_lines.h"
#include "tools/deploy/commands.h"
#include "tools/deploy/units.h"
#include "tools/init/init_rejoin.h"
#include "tools/rejoin/local_server.h"
#include "tools/rejoin/report.h"
#include "tools/setup_connection.h"

namespace weir::deploy {
namespace {

// Nothing if the server does not admit its own user on its Unix socket.
std::optional<bool> ask_locally(const rejoin::LocalServer& server, const std::string& condition) {
  constexpr std::size_t kPortLine = 4;
  constexpr std::size_t kSocketLine = 5;
  if (server.pid() == 0) return std::nullopt;
  const tools::SetupConnection local(
      "dbname=postgres",
      {{"host", server.pid_file_line(kSocketLine)}, {"port", server.pid_file_line(kPortLine)}});
  const auto answer = local.value("SELECT " + condition);
  return answer ? std::optional(*answer == "t") : std::nullopt;
}

Status check_unused(const rejoin::LocalServer& server, const std::string& address) {
  const auto names_client = [&address](const auto& process) {
    const std::string& title = process.second;
    return title.find("walsender ") == title.npos && title.find(' ' + address + '(') != title.npos;
  };
  const auto has_session = ask_locally(
      server, fmt::format("EXISTS (SELECT FROM pg_stat_activity WHERE {} AND client_addr = {})",
                          kIsLiveSession, sql_literal(address)));
  if (!has_session.value_or(std::ranges::any_of(server.processes(), names_client))) return {};
  return rejoin::refusal(
      fmt::format(
          "a client is connected from {}, whose rule would be removed, so nothing was changed",
          address),
      fmt::format(
          "Stop pgweir there, or end the sessions of a lost machine with pg_terminate_backend(). To keep the rule for an application, add a comment to the line with \"all all {}\" in pg_hba.conf.",
          address));
}

// prepare writes the rule for a proxy's clients directly before the rule for rejoin from there.
Result<std::string> without_prepared_rules(const rejoin::LocalServer& server, const fs::path& file,
                                           bool role_is_dropped) {
  static const RE2 for_rejoin(fmt::format(
      R"((host\w*) replication,.* {} ((\S+)/(?:32|128)) scram-sha-256)", tools::kRejoinRole));
  const std::string old_text = read_existing(file);
  const auto lines = text_lines(old_text);
  std::string text;
  bool has_changed = false;
  for (std::size_t i = 0; i < lines.size(); ++i) {
    std::string type;
    std::string network;
    std::string address;
    const bool is_for_proxy =
        i + 1 < lines.size() &&
        RE2::FullMatch(std::string(lines[i + 1]), for_rejoin, &type, &network, &address) &&
        lines[i] == fmt::format("{} all all {} scram-sha-256", type, network);
    if (is_for_proxy) WEIR_TRY(check_unused(server, address));
    if (is_for_proxy || (role_is_dropped && RE2::FullMatch(std::string(lines[i]), for_rejoin))) {
      rejoin::say("remove  from {}: {}", file.string(), lines[i]);
      has_changed = true;
    } else {
      text += fmt::format("{}\n", lines[i]);
    }
  }
  return has_changed ? text : old_text;
}

// The file with its copies NAME.old and NAME.old.N, as far as they exist.
void add_with_copies(std::vector<fs::path>& files, const fs::path& file) {
  std::error_code unreadable;
  for (const fs::directory_entry& one : fs::directory_iterator(file.parent_path(), unreadable)) {
    if (one.path() == file || one.path().string().starts_with(file.string() + ".old"))
      files.push_back(one.path());
  }
}

// A standby may have kept these when it changed to another role.
std::vector<fs::path> unused_login_files(const rejoin::LocalServer& server, bool is_only_server) {
  const std::string conninfo =
      fs::exists(server.directory() / "standby.signal") ? server.setting("primary_conninfo") : "";
  std::vector<fs::path> candidates{server.directory() / "pgweir_rejoin.pgpass"};
  for (const char* keyword : rejoin::kTlsFileKeywords) {
    if (is_only_server) candidates.emplace_back(tools::on_database_machine(keyword, "relative"));
  }
  std::vector<fs::path> files;
  for (const fs::path& file : candidates) {
    if (conninfo.find(file.filename()) == std::string::npos) add_with_copies(files, file);
  }
  return files;
}

void remove_files(const std::vector<fs::path>& files) {
  for (const fs::path& file : files) fs::remove(file);
}

// Like the drop-ins, they all read the default rejoin.conf.
Result<std::vector<std::string>> timers_to_disable(const Options& options) {
  if (options.server.servers_file != rejoin::kDefaultServersFile) return {};
  std::vector<std::string> timers = enabled_rejoin_timers();
  if (!timers.empty() && ::getuid() != 0) return rejoin::refusal("disabling the timer needs root");
  for (const std::string& timer : timers) rejoin::say("disable {}", timer);
  return timers;
}

Status disable_timers(const std::vector<std::string>& timers) {
  for (const std::string& timer : timers) WEIR_TRY(systemctl({"disable", "--now", "--", timer}));
  return {};
}

} // namespace

Status uninstall_from_server(const Options& options) {
  std::vector<fs::path> machine_files;
  // Every drop-in reads this file, and would keep its server from starting without it.
  if (options.server.servers_file == rejoin::kDefaultServersFile)
    machine_files = installed_drop_ins();
  const bool has_drop_in = !machine_files.empty();
  if (has_drop_in && ::getuid() != 0) return rejoin::refusal("removing the drop-in needs root");
  add_with_copies(machine_files, fs::absolute(options.server.servers_file));

  rejoin::Options which = options.server;
  which.cluster = options.target;
  Result<rejoin::LocalServer> server = rejoin::LocalServer::open(which);
  if (!server) return fail(server.error());
  WEIR_TRY(server->find_programs(server->version()));
  const fs::path hba_file = server->setting("hba_file");
  if (hba_file.empty()) return rejoin::failure("could not read the server's configuration");
  const bool role_is_dropped =
      ask_locally(*server, fmt::format("to_regrole('{}') IS NULL", tools::kRejoinRole))
          .value_or(false);
  const auto rules = without_prepared_rules(*server, hba_file, role_is_dropped);
  if (!rules) return fail(rules.error());
  const FileChange hba(hba_file, *rules, fs::perms::others_read);
  WEIR_TRY(hba.check_access());
  // The TLS files belong to the machine. A server must be named only if there are several.
  const bool is_only_server = which.cluster.empty() && which.directory.empty();
  const auto server_files =
      role_is_dropped ? unused_login_files(*server, is_only_server) : std::vector<fs::path>();
  const auto timers = timers_to_disable(options);
  if (!timers) return fail(timers.error());
  for (const fs::path& file : machine_files) rejoin::say("remove  {}", file.string());
  for (const fs::path& file : server_files) rejoin::say("remove  {}", file.string());
  if (!role_is_dropped)
    rejoin::say("The rules and login files of {} stay while that role may exist.",
                tools::kRejoinRole);

  if (options.apply) {
    WEIR_TRY(disable_timers(*timers));
    WEIR_TRY(as_real_user([&] { remove_files(machine_files); }));
    if (has_drop_in) WEIR_TRY(reload_units());
    remove_files(server_files);
    hba.apply();
    if (const pid_t postmaster = server->pid(); postmaster != 0) ::kill(postmaster, SIGHUP);
  }
  say_uninstall_result(options, timers->empty() && machine_files.empty() && server_files.empty() &&
                                    !hba.replaces());
  return {};
}

} // namespace weir::deploy
