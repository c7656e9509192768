#include <bsd/unistd.h>
#include <fmt/format.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <system_error>

#include "cli/control.h"
#include "cli/daemonize.h"
#include "cli/options.h"
#include "cli/pgbouncer_options.h"
#include "cli/succession.h"
#include "common/base/cpu_count.h"
#include "common/base/findings.h"
#include "common/base/journal.h"
#include "common/base/log.h"
#include "common/base/log_file.h"
#include "common/config/differences.h"
#include "common/config/environment.h"
#include "common/config/loader.h"
#include "common/config/log_settings.h"
#include "common/config/reference/listing.h"
#include "common/config/topology.h"
#include "parent/failover_warnings.h"
#include "parent/passphrase.h"
#include "parent/password_key.h"
#include "parent/pgpool_paths.h"
#include "parent/pid_file.h"
#include "parent/reloader.h"
#include "parent/server.h"
#include "parent/start_failure.h"
#include "parent/state_directory.h"
#include "parent/systemd.h"
#include "tools/console_client/console.h"
#include "tools/console_client/instance.h"
#include "tools/console_client/options.h"
#include "tools/deploy/commands.h"
#include "tools/doctor/doctor.h"
#include "tools/doctor/doctor_report.h"
#include "tools/init/init.h"
#include "tools/rejoin/rejoin.h"
#include "upgrade/command.h"
#include "watchdog/settings.h"
#include "watchdog/witness.h"

