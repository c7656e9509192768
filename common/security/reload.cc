#include "common/security/reload.h"

#include <utility>

#include "common/base/sqlstate.h"
#include "common/config/diff.h"
#include "common/config/discovered.h"
#include "common/security/load.h"
#include "common/security/reload_channel.h"

namespace weir::security {

Result<Reloaded> reload(const ReloadChannel& channel, const config::Config& config,
                        const Settings& security) {
  Result<Inputs> inputs = channel.accepted_inputs();
  if (!inputs) return fail(inputs.error());
  const config::LoadOutcome outcome = config::load_with(
      config::reload_request(config, inputs->console_settings()), inputs->reader());
  if (outcome.config == nullptr)
    return fail(make_error(sqlstate::kInternalError, outcome.errors.at(0).message));
  auto next = std::make_shared<const config::Config>(
      config::with_discovered(config::keep_startup_parameters(config, *outcome.config),
                              config::parse_discovered(inputs->discovered())));
  auto settings = load(*next, *inputs, security.password_key);
  if (!settings) return fail(settings.error());
  return Reloaded{std::move(next), *std::move(settings)};
}

} // namespace weir::security
