// When a client of any child last asked for an ACCESS EXCLUSIVE lock on a table, or held one. Keys
// are those of RecentWrites, and times are milliseconds of the machine's monotonic clock. Of two
// keys that share a slot, the earlier one is forgotten. All zeros is an empty table.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>

namespace weir::shmem {

class TableLocks {
public:
  void note(std::uint64_t key, std::int64_t now) {
    slots_[index_of(key)] = static_cast<std::uint64_t>(now) << kTagBits | tag_of(key);
  }
  // 0 if there was none.
  std::int64_t last(std::uint64_t key) const {
    const std::uint64_t slot = slots_[index_of(key)];
    return (slot & kTagMask) == tag_of(key) ? static_cast<std::int64_t>(slot >> kTagBits) : 0;
  }

private:
  static constexpr std::size_t kSlots = 4096;
  static constexpr unsigned kTagBits = 24;
  static constexpr std::uint64_t kTagMask = (std::uint64_t{1} << kTagBits) - 1;

  static std::size_t index_of(std::uint64_t key) { return (key >> 1U) % kSlots; }
  static std::uint64_t tag_of(std::uint64_t key) { return key >> (64 - kTagBits); }

  std::array<std::atomic<std::uint64_t>, kSlots> slots_;
};

} // namespace weir::shmem
