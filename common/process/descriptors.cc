#include "common/process/descriptors.h"

#include <sys/resource.h>

#include <algorithm>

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

std::int64_t client_capacity(std::int64_t limit, std::int64_t children) {
  const std::int64_t usable = limit - own_descriptors(children);
  return std::max({std::int64_t{1}, usable / 2, usable - kMostServerDescriptors});
}

std::string descriptor_warning(std::int64_t limit, std::int64_t children,
                               std::int64_t max_client_conn) {
  const std::int64_t each = (max_client_conn + children - 1) / children;
  const std::int64_t needed =
      own_descriptors(children) + each + std::min(each, kMostServerDescriptors);
  if (limit >= needed) return {};
  return "the limit of " + std::to_string(limit) + " open files allows " +
         std::to_string(client_capacity(limit, children) * children) +
         " clients, but max_client_conn is " + std::to_string(max_client_conn) +
         ": raise the hard limit (ulimit -Hn, LimitNOFILE) to at least " + std::to_string(needed);
}

} // namespace weir::process
