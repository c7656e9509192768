// A machine that only votes (wd_role = witness): its member of etcd alone, without clients and
// nodes. It gives a pair of pgweirs the third vote that a majority needs.
#pragma once

#include <functional>

#include "common/base/io/event_loop.h"
#include "common/base/result.h"

namespace weir::config {
struct Config;
}

namespace weir::watchdog {

// Until SIGTERM, SIGINT or SIGQUIT; the exit code. SELF: of pgpool_node_id. BEGUN: once it runs;
// if that returns false, the witness stops.
int run_witness(EventLoop& loop, const config::Config& config, int self,
                const std::function<void()>& reopen_log, const std::function<bool(Status)>& begun);

} // namespace weir::watchdog
