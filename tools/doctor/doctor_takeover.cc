#include "tools/doctor/doctor_takeover.h"
#include "tools/doctor/doctor_advice.h"

#include <fmt/ranges.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>

#include "cluster/status_file.h"
#include "common/base/number.h"
#include "common/base/text.h"
#include "common/base/text_lines.h"
#include "common/base/user_name.h"
#include "common/config/foreign_files.h"
#include "common/pgclient/libpq.h"
#include "parent/pgpool_paths.h"
#include "parent/pid_file.h"
#include "tools/rejoin/machine.h"

namespace weir::tools {
namespace {

namespace fs = std::filesystem;

std::vector<std::string> arguments_of(const fs::path& process) {
  const std::string line = read_text(process / "cmdline");
  std::vector<std::string> arguments;
  for (const std::string_view word : split_fields(line, '\0')) {
    if (!word.empty()) arguments.emplace_back(word);
  }
  return arguments;
}

pid_t pid_in_file(const config::Config& config) {
  if (config.pid_file_name.empty()) return 0;
  return parent::running_pid(config.resolve_path(config.pid_file_name), false);
}

// Empty if there is none. Under systemd PgBouncer needs no pid file, and a build of Pgpool-II may
// have another default for it.
fs::path process_of(const config::Config& config) {
  const fs::path all = "/proc";
  if (const pid_t pid = pid_in_file(config); pid != 0) return all / std::to_string(pid);
  std::error_code unreadable;
  for (const fs::directory_entry& entry : fs::directory_iterator(all, unreadable)) {
    const std::string name = read_text(entry.path() / "comm");
    if ((name == "pgbouncer\n" || name == "pgpool\n") &&
        std::ranges::count(arguments_of(entry.path()), config.file) > 0)
      return entry.path();
  }
  return {};
}

// It may run under the other program's name. Only its own user and root can read the link.
bool is_pgweir(const fs::path& process) {
  std::error_code denied;
  const fs::path program = fs::read_symlink(process / "exe", denied);
  const std::string name = denied ? read_text(process / "cmdline") : program.filename().string();
  return name.find("pgweir") != std::string::npos;
}

// The directory belongs to root if the process has switched its user.
uid_t user_of(const fs::path& process) {
  const std::string status = read_text(process / "status");
  for (const std::string_view line : text_lines(status)) {
    const std::vector<std::string_view> fields = split_fields(line, '\t');
    if (fields.size() > 2 && fields[0] == "Uid:") return parse_number<uid_t>(fields[2]).value_or(0);
  }
  return ::geteuid();
}

std::string unit_of(const fs::path& process) {
  const std::string groups = read_text(process / "cgroup");
  for (const std::string_view line : text_lines(groups)) {
    if (line.ends_with(".service")) return fs::path(line).stem();
  }
  return {};
}

fs::path own_status_file(const config::Config& config) {
  return fs::path(config.resolve_path(config.work_dir)) / "pgpool_status";
}

fs::path pgpool_status_file(const config::Config& config) {
  if (config.sources.contains("work_dir")) return own_status_file(config);
  const bool is_debian =
      fs::path(config.file).parent_path() == fs::path(cli::kDebianPgpoolFile).parent_path();
  return fs::path(is_debian ? cli::kDebianPgpoolState : "/tmp") / "pgpool_status";
}

void check_separate_status(const config::Config& config, const fs::path& theirs,
                           DoctorReport& report) {
  const fs::path own = own_status_file(config);
  std::error_code unreadable;
  const bool gets_copy =
      theirs.parent_path() == "/tmp" && !fs::exists(own.parent_path(), unreadable);
  const std::string quoted_own = shell_word(own.string());
  if (!gets_copy && read_text(own) != read_text(theirs))
    report.problem(
        fmt::format("pgweir would use {} instead of Pgpool-II's status file", own.string()),
        fmt::format("install -D -m 644 {} {}", theirs.string(), quoted_own));
  DoctorReport::warn(
      fmt::format("logdir is not set, so Pgpool-II will not see what pgweir stores in {}",
                  own.string()),
      fmt::format("if you go back to Pgpool-II, first run: cp {} {}", quoted_own, theirs.string()));
}

// Nothing if Pgpool-II admits that user on none of its local addresses.
std::optional<std::vector<int>> ask_for_down_nodes(const config::Config& config,
                                                   security::ServiceLogin login) {
  std::vector<std::string> addresses = config.unix_socket_directories;
  addresses.emplace_back("127.0.0.1");
  login.port = static_cast<int>(config.port);
  login.tls = nullptr;
  for (const std::string& address : addresses) {
    login.address = address;
    const BlockingConnection pgpool(login, security::service_conninfo(login));
    if (!pgpool.is_connected()) continue;
    const auto rows = result_rows(pgpool.execute("SHOW POOL_NODES").get());
    if (!rows) continue;
    std::vector<int> down;
    for (const SqlRow& row : *rows) {
      if (cell_text(row, 3) == "down") down.push_back(cell_number<int>(row));
    }
    return down;
  }
  return std::nullopt;
}

// A member that has learned of a failover from the leader writes its file only when it stops.
std::vector<int> down_nodes(const config::Config& config, const security::ServiceLogin& login) {
  if (config.use_watchdog) {
    if (auto current = ask_for_down_nodes(config, login)) return *std::move(current);
    DoctorReport::warn(
        fmt::format("{} cannot log in to Pgpool-II, and a member's status file can be outdated "
                    "until it stops",
                    login.user),
        "ignore the advice below for each node that pcp_node_info shows as down");
  }
  return cluster::detached_in(read_text(pgpool_status_file(config)), config.backends);
}

void check_status_file(const config::Config& config, const Predecessor& running,
                       const std::vector<int>& down, DoctorReport& report) {
  const fs::path file = pgpool_status_file(config);
  if (::access(file.c_str(), R_OK) != 0)
    return report.problem(
        fmt::format("could not read Pgpool-II's status file {}: {}", file.string(),
                    std::strerror(errno)),
        "set logdir to the directory that has it. Without it, pgweir uses the nodes that are down");
  DoctorReport::ok("status file " + file.string());
  if (file != own_status_file(config)) check_separate_status(config, file, report);
  const bool discards = std::ranges::any_of(running.arguments, [](const std::string& one) {
    const bool has_flags = one.starts_with('-') && one.find_first_not_of("-ndxCD") == one.npos;
    return one == "--discard-status" || (has_flags && one.find('D') != one.npos);
  });
  if (!discards) return;
  const char* text = "the option -D discards the status file at each start";
  const char* fix = "remove it from the unit, so that a replaced primary stays detached";
  down.empty() ? DoctorReport::warn(text, fix) : report.problem(text, fix);
}

} // namespace

std::optional<Predecessor> find_predecessor(const config::Config& config) {
  if (!config::is_foreign_file(config)) return std::nullopt;
  const fs::path process = process_of(config);
  if (process.empty() || is_pgweir(process)) return std::nullopt;
  return Predecessor{config::is_pgpool_file(config) ? "Pgpool-II" : "PgBouncer", user_of(process),
                     arguments_of(process), unit_of(process)};
}

std::vector<int> check_takeover(const config::Config& config, const Predecessor& running,
                                const security::ServiceLogin& check_user, DoctorReport& report) {
  const std::string user = user_name(running.user);
  const std::string subject =
      fmt::format("{} runs as {}: {}", running.name, user, fmt::join(running.arguments, " "));
  if (running.user == ::geteuid()) {
    DoctorReport::ok(subject);
  } else {
    report.problem(
        fmt::format("{}. These checks as {} do not apply to it", subject, user_name(::geteuid())),
        fmt::format("sudo -u {} pgweir -f {} doctor", shell_word(user), shell_word(config.file)));
  }
  if (!config::is_pgpool_file(config)) return {};
  if (pid_in_file(config) == 0)
    report.problem(
        "this build of Pgpool-II has other default paths than pgweir assumes",
        "set them in the file. Debian's are pid_file_name = '/var/run/postgresql/pgpool.pid', "
        "socket_dir and pcp_socket_dir = '/var/run/postgresql', and logdir = '/var/log/postgresql'");
  std::vector<int> down = down_nodes(config, check_user);
  check_status_file(config, running, down, report);
  const fs::path etcd = fs::path(config.resolve_path(config.work_dir)) / config.wd_etcd_directory;
  if (config.use_watchdog && config.wd_etcd == "managed" && ::access(etcd.c_str(), F_OK) == 0)
    report.problem(fmt::format("{} is left from an earlier takeover, and its status of the nodes "
                               "is outdated",
                               etcd.string()),
                   "remove it on every member");
  return down;
}

} // namespace weir::tools