namespace {

using weir::cli::Options;

weir::config::LoadRequest load_request(const Options& options) {
  weir::config::LoadRequest request{options.config_file, weir::config::pgweir_environment(),
                                    weir::cli::overrides_of(options), options.dialect};
  request.cpu_quota = weir::cpu_quota();
  // A daemon leaves the directory that a relative name refers to.
  std::error_code error;
  const auto whole = std::filesystem::absolute(request.path, error);
  if (!error && request.path != weir::config::kNoFile) request.path = whole.string();
  return request;
}

int show_config(const weir::config::Config& config) {
  std::fputs(weir::config::config_listing(config).c_str(), stdout);
  return 0;
}

void print_error(std::string_view text) {
  weir::log::write_stderr(weir::log::Level::Error, text);
}

int exit_status(const weir::Status& status) {
  if (!status) print_error("pgweir: " + status.error().one_line());
  return status ? 0 : 1;
}

weir::Result<weir::parent::Accepted> load_security(const weir::config::LoadOutcome& outcome,
                                                   weir::security::Inputs& inputs,
                                                   const Options& options) {
  const auto key = weir::cli::read_password_key(options.key_file);
  if (!key) return weir::fail(key.error());
  WEIR_TRY(weir::parent::await_passphrase(*outcome.config, inputs));
  return weir::parent::accept_config(outcome.config, inputs, *key, nullptr);
}

bool is_witness(const weir::config::Config& config) {
  return config.use_watchdog && config.wd_role == "witness";
}

std::shared_ptr<const weir::config::Config> with_local_paths(weir::config::Config config,
                                                             bool starts) {
  if (starts) weir::console_client::add_private_socket(config);
  weir::cli::use_debian_paths(
      config, [](const std::string& path) { return ::access(path.c_str(), W_OK) == 0; });
  return std::make_shared<const weir::config::Config>(std::move(config));
}

// Moves an unset work_dir to a persistent place. As an override it also survives reloads.
weir::Status use_state_directory(weir::config::LoadOutcome& outcome, bool create) {
  const weir::config::Config& config = *outcome.config;
  const auto directory = weir::cli::default_state_directory(config);
  if (!directory) return {};
  // If an instance runs, this start fails later and must not move its files.
  if (create && !config.backends.empty() &&
      weir::parent::running_pid(config.resolve_path(config.pid_file_name), true) == 0) {
    const int member = config.use_watchdog ? weir::config::read_own_id(config).value_or(-1) : -1;
    outcome.notices.push_back(
        fmt::format("work_dir is not set: using \"{}\"{}", directory->string(),
                    ::access(directory->c_str(), F_OK) == 0
                        ? ""
                        : ", with any state that this instance left in " + config.work_dir));
    WEIR_TRY(weir::cli::create_state_directory(*directory, config, member));
  }
  auto moved = std::make_shared<weir::config::Config>(config);
  moved->work_dir = moved->overrides["work_dir"] = directory->string();
  outcome.config = std::move(moved);
  return {};
}

void print_load_messages(const weir::config::LoadOutcome& outcome) {
  for (const std::string& notice : outcome.notices)
    std::fprintf(stderr, "%s: notice: %s\n", outcome.config->file.c_str(), notice.c_str());
  for (const auto& warning : outcome.warnings)
    std::fprintf(stderr, "warning: %s\n", weir::config::conf_error_text(warning).c_str());
}

int check_config(const weir::config::LoadOutcome& outcome, weir::security::Inputs& inputs,
                 const Options& options) {
  const auto unusable = weir::config::nothing_to_serve(*outcome.config);
  if (is_witness(*outcome.config) || unusable) {
    print_load_messages(outcome);
    if (is_witness(*outcome.config)) return 0;
    print_error(weir::config::conf_error_text(*unusable));
    return 1;
  }
  const auto accepted = load_security(outcome, inputs, options);
  const std::string urgent =
      accepted ? weir::cli::check_password_warning(*outcome.config, *accepted->security) : "";
  if (!urgent.empty()) fmt::print(stderr, "warning: {}\n", urgent);
  print_load_messages(outcome);
  if (!accepted) {
    std::fprintf(stderr, "%s\n", accepted.error().one_line().c_str());
    return 1;
  }
  for (const std::string& warning : accepted->security->warnings)
    std::fprintf(stderr, "warning: %s\n", warning.c_str());
  for (const std::string& warning : weir::cli::failover_warnings(*outcome.config))
    std::fprintf(stderr, "warning: %s\n", warning.c_str());
  const std::string obstacle = weir::watchdog::vip_obstacle(*outcome.config);
  if (outcome.config->use_watchdog && !obstacle.empty())
    fmt::print(stderr, "warning: {}\n",
               weir::findings::finding<weir::findings::Kind::VipUnusable>(obstacle).clause());
  fmt::print(stderr, "{}", weir::config::differences_report(*outcome.config));
  return 0;
}

// After an error that has been printed.
int refusal_status(const Options& options) {
  return options.action == Options::Action::Doctor ? weir::tools::conclude_without_checks() : 1;
}

int doctor(const weir::config::LoadOutcome& outcome, weir::security::Inputs& inputs,
           const Options& options) {
  const auto accepted = load_security(outcome, inputs, options);
  // As in --check-config, because a line that is ignored may explain a problem.
  for (const auto& warning : outcome.warnings)
    weir::tools::DoctorReport::warn(weir::config::conf_error_text(warning));
  if (accepted) return weir::tools::run_doctor(*accepted);
  exit_status(weir::fail(accepted.error()));
  return refusal_status(options);
}

// Nobody reads the standard error of a daemon.
void detach_log(const weir::config::Config& config) {
  if (weir::log::file_descriptor() < 0 && !weir::config::log_settings(config).to_syslog)
    std::fputs("pgweir: there is no log file, so the log goes to syslog; see logfile\n", stderr);
  weir::log::detach();
  weir::cli::release_standard_error();
}

int run(const weir::config::LoadOutcome& outcome, weir::security::Inputs& inputs,
        const Options& options) {
  auto activation = weir::parent::take_activation();
  if (!activation) return exit_status(weir::fail(activation.error()));
  const int passed = static_cast<int>(activation->sockets.size());
  if (options.reboot && passed > 0)
    return exit_status(weir::parent::cannot_start("-R does not work with sockets from systemd"));
  auto accepted = load_security(outcome, inputs, options);
  if (!accepted) return exit_status(weir::fail(accepted.error()));
  if (options.as_pgbouncer &&
      exit_status(weir::cli::prepare_as_pgbouncer(*outcome.config, options)) != 0)
    return 1;
  if (options.quiet) weir::log::quiet();
  const int ready_pipe = options.foreground ? -1 : weir::cli::daemonize(passed);
  auto settings = accepted->security;
  const weir::parent::StartFlags flags{.discard_status = options.discard_status,
                                       .pgbouncer_signals = options.as_pgbouncer,
                                       .drains = options.drain,
                                       .replaces = options.reboot,
                                       .is_quiet = options.quiet,
                                       .is_daemon = !options.foreground,
                                       .watchdog_us = activation->watchdog.count()};
  weir::parent::Server server(*std::move(accepted), ready_pipe, flags,
                              std::move(activation->sockets));
  if (const weir::Status prepared = server.prepare(inputs); !prepared) return exit_status(prepared);
  const std::string urgent = weir::cli::check_password_warning(*outcome.config, *settings);
  if (!urgent.empty()) weir::log::warning("{}", urgent);
  weir::parent::log_load_messages(outcome, *settings);
  for (const std::string& warning : weir::cli::failover_warnings(*outcome.config))
    weir::log::warning("{}", warning);
  settings.reset(); // old keys and passwords must not outlive a reload
  inputs = {};
  if (!options.foreground) detach_log(*outcome.config);
  return server.run();
}

// The third vote of a pair: no clients, no nodes, one process.
int run_witness(const weir::config::Config& config, const Options& options) {
  const auto self = weir::config::read_own_id(config);
  const std::string file = config.resolve_path(config.pid_file_name);
  weir::Status possible = self ? weir::parent::pid_file_possible(file) : weir::fail(self.error());
  if (possible && weir::parent::running_pid(file, true) != 0)
    possible = weir::parent::cannot_start(
        fmt::format("pid file \"{}\" found, is another pgweir running?", file));
  if (!possible) return exit_status(possible);
  // A witness has no clients, so sockets are closed again.
  const auto watchdog_limit =
      weir::parent::take_activation().value_or(weir::parent::Activation{}).watchdog;
  const int ready_pipe = options.foreground ? -1 : weir::cli::daemonize();
  weir::EventLoop loop;
  weir::parent::SystemdWatchdog systemd_watchdog;
  systemd_watchdog.start(loop, watchdog_limit);
  weir::parent::LogRotation log_rotation([] {});
  const auto reopen_log = [&] { log_rotation.rotate(config); };
  weir::Timer log_check;
  log_check.set(loop, [&] {
    log_rotation.check(config);
    log_check.arm(std::chrono::seconds(1));
  });
  log_check.arm(std::chrono::seconds(1));
  const int code =
      weir::watchdog::run_witness(loop, config, *self, reopen_log, [&](weir::Status begun) {
        if (begun) begun = log_rotation.start(config);
        if (begun) begun = weir::parent::write_pid_file(file, ::getpid());
        if (begun) weir::parent::notify_systemd("READY=1");
        if (!begun) print_error("pgweir: " + begun.error().one_line());
        if (!options.foreground) detach_log(config);
        if (ready_pipe < 0) return begun.has_value();
        if (begun) [[maybe_unused]]
          const auto written = ::write(ready_pipe, "", 1);
        ::close(ready_pipe);
        return begun.has_value();
      });
  ::unlink(file.c_str());
  return code;
}

} // namespace

