#include "cli/pgbouncer_start.h"

#include <fmt/format.h>
#include <grp.h>
#include <pwd.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "parent/start_failure.h"

namespace weir::cli {

using parent::cannot_start;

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
  return {};
}

} // namespace weir::cli
