#include "common/security/reload.h"

#include <malloc.h>

#include <utility>

#include "common/base/sqlstate.h"
#include "common/config/diff.h"
#include "common/config/discovered.h"
#include "common/security/load.h"
#include "common/security/reload_channel.h"

namespace weir::security {

namespace {

// The next configuration lies above it in the heap, so free() alone would return nothing.
void delete_and_trim(const config::Config* config) {
  std::default_delete<const config::Config>()(config);
  ::malloc_trim(0);
}

Result<Reloaded> load_accepted(const ReloadChannel& channel, const config::Config& config,
                               const Settings& security) {
  Result<Inputs> inputs = channel.accepted_inputs();
  if (!inputs) return fail(inputs.error());
  const config::LoadOutcome outcome = config::load_with(
      config::reload_request(config, inputs->console_settings()), inputs->reader());
  if (outcome.config == nullptr)
    return fail(make_error(sqlstate::kInternalError, outcome.errors.at(0).message));
  std::shared_ptr<const config::Config> next(
      new config::Config(
          config::with_discovered(config::keep_startup_parameters(config, *outcome.config),
                                  config::parse_discovered(inputs->discovered()))),
      delete_and_trim);
  auto settings = load(*next, *inputs, security.password_key);
  if (!settings) return fail(settings.error());
  return Reloaded{std::move(next), *std::move(settings)};
}

} // namespace

Result<Reloaded> reload(const ReloadChannel& channel, const config::Config& config,
                        const Settings& security) {
  Result<Reloaded> next = load_accepted(channel, config, security);
  ::malloc_trim(0); // reading large files takes several times the memory of the result
  return next;
}

} // namespace weir::security
