#include "parent/state_directory.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>

#include "cluster/status_file.h"
#include "common/base/unique_fd.h"
#include "parent/pgpool_paths.h"
#include "parent/start_failure.h"

namespace weir::cli {
namespace {

namespace fs = std::filesystem;

// Anybody can create files in the old default, /tmp.
bool is_ours(const fs::path& path, mode_t type) {
  struct stat found {};
  return ::lstat(path.c_str(), &found) == 0 && (found.st_mode & S_IFMT) == type &&
         found.st_uid == ::geteuid();
}

bool can_create(fs::path path) {
  std::error_code error;
  while (!fs::exists(path, error) && path.has_relative_path()) path = path.parent_path();
  return fs::is_directory(path, error) && ::access(path.c_str(), W_OK | X_OK) == 0;
}

bool is_own_member(const fs::path& folder, const config::Config& config, int member) {
  if (member < 0 || !is_ours(folder, S_IFDIR)) return false;
  const config::PgweirConfig& self = config.pgweirs.at(static_cast<std::size_t>(member));
  std::string url;
  std::getline(std::ifstream(folder / "url"), url);
  return url.ends_with(fmt::format("/{}:{}", self.hostname, self.wd_port)) ||
         url.ends_with(fmt::format("/[{}]:{}", self.hostname, self.wd_port));
}

void flush_file_system(const fs::path& path) {
  const UniqueFd fd(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  ::syncfs(fd.get());
}

// The directory appears only when it is complete. The old member is then removed, because etcd must
// never start from an outdated copy. The old status file stays, since instances may share it.
void copy_state(const fs::path& directory, const config::Config& config, int member) {
  const fs::path old = config.resolve_path(config.work_dir);
  const fs::path draft = directory.string() + ".new";
  fs::remove_all(draft);
  fs::create_directories(draft);
  fs::permissions(draft, fs::perms::owner_all);
  const fs::path status = old / "pgpool_status";
  const bool has_status =
      is_ours(status, S_IFREG) &&
      cluster::may_describe(cluster::StatusFile(status).read(), config.backends);
  if (has_status) fs::copy_file(status, draft / "pgpool_status");
  const fs::path etcd = config.wd_etcd_directory;
  const bool has_member = etcd.is_relative() && is_own_member(old / etcd, config, member);
  if (has_member) {
    fs::create_directories((draft / etcd).parent_path());
    fs::copy(old / etcd, draft / etcd, fs::copy_options::recursive);
  }
  if (has_status || has_member) flush_file_system(draft);
  fs::rename(draft, directory);
  if (!has_member) return;
  flush_file_system(directory);
  fs::remove_all(old / etcd);
}

// The first releases kept their state in the default of work_dir.
bool has_newer_state(const config::Config& config, const fs::path& than) {
  const fs::path old = config.resolve_path(config.work_dir);
  std::error_code missing; // its time is then the earliest
  const bool has_status = is_ours(old / "pgpool_status", S_IFREG) &&
                          fs::last_write_time(old / "pgpool_status", missing) >
                              fs::last_write_time(than / "pgpool_status", missing);
  return has_status || is_ours(old / config.wd_etcd_directory / "url", S_IFREG);
}

} // namespace

std::vector<fs::path> state_candidates(const std::map<std::string, std::string>& variables,
                                       const std::string& home, std::int64_t port) {
  const auto variable = [&](const std::string& name) {
    const auto found = variables.find(name);
    return found == variables.end() ? "" : found->second.substr(0, found->second.find(':'));
  };
  const std::string user_state = variable("XDG_STATE_HOME");
  std::vector<fs::path> candidates;
  for (const fs::path& base :
       {fs::path(variable("STATE_DIRECTORY")), fs::path("/var/lib/pgweir"),
        (user_state.empty() ? fs::path(home) / ".local/state" : fs::path(user_state)) / "pgweir"}) {
    if (base.is_absolute()) candidates.push_back(base / std::to_string(port));
  }
  return candidates;
}

std::optional<fs::path> choose_state_directory(const std::vector<fs::path>& candidates) {
  auto found = std::ranges::find_if(
      candidates, [](const fs::path& path) { return is_ours(path, S_IFDIR) && can_create(path); });
  if (found == candidates.end()) found = std::ranges::find_if(candidates, can_create);
  return found != candidates.end() ? std::optional(*found) : std::nullopt;
}

std::optional<fs::path> default_state_directory(const config::Config& config) {
  if (config.sources.contains("work_dir")) return std::nullopt;
  std::map<std::string, std::string> variables;
  for (const char* name : {"STATE_DIRECTORY", "XDG_STATE_HOME"}) {
    if (const char* value = std::getenv(name)) variables[name] = value;
  }
  // Not $HOME, which depends on how the user was switched.
  const passwd* user = ::getpwuid(::geteuid());
  auto own = choose_state_directory(
      state_candidates(variables, user != nullptr ? user->pw_dir : "", config.port));
  const bool is_in_use = own && is_ours(*own, S_IFDIR);
  const bool can_share =
      config.file == kDebianPgpoolFile && ::access(kDebianPgpoolState, W_OK) == 0;
  if (is_in_use || !can_share || has_newer_state(config, kDebianPgpoolState)) return own;
  return kDebianPgpoolState;
}

Status create_state_directory(const fs::path& directory, const config::Config& config, int member) {
  try {
    if (!fs::exists(directory)) copy_state(directory, config, member);
    return {};
  } catch (const fs::filesystem_error& error) {
    return parent::cannot_start(
        fmt::format("could not create the state directory \"{}\": {}; set work_dir",
                    directory.string(), error.code().message()));
  }
}

bool is_volatile(const fs::path& directory) {
  const std::string path = directory.lexically_normal().string() + "/";
  return path.starts_with("/tmp/") || path.starts_with("/run/") || path.starts_with("/var/run/") ||
         path.starts_with("/dev/shm/");
}

} // namespace weir::cli
