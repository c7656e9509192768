// Parameters that are not secrets themselves, but whose text can contain one: shell commands, and
// queries that pgweir runs as a privileged role. Only administrators see their values, and the log
// never has them.
#pragma once

#include "common/config/config.h"
#include "common/config/parameter.h"

namespace weir::config {

bool is_sensitive(const Parameter& parameter);

// `config` for display, with ***** for each such parameter. Empty and default values stay.
Config without_sensitive_values(Config config);

} // namespace weir::config
