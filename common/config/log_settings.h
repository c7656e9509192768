// The logging parameters as the log takes them.
#pragma once

#include "common/base/log.h"
#include "common/config/config.h"

namespace weir::config {

log::Verbosity log_verbosity(const Config& config);
log::Settings log_settings(const Config& config);
// log_min_messages as a level.
log::Level log_level(const Config& config);

// Whether a session with `session` would leave out anything that `configured` logs.
bool logs_less(const Config& session, const Config& configured);

} // namespace weir::config
