// How "pgweir init" finds Patroni's REST API, and takes the nodes from it.
#pragma once

#include "tools/init/init.h"
#include "tools/init/init_servers.h"

namespace weir::tools {

// Uses --patroni-urls. Without that option, it tries port 8008 of the nodes if Patroni runs on the
// primary. Fails only if none of the given addresses answers.
Status add_patroni(const InitOptions& options, const SetupConnection& primary, InitPlan& plan);

} // namespace weir::tools
