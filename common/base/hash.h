// Mixes numbers into keys for hash tables.
#pragma once

#include <cstdint>

namespace weir {

// Every bit of the result depends on every bit of the input (SplitMix64).
constexpr std::uint64_t mix_bits(std::uint64_t value) {
  value = (value ^ (value >> 30U)) * 0xbf58476d1ce4e5b9ULL;
  value = (value ^ (value >> 27U)) * 0x94d049bb133111ebULL;
  return value ^ (value >> 31U);
}

} // namespace weir
