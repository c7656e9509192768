#include "cli/pgbouncer_options.h"

#include <event2/event.h>
#include <fmt/format.h>
#include <grp.h>
#include <openssl/crypto.h>
#include <pwd.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>

#include "common/admin/show_version.h"
#include "common/base/version.h"
#include "common/config/loader.h"
#include "common/config/syntax/ini_lexer.h"
#include "parent/start_failure.h"
#include "tools/command_line.h"

namespace weir::cli {
namespace {

using parent::cannot_start;

bool is_ini_file(const std::string& argument) {
  std::error_code ignored;
  return argument.ends_with(".ini") ||
         (std::filesystem::is_regular_file(argument, ignored) &&
          config::has_pgbouncer_section(config::read_file(argument).value_or("")));
}

} // namespace

bool is_pgbouncer_command(std::string_view program, const std::vector<std::string>& arguments) {
  // These name the file with an option of pgweir's, whatever its dialect.
  for (const std::string_view option : {"-f", "--config-file", "--check-config", "--show-config"}) {
    if (std::ranges::any_of(arguments,
                            [option](const auto& one) { return one.starts_with(option); }))
      return false;
  }
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    if (arguments[i].starts_with("--dialect=")) return arguments[i] == "--dialect=pgbouncer";
    if (arguments[i] == "--dialect" && i + 1 < arguments.size())
      return arguments[i + 1] == "pgbouncer";
  }
  if (arguments == std::vector<std::string>{"-V"}) return true;
  const std::filesystem::path name = std::filesystem::path(program).filename();
  return name == "pgbouncer" || (name != "pgpool" && std::ranges::any_of(arguments, is_ini_file));
}

ParsedOptions parse_pgbouncer_options(const std::vector<std::string>& arguments) {
  ParsedOptions parsed;
  Options& options = parsed.options;
  options.as_pgbouncer = true;
  options.dialect = config::Dialect::PgBouncer;
  bool daemon = false;
  bool version = false;
  CLI::App app("pgweir with PgBouncer's command line and configuration file", "pgbouncer");
  app.set_help_flag("-h,--help", "print this help");
  app.add_flag("-d,--daemon", daemon, "run in the background; needs pidfile");
  app.add_flag("-q,--quiet", options.quiet, "log nothing to standard error");
  app.add_flag("-R,--reboot", options.reboot,
               "replace the running instance, which keeps its clients until they leave");
  app.add_option("-u,--user", options.user, "switch to this operating system user")
      ->type_name("NAME");
  app.add_flag("-v,--verbose", options.verbose, "log debugging messages");
  app.add_flag("-V,--version", version, "print the version");
  app.add_option("--dialect")->group("");
  app.add_option("file", options.config_file, "configuration file")->type_name("");
  if (!tools::read_arguments(app, arguments, parsed.text, parsed.error)) {
    if (parsed.error.empty()) options.action = Options::Action::Help;
    return parsed;
  }
  options.foreground = !daemon;
  if (version) {
    options.action = Options::Action::Version;
    parsed.text = fmt::format("{}\nlibevent {}\nadns: c-ares\ntls: {}\nsystemd: yes\npgweir {}\n",
                              admin::kPgBouncerRelease, event_get_version(),
                              OpenSSL_version(OPENSSL_VERSION), release_version());
  } else if (options.config_file.empty()) {
    parsed.error = "no configuration file specified";
  }
  return parsed;
}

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
