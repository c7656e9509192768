#include "cli/succession.h"

#include "common/base/cpu_count.h"
#include "common/base/log.h"
#include "common/config/log_settings.h"
#include "common/config/topology.h"
#include "common/process/descriptors.h"
#include "parent/failover_warnings.h"
#include "parent/passphrase.h"
#include "parent/server.h"
#include "tools/console_client/instance.h"
#include "upgrade/node_logins.h"
#include "upgrade/startup_values.h"
#include "upgrade/takeover.h"
#include "watchdog/settings.h"

namespace weir::cli {
namespace {

using Purpose = upgrade::Generation::Purpose;

struct Loaded {
  security::Inputs inputs;
  config::LoadOutcome outcome;
  parent::Accepted accepted;
};

// The check reads the files. The start replays that, so it loads just what was checked, and the
// clients wait for no command or name lookup.
Result<Loaded> load(const upgrade::Generation& generation) {
  const upgrade::ConfigSource& source = generation.source;
  const bool returns = generation.purpose == Purpose::Return;
  Loaded loaded;
  if (generation.purpose != Purpose::Check)
    loaded.inputs =
        security::Inputs::replay(returns ? generation.old_inputs : generation.new_inputs);
  loaded.inputs.allow_fetching();
  loaded.inputs.set_console_settings(source.console_settings);
  loaded.outcome = config::load_with({source.file,
                                      config::pgweir_environment(),
                                      {source.overrides.begin(), source.overrides.end()},
                                      source.dialect,
                                      source.directory,
                                      source.console_settings,
                                      cpu_quota()},
                                     loaded.inputs.reader());
  if (loaded.outcome.config == nullptr)
    return invalid_setting(config::conf_error_text(loaded.outcome.errors.at(0)));
  const auto config = std::make_shared<config::Config>(*loaded.outcome.config);
  loaded.outcome.config = config;
  if (returns) {
    upgrade::restore_startup_values(source.startup_values, *config);
  } else {
    if (const auto error = config::nothing_to_serve(*config))
      return invalid_setting(config::conf_error_text(*error));
    WEIR_TRY(upgrade::check_startup_values(source.startup_values, *config));
    WEIR_TRY(watchdog::check_settings(*config));
  }
  if (generation.purpose == Purpose::Check)
    WEIR_TRY(parent::await_passphrase(*config, loaded.inputs));
  Result<parent::Accepted> accepted =
      parent::accept_config(config, loaded.inputs, source.password_key, nullptr);
  if (!accepted) return fail(accepted.error());
  loaded.accepted = *std::move(accepted);
  return loaded;
}

// Returns the inputs that it has read.
Result<std::string> check(const upgrade::Generation& generation) {
  const Result<Loaded> loaded = load(generation);
  if (!loaded) return fail(loaded.error());
  const config::Config& config = *loaded->accepted.config;
  WEIR_TRY(upgrade::check_capacity(
      generation, config.num_init_children,
      process::client_capacity(process::raise_descriptor_limit(), config.num_init_children,
                               process::connections_per_client(config))));
  WEIR_TRY(upgrade::check_node_logins(generation.shared.nodes, config,
                                      {loaded->accepted.security, loaded->accepted.libpq_tls}));
  return loaded->inputs.record();
}

int take_over(upgrade::Generation generation, upgrade::Channel command) {
  auto owned = std::make_unique<upgrade::Takeover>(std::move(generation), std::move(command));
  upgrade::Takeover& takeover = *owned;
  const upgrade::StartFlags flags = takeover.generation().flags;
  if (flags.is_quiet) log::quiet();
  if (flags.is_daemon) log::detach();
  Result<Loaded> loaded = load(takeover.generation());
  if (!loaded) takeover.fail(loaded.error().one_line());
  const std::shared_ptr<const config::Config> config = loaded->accepted.config;
  parent::Server server(loaded->accepted, std::move(owned));
  if (const Status prepared = server.prepare(loaded->inputs); !prepared)
    takeover.fail(prepared.error().one_line());
  if (takeover.generation().purpose == Purpose::Upgrade) {
    parent::log_load_messages(loaded->outcome, *loaded->accepted.security);
    for (const std::string& warning : failover_warnings(*config)) log::warning("{}", warning);
  }
  *loaded = {}; // old keys and passwords must not outlive a reload
  const int status = server.run();
  console_client::remove_private_socket(*config);
  return status;
}

} // namespace

int succeed(upgrade::Inheritance inheritance) {
  constexpr Milliseconds kPatience{10'000};
  auto& [generation, reply] = inheritance;
  if (generation && generation->purpose != Purpose::Check)
    return take_over(*std::move(generation), std::move(reply));
  const Result<std::string> inputs = generation.and_then(check);
  reply.send(inputs ? upgrade::Word::Done : upgrade::Word::Failed,
             inputs ? *inputs : inputs.error().one_line(), {}, kPatience);
  return inputs ? 0 : 1;
}

} // namespace weir::cli
