#include <bsd/unistd.h>
#include <fmt/format.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <system_error>

#include "common/base/log.h"
#include "common/config/loader.h"
#include "common/config/parameter.h"
#include "parent/control.h"
#include "parent/daemonize.h"
#include "parent/options.h"
#include "parent/password_key.h"
#include "parent/pid_file.h"
#include "parent/server.h"
#include "watchdog/watchdog_main.h"
#include "watchdog/witness.h"

namespace {

using weir::parent::Options;

int show_config(const weir::config::Config& config) {
  for (const auto& parameter : weir::config::parameters()) {
    const auto source = config.sources.find(std::string(parameter.name));
    std::printf("%s = '%s'  # %s\n", std::string(parameter.name).c_str(),
                weir::config::show_parameter(config, parameter).c_str(),
                source == config.sources.end() ? "default" : source->second.c_str());
  }
  return 0;
}

void print_errors(const weir::config::LoadOutcome& outcome) {
  for (const auto& error : outcome.errors) {
    const std::string where =
        error.line > 0 ? fmt::format("{}:{}", error.file, error.line) : error.file;
    std::fprintf(stderr, "%s: %s\n", where.c_str(), error.message.c_str());
  }
}

bool is_witness(const weir::config::Config& config) {
  return config.use_watchdog && config.wd_role == "witness";
}

int check_config(weir::config::LoadOutcome outcome) {
  for (const std::string& notice : outcome.notices)
    std::fprintf(stderr, "%s: notice: %s\n", outcome.config->file.c_str(), notice.c_str());
  if (const auto error = weir::config::nothing_to_serve(*outcome.config);
      error && !is_witness(*outcome.config)) {
    outcome.errors.push_back(*error);
    print_errors(outcome);
    return 1;
  }
  return 0;
}

int run(std::shared_ptr<const weir::config::Config> config,
        const weir::config::LoadOutcome& outcome, const Options& options) {
  const auto key = weir::parent::read_password_key(options.key_file);
  if (!key) {
    std::fprintf(stderr, "pgweir: %s\n", key.error().one_line().c_str());
    return 1;
  }
  const int ready_pipe = options.foreground ? -1 : weir::parent::daemonize();
  weir::parent::Server server(std::move(config), ready_pipe, *key, options.discard_status);
  if (const weir::Status prepared = server.prepare(); !prepared) {
    std::fprintf(stderr, "pgweir: %s\n", prepared.error().one_line().c_str());
    return 1;
  }
  // From here on nobody may be left to read what a detached process writes: its log goes to syslog,
  // or use -n.
  if (!options.foreground) weir::parent::release_standard_error();
  for (const std::string& notice : outcome.notices) weir::log::info("{}", notice);
  return server.run();
}

// The third vote of a pair: no clients, no nodes, one process.
int run_witness(const weir::config::Config& config, const Options& options) {
  const auto self = weir::watchdog::read_own_id(config);
  const std::string file = config.resolve_path(config.pid_file_name);
  weir::Status possible = self ? weir::parent::pid_file_possible(file) : weir::fail(self.error());
  if (possible && weir::parent::running_pid(file, true) != 0)
    possible = weir::fail(weir::make_fatal(
        "XX000", fmt::format("pid file \"{}\" found, is another pgweir running?", file)));
  if (!possible) {
    std::fprintf(stderr, "pgweir: %s\n", possible.error().one_line().c_str());
    return 1;
  }
  const int ready_pipe = options.foreground ? -1 : weir::parent::daemonize();
  const int code = weir::watchdog::run_witness(config, *self, [&](weir::Status begun) {
    if (begun) begun = weir::parent::write_pid_file(file, ::getpid());
    if (!begun) std::fprintf(stderr, "pgweir: %s\n", begun.error().one_line().c_str());
    if (!options.foreground) weir::parent::release_standard_error();
    if (ready_pipe < 0) return;
    if (begun) [[maybe_unused]]
      const auto written = ::write(ready_pipe, "", 1);
    ::close(ready_pipe);
  });
  ::unlink(file.c_str());
  return code;
}

} // namespace

int main(int argc, char** argv, char** envp) {
  setproctitle_init(argc, argv, envp);
  const auto parsed = weir::parent::parse_options({argv + 1, argv + argc});
  if (!parsed.error.empty()) {
    std::fprintf(stderr, "pgweir: %s\nTry \"pgweir --help\".\n", parsed.error.c_str());
    return 1;
  }
  const Options& options = parsed.options;
  if (options.action == Options::Action::Help || options.action == Options::Action::Version) {
    std::fputs(parsed.text.c_str(), stdout);
    return 0;
  }
  // Whoever is detached leaves the folder that a relative name is meant in.
  std::error_code ignored;
  const auto whole = std::filesystem::absolute(options.config_file, ignored);
  const auto outcome =
      weir::config::load({ignored ? options.config_file : whole.string(),
                          weir::config::pgweir_environment(), weir::parent::overrides_of(options)});
  if (outcome.config == nullptr) {
    print_errors(outcome);
    return 1;
  }
  switch (options.action) {
  case Options::Action::CheckConfig: return check_config(outcome);
  case Options::Action::ShowConfig: return show_config(*outcome.config);
  case Options::Action::Stop:
  case Options::Action::Reload: return weir::parent::control(*outcome.config, options);
  default:
    return is_witness(*outcome.config) ? run_witness(*outcome.config, options)
                                       : run(outcome.config, outcome, options);
  }
}
