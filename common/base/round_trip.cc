#include "common/base/round_trip.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <array>
#include <limits>

namespace weir {

// The smoothed tcpi_rtt will not do, because a server acknowledges a query only with its reply.
// glibc's tcp_info lacks tcpi_min_rtt, and the kernel's header conflicts with glibc's.
std::int64_t least_round_trip_us(int fd) {
  constexpr std::size_t kMinRttWord = 37;
  std::array<std::uint32_t, kMinRttWord + 1> info{};
  socklen_t size = sizeof info;
  if (::getsockopt(fd, IPPROTO_TCP, TCP_INFO, info.data(), &size) != 0) return 0;
  return info.back() != std::numeric_limits<std::uint32_t>::max() ? info.back() : 0;
}

} // namespace weir
