// What the children share to give each client its own process ID (child/protocol/cancel_key.h).
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>

namespace weir::shmem {

// PgBouncer's key layout leaves few IDs for each peer. They are handed out in turn, and those in
// use are skipped, as the kernel does with process IDs. All zeros is an empty table.
class PeerIdTable {
public:
  static constexpr std::uint32_t kSize = 127 * 256 - 1;

  // The next free index, or nothing if all are in use.
  std::optional<std::uint32_t> acquire(int child) {
    for (std::uint32_t tries = 0; tries < kSize; ++tries) {
      const auto index = static_cast<std::uint32_t>(next_++ % kSize);
      std::uint16_t free = 0;
      if (owners_[index].compare_exchange_strong(free, mark(child))) return index;
    }
    return std::nullopt;
  }
  // The client has moved to `child`.
  void adopt(std::uint32_t index, int child) { owners_.at(index) = mark(child); }
  void release(std::uint32_t index) { owners_.at(index) = 0; }
  // The parent, after the child has exited.
  void release_all(int child) {
    if (next_ == 0) return; // reading would allocate the pages
    for (auto& owner : owners_) {
      std::uint16_t expected = mark(child);
      owner.compare_exchange_strong(expected, 0);
    }
  }

private:
  static std::uint16_t mark(int child) { return static_cast<std::uint16_t>(child + 1); }

  std::atomic<std::uint64_t> next_{0};
  std::array<std::atomic<std::uint16_t>, kSize> owners_{};
};

} // namespace weir::shmem
