#include "parent/reloader.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <malloc.h>

#include <utility>

#include "cluster/patroni/patroni_api.h"
#include "common/base/findings.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/config/diff.h"
#include "common/config/environment.h"
#include "common/config/pgbouncer.h"
#include "common/config/removed.h"
#include "common/config/tenants.h"
#include "common/config/topology.h"
#include "common/security/load.h"
#include "common/security/reload_channel.h"
#include "common/shmem/mapping.h"
#include "parent/passphrase.h"
#include "parent/systemd.h"
#include "watchdog/settings.h"

namespace weir::parent {

namespace {

// Null if the console may set it.
const char* why_not_settable(const std::string& name) {
  const config::Parameter* parameter = config::find_parameter(name);
  if (parameter == nullptr) return "unknown parameter";
  if (parameter->context == config::Context::Startup) return "a change needs a restart";
  // A console administrator must not be able to run shell commands.
  return config::is_settable(*parameter) ? nullptr : "it can be set only in the configuration file";
}

void assign_setting(config::SettingPairs& settings, const std::string& name,
                    const std::string& value) {
  // Changes of a tenant add up.
  const config::Parameter* parameter = config::find_parameter(name);
  std::erase_if(settings, [&](const auto& one) {
    return parameter != nullptr ? config::find_parameter(one.first) == parameter
                                : one == std::pair(name, value);
  });
  settings.emplace_back(name, value);
}

} // namespace

Result<Accepted> accept_config(std::shared_ptr<const config::Config> config,
                               security::Inputs& inputs, const std::string& password_key,
                               const security::Settings* running) {
  auto settings = security::load(*config, inputs, password_key, running);
  if (!settings) return fail(settings.error());
  if (const auto access = cluster::patroni_access(*config, (*settings)->patroni_tls); !access)
    return fail(access.error());
  auto libpq_tls = security::LibpqTls::create(**settings);
  if (!libpq_tls) return fail(libpq_tls.error());
  return Accepted{std::move(config), *std::move(settings), *std::move(libpq_tls)};
}

std::string restart_notice(const std::string& parameters) {
  return findings::finding<findings::Kind::RestartPending>(parameters).clause();
}

void log_load_messages(const config::LoadOutcome& outcome, const security::Settings& settings) {
  for (const std::string& notice : outcome.notices) log::info("{}", notice);
  for (const config::ConfError& warning : outcome.warnings)
    log::warning("{}", config::conf_error_text(warning));
  for (const std::string& warning : settings.warnings) log::warning("{}", warning);
}

Reloader::Reloader(EventLoop& loop, const process::RoleContext& context, Apply apply)
    : loop_(loop), context_(context), apply_(std::move(apply)), passphrase_command_(loop) {
  report();
}

void Reloader::request(Done done) {
  if (done) waiting_.push_back(std::move(done));
  requested_again_ = state_.begun != state_.ended;
  if (requested_again_) return;
  answering_ = std::exchange(waiting_, {});
  notify_systemd(
      fmt::format("RELOADING=1\nMONOTONIC_USEC={}", monotonic_microseconds(monotonic_now())));
  state_.begun = context_.reloads->begin_attempt();
  state_.warning.clear();
  report();
  if (const Status read = read_config(); !read) return finish(read);
  fetch_passphrase(passphrase_command_, *loaded_.config, inputs_,
                   [this](const Status& fetched) { apply(fetched); });
}

void Reloader::apply(const Status& fetched) {
  if (const Status accepted = fetched ? accept() : fetched; !accepted) return finish(accepted);
  pending_tls_.clear();
  children_deadline_ = monotonic_now() + kChildPatience;
  await_children();
}

void Reloader::await_children() {
  constexpr Milliseconds kPoll{2};
  std::vector<std::int32_t> late;
  for (int slot = 0; slot < context_.mapping->children(); ++slot) {
    const shmem::ChildRow& row = context_.mapping->child_row(slot);
    // A child that is starting checks the generation before it accepts a client.
    if (row.pid != 0 && row.config_generation < context_.config_generation) late.push_back(row.pid);
  }
  if (!late.empty() && monotonic_now() < children_deadline_) return children_poll_.arm(kPoll);
  children_deadline_.reset();
  if (!late.empty()) {
    state_.warning =
        fmt::format("these child processes have not applied the reload within {} s: {}",
                    kChildPatience.count(), fmt::join(late, ", "));
    log::warning("{}", state_.warning);
  }
  finish({});
}

Result<std::string> Reloader::set(const std::string& name, const std::string& value) {
  const auto refuse = [&name](std::string_view cause) {
    return fail(make_error(sqlstate::kInvalidParameterValue, fmt::format("{}: {}", name, cause)));
  };
  // The loader judges tenants and deleted parameters.
  const bool is_ordinary =
      !name.starts_with(config::kTenantPrefix) && !config::check_removed(name, value);
  if (const char* cause = why_not_settable(name); is_ordinary && cause != nullptr)
    return refuse(cause);
  if (is_loading()) return refuse("a reload is running");
  Result<security::Inputs> accepted = context_.reloads->accepted_inputs();
  if (!accepted) return fail(accepted.error());
  inputs_ = *std::move(accepted);
  inputs_.allow_fetching();
  // A key and its certificate take two commands, and neither is valid alone.
  const bool may_wait = context_.config->dialect == config::Dialect::PgBouncer && is_ordinary &&
                        name.find("_tls") != std::string_view::npos;
  config::SettingPairs changes = may_wait ? pending_tls_ : config::SettingPairs();
  assign_setting(changes, name, value);
  config::SettingPairs settings = inputs_.console_settings();
  for (const auto& [changed, text] : changes) assign_setting(settings, changed, text);
  inputs_.set_console_settings(settings);
  const Status read = read_config();
  loaded_.notices.clear(); // they were logged when the files were read
  const Status outcome = read ? accept() : read;
  inputs_ = {};
  loaded_ = {};
  if (!outcome) log::error("SET failed: {}", outcome.error().one_line());
  if (may_wait && read) pending_tls_ = outcome ? config::SettingPairs() : std::move(changes);
  if (outcome) return std::string();
  if (!may_wait || !read) return fail(outcome.error());
  return "TLS settings could not be applied, still using old configuration: " +
         outcome.error().one_line();
}

Status Reloader::read_config() {
  const config::Config& running = *context_.config;
  loaded_ = config::load_with(config::reload_request(running, inputs_.console_settings()),
                              inputs_.reader());
  if (loaded_.config == nullptr) {
    for (const config::ConfError& error : loaded_.errors)
      log::error("{}", config::conf_error_text(error));
    return invalid_setting(config::conf_error_text(loaded_.errors.at(0)));
  }
  if (const auto error = config::nothing_to_serve(*loaded_.config))
    return invalid_setting(config::conf_error_text(*error));
  if (context_.pgweir_id >= 0 && !config::is_listed(context_.pgweir_id, *loaded_.config)) {
    return invalid_setting(fmt::format("this member (pgpool_node_id {}) is missing from the new "
                                       "member list; stop it before you remove it from the list",
                                       context_.pgweir_id));
  }
  if (context_.pgweir_id < 0 || running.wd_etcd != "managed") return {};
  return watchdog::check_member_settings(watchdog::member_settings(
      config::keep_startup_parameters(running, *loaded_.config), context_.pgweir_id));
}

// Makes the loaded configuration, with these nodes, the one that the other processes will load.
Result<Accepted> Reloader::publish(const config::Discovered& discovered) {
  config::Config next = config::keep_startup_parameters(*context_.config, *loaded_.config);
  config::Discovered fitted = config::fit_discovered(discovered, next);
  Result<Accepted> accepted = accept_config(
      std::make_shared<const config::Config>(config::with_discovered(std::move(next), fitted)),
      inputs_, context_.security->password_key, context_.security.get());
  if (!accepted) return accepted;
  inputs_.set_discovered(config::discovered_text(fitted));
  WEIR_TRY(context_.reloads->publish(inputs_));
  discovered_ = std::move(fitted);
  return accepted;
}

std::map<std::string, std::string> Reloader::security_files() const {
  Result<security::Inputs> recorded = context_.reloads->accepted_inputs();
  if (!recorded) return {};
  std::map<std::string, std::string> files = recorded->files();
  const auto variables = config::pgweir_environment();
  config::load_with(config::reload_request(*context_.config, {}), [&](const std::string& path) {
    const bool is_secret = std::ranges::any_of(variables, [&path](const auto& variable) {
      return variable.first.ends_with("_FILE") && variable.second == path;
    });
    if (!is_secret) files.erase(path);
    return recorded->file(path);
  });
  return files;
}

Status Reloader::reread(const std::vector<std::string>& paths) {
  Result<Accepted> accepted = load_again(discovered_, paths);
  if (!accepted) return fail(accepted.error());
  for (const std::string& warning : accepted->security->warnings) log::warning("{}", warning);
  apply_(*std::move(accepted));
  return {};
}

// A reload skips invalid lines with a warning. Unattended, that would lock out their users.
Status Reloader::check_changed_files(const std::vector<std::string>& paths) {
  const security::Settings& running = *context_.security;
  const auto loaded = security::load(*context_.config, inputs_, running.password_key, &running);
  if (!loaded) return fail(loaded.error());
  const security::Settings& next = **loaded;
  std::vector<std::string> faults = next.passwords.faults;
  faults.insert(faults.end(), next.ident.warnings.begin(), next.ident.warnings.end());
  if (next.hba) faults.insert(faults.end(), next.hba->faults.begin(), next.hba->faults.end());
  if (next.passwords.empty() && !running.passwords.empty())
    faults.push_back(next.passwords.path + ": the file has no user");
  const auto has_user = [](const std::string& text) { return text.find(':') != text.npos; };
  if (!has_user(next.pcp_users) && has_user(running.pcp_users))
    faults.push_back(context_.config->resolve_path(context_.config->pcp_conf_file) +
                     ": the file has no user");
  for (const std::string& fault : faults) {
    const auto is_its_file = [&](const std::string& path) { return fault.starts_with(path + ':'); };
    if (std::ranges::any_of(paths, is_its_file))
      return fail(make_error(sqlstate::kConfigFileError, fault));
  }
  return {};
}

Result<Accepted> Reloader::load_again(const config::Discovered& discovered,
                                      const std::vector<std::string>& changed_files) {
  Result<security::Inputs> recorded = context_.reloads->accepted_inputs();
  if (!recorded) return fail(recorded.error());
  inputs_ = *std::move(recorded);
  for (const std::string& path : changed_files) inputs_.forget_file(path);
  inputs_.allow_fetching();
  Status read = read_config();
  if (read && !changed_files.empty()) read = check_changed_files(changed_files);
  Result<Accepted> accepted = read ? publish(discovered) : fail(read.error());
  inputs_ = {};
  loaded_ = {};
  return accepted;
}

Status Reloader::set_discovered(const config::Discovered& discovered) {
  return load_again(discovered).transform(apply_);
}

Status Reloader::accept() {
  const bool may_be_other_cluster = config::replaces_all_nodes(*context_.config, *loaded_.config);
  Result<Accepted> accepted = publish(may_be_other_cluster ? config::Discovered{} : discovered_);
  if (!accepted) return fail(accepted.error());
  note_changes();
  log_load_messages(loaded_, *accepted->security);
  apply_(*std::move(accepted));
  return {};
}

void Reloader::note_changes() {
  pending_restart_.clear();
  const config::Config next = config::with_discovered(*loaded_.config, discovered_);
  for (const config::Change& change : config::diff(*context_.config, next)) {
    const std::string name(config::name_in_file(*context_.config, change.name));
    if (change.needs_restart) {
      pending_restart_ += (pending_restart_.empty() ? "" : ", ") + name;
      log::warning("reload: {} stays \"{}\": a change to \"{}\" needs a restart", name,
                   change.before, change.after);
    } else {
      log::info("reload: {} changed to \"{}\" (was \"{}\")", name, change.after, change.before);
    }
  }
}

void Reloader::finish(const Status& outcome) {
  state_.ended = state_.begun;
  state_.error = outcome ? "" : outcome.error().one_line();
  if (outcome && !pending_restart_.empty())
    state_.warning += (state_.warning.empty() ? "" : "; ") + restart_notice(pending_restart_);
  if (outcome) {
    log::info("reload: done");
  } else if (context_.config->log_format == "pgbouncer") {
    log::error("{} (reload failed, nothing is changed)", state_.error);
  } else {
    log::error("reload failed, nothing is changed: {}", state_.error);
  }
  inputs_ = {};
  loaded_ = {};
  ::malloc_trim(0); // as in security::reload()
  report();
  context_.reloads->end_attempt(outcome);
  context_.wakes->at(process::RoleContext::kPcpWake).notify();
  notify_systemd("READY=1");
  for (const Done& done : std::exchange(answering_, {})) done(outcome);
  if (requested_again_) loop_.defer([this] { request(); });
}

void Reloader::report() const {
  // With a pgbouncer.ini, the console reports the outcome.
  if (context_.config->pid_file_name.empty()) return;
  const std::string path = reload_file_path(*context_.config);
  if (const std::error_code error = write_reload_file(path, state_))
    log::warning("could not write \"{}\": {}; \"pgweir reload\" cannot report its outcome", path,
                 error.message());
}

} // namespace weir::parent
