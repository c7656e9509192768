// The network's share of a query's time.
#pragma once

#include <cstdint>

namespace weir {

// The shortest round trip that the kernel has seen on a TCP socket, in microseconds. 0 for any
// other socket, or if it is not known.
std::int64_t least_round_trip_us(int fd);

} // namespace weir
