// Learns which tables' INSERTs are followed by lastval() or currval() in a later transaction, as
// with PHP's lastInsertId(). After such an INSERT the session keeps its connection briefly. Pure.
#pragma once

#include <array>
#include <cstdint>

#include "common/base/clock.h"

namespace weir::child {

class SequenceReaders {
public:
  // How long to keep the connection. `table` is a hash. `likely`: the statement does not return its
  // key itself, so it gets a short hold until enough of those have been in vain.
  Milliseconds hold_time(std::uint64_t table, bool likely) const {
    const Slot& slot = slots_[table % kSlots];
    if (slot.table != table) return likely ? kTrialHold : Milliseconds(0);
    if (slot.read) return slot.misses < kMissesAfterRead ? kHold : Milliseconds(0);
    return likely && slot.misses < kTrialMisses ? kTrialHold : Milliseconds(0);
  }
  void on_read(std::uint64_t table) { slots_[table % kSlots] = {table, 0, true}; }
  // A hold has ended without a call of lastval() or currval().
  void on_miss(std::uint64_t table) {
    Slot& slot = slots_[table % kSlots];
    if (slot.table != table) slot = {table, 0, false};
    ++slot.misses;
  }

private:
  static constexpr std::size_t kSlots = 4093;
  static constexpr Milliseconds kTrialHold{200};
  static constexpr Milliseconds kHold{1000};
  static constexpr std::uint32_t kTrialMisses = 10;
  static constexpr std::uint32_t kMissesAfterRead = 100;

  struct Slot {
    std::uint64_t table = 0;
    std::uint32_t misses = 0; // since the last read
    bool read = false;
  };
  std::array<Slot, kSlots> slots_{};
};

} // namespace weir::child
