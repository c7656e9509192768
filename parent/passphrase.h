// Runs ssl_passphrase_command, with a time limit. Its output and its text are never logged.
#pragma once

#include <functional>

#include "common/base/result.h"
#include "common/command/command.h"
#include "common/config/config.h"
#include "common/security/inputs.h"

namespace weir::parent {

// Stores the passphrase in INPUTS if CONFIG uses an encrypted key. Calls DONE once, possibly before
// it returns. CONFIG and INPUTS must live until then.
void fetch_passphrase(command::Command& command, const config::Config& config,
                      security::Inputs& inputs, std::function<void(Status)> done);
// The same, but blocks.
Status await_passphrase(const config::Config& config, security::Inputs& inputs);

} // namespace weir::parent
