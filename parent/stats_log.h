// log_stats: one line in each stats_period, and none if that is 0.
#pragma once

#include "common/admin/traffic.h"
#include "common/base/log.h"
#include "common/config/config.h"
#include "common/shmem/mapping.h"

namespace weir::parent {

class StatsLog {
public:
  // Call once a second.
  void tick(const config::Config& config, shmem::Mapping& mapping) {
    if (++seconds_ < config.stats_period) return;
    seconds_ = 0;
    if (!config.log_stats || config.stats_period == 0) return;
    std::vector<admin::DatabaseTraffic> traffic;
    for (int slot = 0; slot < mapping.children(); ++slot) {
      if (mapping.child_row(slot).pid != 0)
        admin::add_traffic(traffic, mapping.databases(slot),
                           monotonic_milliseconds(monotonic_now()));
    }
    log::info("{}", admin::stats_line(traffic));
  }

private:
  std::int64_t seconds_ = 0;
};

} // namespace weir::parent
