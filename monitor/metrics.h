// The text of /metrics. Pure.
#pragma once

#include "monitor/snapshot.h"

namespace weir::monitor {

enum class MetricsFormat : std::uint8_t { Prometheus, OpenMetrics };

std::string metrics_text(const Snapshot& snapshot, MetricsFormat format);

} // namespace weir::monitor
