// Learns which opening statements nearly always lead to a write, so that their transactions can
// start on the primary instead of moving there. A wrong prediction costs only load balancing. Pure.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>

namespace weir::child {

class WritePredictor {
public:
  // `opening` is a hash of a transaction's first statements.
  bool predicts_write(std::uint64_t opening) const {
    const Slot& slot = slots_[opening % kSlots];
    return slot.opening == opening && slot.score >= kThreshold;
  }

  // What such transactions read before their first write, as a sum of lb::read_work().
  std::int64_t read_work(std::uint64_t opening) const { return slots_[opening % kSlots].read_work; }

  // The score rises only while more than nine transactions in ten write.
  void record(std::uint64_t opening, bool wrote, std::int64_t read_work = 0) {
    Slot& slot = slots_[opening % kSlots];
    if (slot.opening != opening) {
      // A frequent opening keeps its slot against a rare one.
      if (!wrote || --slot.score > 0) return;
      slot = {opening, 0, read_work};
    }
    slot.read_work += (read_work - slot.read_work) / kSmoothing;
    slot.score = std::clamp(slot.score + (wrote ? 1 : -kPenalty), 0, 2 * kThreshold);
  }

private:
  static constexpr std::size_t kSlots = 1021;
  static constexpr int kThreshold = 20;
  static constexpr int kPenalty = 9;
  static constexpr int kSmoothing = 4;

  struct Slot {
    std::uint64_t opening = 0;
    int score = 0;
    std::int64_t read_work = 0;
  };
  std::array<Slot, kSlots> slots_{};
};

} // namespace weir::child
