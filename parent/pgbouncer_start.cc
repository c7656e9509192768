#include "parent/pgbouncer_start.h"

#include <fmt/format.h>
#include <grp.h>
#include <pwd.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstring>
#include <thread>

#include "common/base/sqlstate.h"
#include "common/process/socket_options.h"
#include "parent/listen_sockets.h"
#include "parent/pid_file.h"

namespace weir::parent {
namespace {

tl::unexpected<Error> cannot_start(std::string message, std::string hint = {}) {
  return fail(make_fatal(sqlstate::kInternalError, std::move(message), {}, std::move(hint)));
}

// The process that listens in `directory`, if it belongs to this user. Otherwise 0.
pid_t listening_process(const std::string& directory, std::int64_t port) {
  sockaddr_un address{};
  const socklen_t size = process::unix_address(directory, port, address);
  const UniqueFd fd(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  ucred peer{};
  socklen_t peer_size = sizeof peer;
  const bool found = ::connect(fd.get(), reinterpret_cast<sockaddr*>(&address), size) == 0 &&
                     ::getsockopt(fd.get(), SOL_SOCKET, SO_PEERCRED, &peer, &peer_size) == 0;
  return found && peer.uid == ::geteuid() && is_pooler(peer.pid) ? peer.pid : 0;
}

void await_port(config::Config config) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(5);
  config.unix_socket_directories.clear();
  config.dialect = config::Dialect::Native; // every address must be free
  while (!ListenSockets().open(config)) {
    if (std::chrono::steady_clock::now() > deadline) return; // the start reports the address
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
}

Status replace_running(const config::Config& config) {
  const std::string pid_file = config.resolve_path(config.pid_file_name);
  pid_t old = running_pid(pid_file, false);
  for (const std::string& directory : config.unix_socket_directories) {
    if (old == 0) old = listening_process(directory, config.port);
  }
  if (old == 0) return {};
  if (config.http_port != 0 || !config.pcp_listen_addresses.empty() ||
      !config.pcp_socket_dir.empty() || config.use_watchdog)
    return cannot_start("-R does not work with http_port, PCP or use_watchdog");
  if (::kill(old, SIGTERM) != 0)
    return cannot_start(fmt::format("cannot signal process {}: {}", old, std::strerror(errno)));
  ::unlink(pid_file.c_str());
  for (const std::string& directory : config.unix_socket_directories)
    ::unlink(fmt::format("{}/.s.PGSQL.{}", directory, config.port).c_str());
  await_port(config);
  return {};
}

} // namespace

Status switch_user(const config::Config& config) {
  if (config.user.empty()) return {};
  const passwd* user = ::getpwnam(config.user.c_str());
  if (user == nullptr)
    return cannot_start(fmt::format("could not find user '{}' to switch to", config.user));
  if (user->pw_uid == ::geteuid()) return {};
  if (::initgroups(user->pw_name, user->pw_gid) != 0 || ::setgid(user->pw_gid) != 0 ||
      ::setuid(user->pw_uid) != 0)
    return cannot_start(fmt::format("failed to assume identity of user '{}': {}", config.user,
                                    std::strerror(errno)));
  // The kernel has made /proc/self unreadable, and libpq gets its TLS files through that.
  ::prctl(PR_SET_DUMPABLE, 1);
  return {};
}

Status prepare_as_pgbouncer(const config::Config& config, const Options& options) {
  if (::geteuid() == 0)
    return cannot_start("PgBouncer should not run as root", "Use -u, or set user.");
  if (!options.foreground && config.pid_file_name.empty())
    return cannot_start("daemon needs pidfile configured");
  return options.reboot ? replace_running(config) : Status();
}

} // namespace weir::parent
