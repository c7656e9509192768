// Why a client keeps its server connection between two transactions: pins.def.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "common/shmem/counters/database_counts.h"

namespace weir::admin {

enum class Pin : std::uint8_t {
#define PIN(enumerator, name, text) enumerator,
#include "common/admin/pins.def"
#undef PIN
};

struct PinWords {
  std::string_view name; // as SHOW PINS has it
  std::string_view text; // as held_for of SHOW CLIENTS has it
};
inline constexpr PinWords kPins[] = {
#define PIN(enumerator, name, text) {name, text},
#include "common/admin/pins.def"
#undef PIN
};
static_assert(std::size(kPins) <= shmem::kMaxPins);

constexpr std::string_view pin_text(Pin pin) {
  return kPins[static_cast<std::size_t>(pin)].text;
}

} // namespace weir::admin
