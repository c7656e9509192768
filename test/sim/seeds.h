// The seeds of the simulations.
#pragma once

#include <cstdint>
#include <cstdlib>

namespace weir::sim {

// It is added to every seed. ./check --long seeds sets WEIR_SEED to try new ones.
inline std::uint32_t seed_offset() {
  const char* set = std::getenv("WEIR_SEED");
  return set != nullptr ? static_cast<std::uint32_t>(std::strtoul(set, nullptr, 10)) : 0;
}

} // namespace weir::sim
