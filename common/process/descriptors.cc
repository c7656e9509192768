#include "common/process/descriptors.h"

#include <sys/resource.h>

#include <algorithm>

#include "common/config/effective.h"
#include "common/config/topology.h"

namespace weir::process {
namespace {

// External commands inherit the limit, and some programs loop over every possible descriptor.
constexpr rlim_t kMostDescriptors = 1U << 20U;
constexpr std::int64_t kMostServerDescriptors = 4096;

// Listening sockets, the event loop, files and service connections; and an eventfd and a socket
// pair for each child and its successor.
constexpr std::int64_t own_descriptors(std::int64_t children) {
  return 32 + kSpareClients + 6 * children;
}

} // namespace

std::int64_t raise_descriptor_limit() {
  rlimit limit{kMostDescriptors, kMostDescriptors};
  ::getrlimit(RLIMIT_NOFILE, &limit);
  const rlimit raised{std::min(limit.rlim_max, kMostDescriptors), limit.rlim_max};
  if (raised.rlim_cur > limit.rlim_cur && ::setrlimit(RLIMIT_NOFILE, &raised) == 0) limit = raised;
  return static_cast<std::int64_t>(std::min(limit.rlim_cur, kMostDescriptors));
}

std::int64_t connections_per_client(const config::Config& config) {
  if (!config::has_session_pools(config) || !config.load_balance_mode) return 1;
  return std::max(1, config::configured_nodes(config));
}

std::int64_t client_capacity(std::int64_t limit, std::int64_t children, std::int64_t per_client) {
  const std::int64_t usable = limit - own_descriptors(children);
  return std::max({std::int64_t{0}, usable / (1 + per_client), usable - kMostServerDescriptors});
}

std::string descriptor_warning(std::int64_t limit, std::int64_t children,
                               std::int64_t max_client_conn, std::int64_t per_client) {
  const std::int64_t each = std::max<std::int64_t>(1, (max_client_conn + children - 1) / children);
  const std::int64_t needed =
      own_descriptors(children) + each + std::min(each * per_client, kMostServerDescriptors);
  if (limit >= needed) return {};
  const std::int64_t clients = client_capacity(limit, children, per_client) * children;
  return "the limit of " + std::to_string(limit) + " open files " +
         (clients == 0 ? "is too low for num_init_children = " + std::to_string(children)
                       : "allows " + std::to_string(clients) + " clients, but max_client_conn is " +
                             std::to_string(max_client_conn)) +
         ": raise the hard limit (ulimit -Hn, LimitNOFILE) to at least " + std::to_string(needed);
}

} // namespace weir::process
