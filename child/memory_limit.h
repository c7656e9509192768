// Decides when the clients together use too much memory (max_total_client_state_size). Pure.
#pragma once

#include <algorithm>
#include <cstdint>

namespace weir::child {

// All figures are bytes. A limit of 0 means none.
struct MemoryLimits {
  std::int64_t configured = 0;     // max_total_client_state_size
  std::uint64_t address_space = 0; // of one child
  std::uint64_t machine = 0;       // the cgroup's limit, or the physical memory
};

struct MemoryUse {
  std::uint64_t address_space = 0; // of this child, without free heap
  std::uint64_t client_state = 0;  // of all children
  std::uint64_t resident = 0;      // of all children
};

enum class MemoryShortage : std::uint8_t { None, AddressSpace, Configured, Machine };

// The derived limits act on measured memory, and only just before it runs out, because estimates
// would disconnect clients that fit. They spare small clients, whose end would not help.
inline constexpr std::uint64_t kSmallClient = 256U << 10U;

constexpr std::uint64_t usable_part(std::uint64_t limit) {
  constexpr std::uint64_t kLargestReserve = 1U << 30U;
  return limit - std::min(limit / 10, kLargestReserve);
}

// The query cache leaves the rest of each limit to the clients.
constexpr std::uint64_t part_with_cache(std::uint64_t limit) {
  return limit / 10 * 7;
}

// What a child's query cache of `size` bytes may hold until the next measurement.
constexpr std::uint64_t cache_ceiling(const MemoryLimits& limits, const MemoryUse& use,
                                      std::uint64_t size, std::uint64_t children) {
  const auto under = [size](std::uint64_t limit, std::uint64_t used, std::uint64_t sharers) {
    if (limit == 0) return UINT64_MAX;
    const std::uint64_t part = part_with_cache(limit);
    return used <= part ? size + ((part - used) / sharers) : size - std::min(size, used - part);
  };
  return std::min(under(limits.address_space, use.address_space, 1),
                  under(limits.machine, use.resident, children));
}

constexpr MemoryShortage memory_shortage(const MemoryLimits& limits, const MemoryUse& use) {
  if (limits.configured == 0) return MemoryShortage::None;
  if (limits.address_space > 0 && use.address_space > usable_part(limits.address_space))
    return MemoryShortage::AddressSpace;
  if (limits.configured > 0 && use.client_state > static_cast<std::uint64_t>(limits.configured))
    return MemoryShortage::Configured;
  if (limits.machine > 0 && use.resident > usable_part(limits.machine))
    return MemoryShortage::Machine;
  return MemoryShortage::None;
}

} // namespace weir::child
