#include "tools/rejoin/local_server.h"

#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <sstream>

#include "common/base/text_lines.h"
#include "common/command/placeholders.h"
#include "tools/rejoin/report.h"

namespace weir::rejoin {
namespace {

std::string environment_value(const char* name, const char* fallback = "") {
  const char* value = std::getenv(name);
  return value != nullptr ? value : fallback;
}

fs::path resolved(const fs::path& path) {
  std::error_code error;
  const fs::path whole = fs::weakly_canonical(fs::absolute(path), error);
  if (error) return path;
  return whole.has_filename() ? whole : whole.parent_path();
}

std::vector<DebianCluster> debian_clusters() {
  const Finished listing = run_program({.argv = {"pg_lsclusters", "--no-header"}});
  std::vector<DebianCluster> clusters;
  for (const std::string_view line : text_lines(listing.output)) {
    std::istringstream fields{std::string(line)};
    DebianCluster cluster;
    std::string skipped;
    std::string directory;
    fields >> cluster.version >> cluster.name >> skipped >> skipped >> skipped >> directory >>
        cluster.log;
    if (number_in(cluster.version) == 0 || !directory.starts_with('/')) continue;
    cluster.directory = resolved(directory);
    clusters.push_back(std::move(cluster));
  }
  return clusters;
}

// The owner of the directory. If it is missing or root's, that of its parent, or else "postgres".
std::optional<uid_t> server_user(const fs::path& directory) {
  for (const fs::path& path : {directory, directory.parent_path()}) {
    struct stat status {};
    if (::stat(path.c_str(), &status) == 0 && status.st_uid != 0) return status.st_uid;
  }
  const passwd* user = ::getpwnam("postgres");
  return user != nullptr ? std::optional(user->pw_uid) : std::nullopt;
}

std::string unit_property(const std::string& unit, const char* property) {
  return run_program({.argv = {"systemctl", "show", "--value", "-p", property, "--", unit}})
      .last_line();
}

fs::path process_file(pid_t pid, const char* name) {
  return fmt::format("/proc/{}/{}", pid, name);
}

} // namespace

Result<LocalServer> LocalServer::open(const Options& options) {
  LocalServer server;
  WEIR_TRY(server.locate(options));
  const fs::path& directory = server.directory_;
  if (::geteuid() == 0) {
    const auto user = server_user(directory);
    if (!user) {
      return refusal(
          fmt::format("could not tell which user runs a server in {}", directory.string()),
          "Create the directory, and give it to that user.");
    }
    WEIR_TRY(act_as(*user));
  } else if (struct stat status{};
             ::stat(directory.c_str(), &status) == 0 && status.st_uid != ::geteuid()) {
    return refusal(fmt::format("{} belongs to another user", directory.string()),
                   "Run pgweir rejoin as root, or as that user.");
  }
  server.bindir_ = options.bindir;
  server.read_start_options(options);
  return server;
}

Status LocalServer::locate(const Options& options) {
  const bool by_name = !options.cluster.empty();
  const std::string given =
      options.directory.empty() ? environment_value("PGDATA") : options.directory;
  if (!by_name && !given.empty()) directory_ = resolved(given);
  std::vector<DebianCluster> clusters = debian_clusters();
  std::erase_if(clusters, [&](const DebianCluster& cluster) {
    if (!by_name) return !directory_.empty() && cluster.directory != directory_;
    return options.cluster != cluster.version + "/" + cluster.name &&
           options.cluster != cluster.version + "-" + cluster.name;
  });
  if (clusters.size() == 1) {
    debian_ = clusters[0];
    directory_ = debian_.directory;
  }
  if (!directory_.empty()) return {};
  const char* problem = clusters.empty() ? "found no Debian cluster" : "found several clusters";
  return refusal(by_name ? "there is no Debian cluster of that name" : problem,
                 "Give VERSION/NAME as pg_lsclusters lists it, or -D with the data directory.");
}

// Outside Debian, postmaster.opts is the only record of how the server is started.
void LocalServer::read_start_options(const Options& options) {
  auto words = parse_postmaster_options(read_text(directory_ / "postmaster.opts"));
  last_program_ = words.front();
  words = without_recovery_targets(words);
  fs::path config_file = options.config_file;
  if (config_file.empty() && !debian_.name.empty()) {
    config_file = fs::path(environment_value("PG_CLUSTER_CONF_ROOT", "/etc/postgresql")) /
                  debian_.version / debian_.name / "postgresql.conf";
  }
  for (std::size_t i = 1; debian_.name.empty() && i < words.size(); ++i) {
    if (!words[i].starts_with("-D")) {
      start_options_.push_back(words[i]);
      continue;
    }
    const fs::path folder =
        words[i] == "-D" && i + 1 < words.size() ? words[++i] : words[i].substr(2);
    std::error_code error;
    const bool holds_only_configuration = folder.is_absolute() &&
                                          fs::exists(folder / "postgresql.conf", error) &&
                                          !fs::exists(folder / "PG_VERSION", error);
    if (holds_only_configuration && config_file.empty()) config_file = folder / "postgresql.conf";
  }
  if (config_file.empty()) return;
  const std::string option = "config_file=" + config_file.string();
  if (std::ranges::count(start_options_, option) == 0)
    start_options_.insert(start_options_.end(), {"-c", option});
}

int LocalServer::version() const {
  return static_cast<int>(number_in(read_text(directory_ / "PG_VERSION")));
}

Status LocalServer::find_programs(int version) {
  if (!debian_.name.empty() && debian_.version != std::to_string(version)) {
    return refusal(fmt::format("cluster {}/{} cannot hold data of PostgreSQL {}", debian_.version,
                               debian_.name, version));
  }
  std::vector<fs::path> folders{bindir_};
  if (bindir_.empty()) {
    folders = {fs::path(last_program_).parent_path(),
               fmt::format("/usr/lib/postgresql/{}/bin", version),
               fmt::format("/usr/pgsql-{}/bin", version)};
    std::istringstream path(environment_value("PATH") + ":/usr/local/pgsql/bin");
    for (std::string folder; std::getline(path, folder, ':');) folders.emplace_back(folder);
  }
  for (const fs::path& folder : folders) {
    if (!folder.is_absolute() || ::eaccess((folder / "pg_ctl").c_str(), X_OK) != 0) continue;
    const std::string text = run_program({.argv = {folder / "pg_ctl", "--version"}}).output;
    const std::size_t at = text.find(") ");
    if (at == std::string::npos || std::cmp_not_equal(number_in(text.substr(at + 2)), version))
      continue;
    bindir_ = folder;
    return {};
  }
  return refusal(fmt::format("could not find the programs of PostgreSQL {}", version),
                 "Name their directory with --bindir.");
}

std::string LocalServer::setting(const std::string& name) const {
  Program query{.argv = {program("postgres"), "-C", name, "-D", directory_}};
  query.argv.insert(query.argv.end(), start_options_.begin(), start_options_.end());
  const Finished finished = run_program(query);
  return finished.ok ? finished.last_line() : "";
}

Settings LocalServer::control_data() const {
  const Finished shown = run_program({.argv = {program("pg_controldata"), "-D", directory_}});
  return parse_control_data(shown.output);
}

// After a reboot, the process ID in postmaster.pid may be that of another program.
pid_t LocalServer::pid() const {
  const auto pid = static_cast<pid_t>(number_in(pid_file_line(1)));
  if (pid <= 0 || ::kill(pid, 0) != 0) return 0;
  std::error_code error;
  const fs::path folder = fs::read_symlink(process_file(pid, "cwd"), error);
  if (!error) return folder == directory_ ? pid : 0;
  const std::string command = read_text(process_file(pid, "cmdline"));
  const bool is_postgres = command.find("postgres") != std::string::npos ||
                           command.find("postmaster") != std::string::npos;
  return is_postgres && pid != ::getpid() ? pid : 0;
}

std::string LocalServer::pid_file_line(std::size_t number) const {
  const std::string text = read_text(directory_ / "postmaster.pid");
  const auto lines = text_lines(text);
  return number <= lines.size() ? std::string(without_trailing_blanks(lines[number - 1])) : "";
}

bool LocalServer::has_started() const {
  const std::string status = pid_file_line(8);
  return status == "ready" || status == "standby";
}

std::map<pid_t, std::string> LocalServer::processes() const {
  std::map<pid_t, std::string> titles;
  const pid_t postmaster = pid();
  if (postmaster == 0) return titles;
  const std::string parent = fmt::format("\nPPid:\t{}\n", postmaster);
  for (const fs::path& process : entries_of("/proc")) {
    const auto id = static_cast<pid_t>(number_in(process.filename().string()));
    if (id > 0 && read_text(process / "status").find(parent) != std::string::npos)
      titles[id] = read_text(process / "cmdline");
  }
  return titles;
}

std::string LocalServer::detect_unit() const {
  if (!fs::exists("/run/systemd/system")) return {};
  if (const pid_t postmaster = pid(); postmaster != 0) {
    const std::string groups = read_text(process_file(postmaster, "cgroup"));
    for (const std::string_view line : text_lines(groups)) {
      std::string unit(line.substr(line.rfind('/') + 1));
      if (unit.ends_with(".service") &&
          unit_property(unit, "MainPID") == std::to_string(postmaster))
        return unit;
    }
  }
  if (!debian_.name.empty() && environment_value("PG_CLUSTER_CONF_ROOT").empty())
    return fmt::format("postgresql@{}-{}.service", debian_.version, debian_.name);
  const Finished files =
      run_program({.argv = {"systemctl", "list-unit-files", "--no-legend", "*postgres*.service"}});
  for (const std::string_view line : text_lines(files.output)) {
    std::string unit(line.substr(0, line.find(' ')));
    std::istringstream words(unit_property(unit, "Environment") + " " +
                             unit_property(unit, "ExecStart"));
    for (std::string word; words >> word;) {
      const std::string path = word.substr(word.find('=') + 1);
      if (path.starts_with('/') && resolved(path) == directory_) return unit;
    }
  }
  return {};
}

Status LocalServer::find_unit(const Options& options) {
  if (options.unit == "none") return {};
  unit_ = options.unit.empty() ? detect_unit() : options.unit;
  const auto sudo_allows = [this](const char* verb) {
    return run_program({.argv = {"sudo", "-n", "-l", "systemctl", verb, unit_}}).ok;
  };
  if (unit_.empty() || ::getuid() == 0 || (sudo_allows("stop") && sudo_allows("start"))) return {};
  if (!options.unit_optional) {
    return refusal(fmt::format("this user may not stop and start {}", unit_),
                   "Run pgweir rejoin as root, or pass --unit none to work without the unit.");
  }
  say("warning: this user may not control {0}, so the server will run outside it. To hand it back, "
      "stop it with pg_ctl and run: systemctl start {0}",
      unit_);
  unit_.clear();
  return {};
}

Finished LocalServer::systemctl(const char* verb) const {
  Program command{.argv = {"systemctl", verb, unit_}, .on_line = show_output(), .as_root = true};
  if (::getuid() != 0) command.argv.insert(command.argv.begin(), {"sudo", "-n"});
  return run_program(command);
}

Status LocalServer::stop() const {
  const pid_t postmaster = pid();
  if (postmaster == 0) return {};
  say("stopping the server");
  // The shutdown checkpoint would remove the WAL that pg_rewind reads.
  const fs::path auto_conf = directory_ / "postgresql.auto.conf";
  const std::string settings = read_text(auto_conf);
  write_text(auto_conf, settings + "\n" + setting_line("wal_keep_size", kKeepAllWal));
  ::kill(postmaster, SIGHUP);
  // A busy postmaster may see the stop request first, and then does not pass the reload on.
  for (const auto& [child, title] : processes()) {
    if (title.find(": checkpointer") != std::string::npos) ::kill(child, SIGHUP);
  }
  if (!unit_.empty()) systemctl("stop");
  for (const char* mode : {"fast", "immediate"}) {
    if (pid() != 0)
      run_program({.argv = {program("pg_ctl"), "stop", "-D", directory_, "-m", mode, "-t", "30"}});
  }
  write_text(auto_conf, settings);
  if (pid() != 0) return failure("could not stop the server", "See " + log_location());
  return {};
}

// A server with much WAL to replay takes long to accept connections, so it is enough that it runs.
Status LocalServer::start() const {
  if (pid() != 0) return {};
  say("starting the server {}", start_method());
  Program command{.argv = {}, .on_line = show_output(), .starts_daemon = true};
  if (!unit_.empty()) {
    systemctl("start");
  } else if (!debian_.name.empty()) {
    command.argv = {"pg_ctlcluster", "--skip-systemctl-redirect", debian_.version, debian_.name,
                    "start"};
  } else {
    std::string words;
    for (const std::string& word : start_options_) words += " " + command::quoted(word);
    // The variable would override the passfile in primary_conninfo.
    command.argv = {"env", "-u",       "PGPASSWORD", program("pg_ctl"), "start", "-s", "-t", "30",
                    "-D",  directory_, "-l",         log_location(),    "-o",    words};
  }
  if (!command.argv.empty()) run_program(command);
  // A unit of type simple is active before the server has written postmaster.pid.
  for (int tenths = 0; !unit_.empty() && pid() == 0 && tenths < 50; ++tenths) ::usleep(100'000);
  if (pid() == 0) return failure("the server did not start", "See " + log_location());
  return {};
}

std::string LocalServer::start_method() const {
  if (!unit_.empty()) return "through " + unit_;
  return debian_.name.empty() ? "with pg_ctl" : "with pg_ctlcluster";
}

std::string LocalServer::log_location() const {
  if (debian_.log.starts_with('/')) return debian_.log;
  return unit_.empty() ? (directory_ / "start.log").string() : "journalctl -u " + unit_;
}

} // namespace weir::rejoin