int main(int argc, char** argv, char** envp) {
  if (argc == 0) return 1;
  setproctitle_init(argc, argv, envp);
  if (auto inheritance = weir::upgrade::take_inheritance())
    return weir::cli::succeed(*std::move(inheritance));
  const std::vector<std::string> arguments(argv + 1, argv + argc);
  if (argc > 1 && std::string_view(argv[1]) == "rejoin") {
    setproctitle("rejoin"); // an argument may hold a password
    return weir::rejoin::run_rejoin({arguments.begin() + 1, arguments.end()});
  }
  if (argc > 1 && weir::deploy::is_setup_command(arguments.front())) {
    setproctitle("%s", arguments.front().c_str()); // likewise
    return weir::deploy::run_setup_command(arguments);
  }
  if (weir::console_client::is_console_command(arguments)) {
    setproctitle("console"); // SET may hold a password
    return weir::console_client::run_console(arguments);
  }
  const auto parsed = weir::cli::parse_options(arguments, argv[0]);
  if (!parsed.error.empty()) {
    print_error(fmt::format("pgweir: {}\nTry \"pgweir --help\".", parsed.error));
    return 1;
  }
  const Options& options = parsed.options;
  if (options.action == Options::Action::Help || options.action == Options::Action::Version) {
    std::fputs(parsed.text.c_str(), stdout);
    std::fflush(stdout);
    std::fputs(parsed.note.c_str(), stderr);
    return 0;
  }
  if (options.action == Options::Action::Init) return exit_status(weir::tools::run_init(options));
  weir::security::Inputs inputs;
  auto outcome = weir::config::load_with(load_request(options), inputs.reader());
  if (outcome.config == nullptr) {
    for (const auto& error : outcome.errors) print_error(weir::config::conf_error_text(error));
    if (options.action == Options::Action::CheckConfig &&
        weir::config::loads_as_pgpool_file(load_request(options), inputs.reader()))
      print_error(fmt::format("{}: {}", options.config_file, weir::config::kPgpoolDialectHint));
    return refusal_status(options);
  }
  const bool starts = options.action == Options::Action::Run;
  outcome.config = with_local_paths(*outcome.config, starts);
  weir::Status usable;
  if (starts || options.action == Options::Action::CheckConfig ||
      options.action == Options::Action::Doctor)
    usable = weir::watchdog::check_settings(*outcome.config);
  // The state directory depends on the user.
  if (usable && starts && options.as_pgbouncer) usable = weir::cli::switch_user(*outcome.config);
  if (usable) usable = use_state_directory(outcome, starts);
  if (exit_status(usable) != 0) return refusal_status(options);
  switch (options.action) {
  case Options::Action::CheckConfig: return check_config(outcome, inputs, options);
  case Options::Action::Doctor: return doctor(outcome, inputs, options);
  case Options::Action::ShowConfig: return show_config(*outcome.config);
  case Options::Action::Stop:
  case Options::Action::Reload: return weir::cli::control(*outcome.config, options);
  case Options::Action::Upgrade: return weir::upgrade::run_command(*outcome.config);
  default: break;
  }
  const int status = is_witness(*outcome.config) ? run_witness(*outcome.config, options)
                                                 : run(outcome, inputs, options);
  weir::console_client::remove_private_socket(*outcome.config);
  return status;
}
