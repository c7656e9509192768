// Builds Settings from a configuration and the files that it names.
#pragma once

#include <memory>
#include <string>

#include "common/base/result.h"
#include "common/config/config.h"
#include "common/security/inputs.h"
#include "common/security/settings.h"

namespace weir::security {

// An error's message is "file:line: cause". If a key is encrypted, INPUTS must hold its passphrase.
// RUNNING are the settings that a reload would replace, or null. With them it is an error to lose
// all users because pool_passwd is missing or pcp.conf is unreadable.
Result<std::shared_ptr<const Settings>> load(const config::Config& config, Inputs& inputs,
                                             const std::string& password_key,
                                             const Settings* running = nullptr);

} // namespace weir::security
