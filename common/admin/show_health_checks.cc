#include "common/admin/show_health_checks.h"

#include <fmt/format.h>

#include <string>

#include "common/admin/show_text.h"

namespace weir::admin {
namespace {

std::string average_text(std::uint64_t sum, std::uint64_t count) {
  return fmt::format("{:.6f}",
                     count > 0 ? static_cast<double>(sum) / static_cast<double>(count) : 0.0);
}

} // namespace

Rowset show_health_checks(const shmem::NodeView& nodes, std::span<const shmem::CheckCounts> counts,
                          bool streaming) {
  Rowset out;
  out.columns = {{"node_id", kInt4},
                 {"hostname"},
                 {"port", kInt4},
                 {"status"},
                 {"role"},
                 {"last_status_change"},
                 {"total_count", kInt8},
                 {"success_count", kInt8},
                 {"fail_count", kInt8},
                 {"skip_count", kInt8},
                 {"retry_count", kInt8},
                 {"average_retry_count"},
                 {"max_retry_count", kInt8},
                 {"max_duration", kInt8},
                 {"min_duration", kInt8},
                 {"average_duration"},
                 {"last_health_check"},
                 {"last_successful_health_check"},
                 {"last_skip_health_check"},
                 {"last_failed_health_check"}};
  for (std::size_t id = 0; id < nodes.size(); ++id) {
    const shmem::Node& node = nodes.nodes[id];
    const shmem::CheckCounts checks = id < counts.size() ? counts[id] : shmem::CheckCounts{};
    out.add(id, node.hostname.view(), node.port, status_text(node),
            role_text(nodes, static_cast<int>(id), streaming), time_text(node.changed_at),
            checks.total, checks.good, checks.failed, 0, checks.retries,
            average_text(checks.retries, checks.total), checks.most_retries, checks.most_ms,
            checks.least_ms, average_text(checks.sum_ms, checks.total), time_text(checks.last),
            time_text(checks.last_good), "", time_text(checks.last_failed));
  }
  return out;
}

} // namespace weir::admin
