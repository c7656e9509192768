#include "cli/pgbouncer_options.h"

#include <event2/event.h>
#include <fmt/format.h>
#include <openssl/crypto.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <filesystem>

#include "common/admin/show_version.h"
#include "common/base/version.h"
#include "common/config/loader.h"
#include "common/config/syntax/ini_lexer.h"
#include "tools/command_line.h"

namespace weir::cli {
namespace {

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
  if (!read_arguments(app, arguments, parsed.text, parsed.error)) {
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

} // namespace weir::cli
