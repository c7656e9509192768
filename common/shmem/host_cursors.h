// The position in the host list of each [databases] entry, shared so that all children agree on the
// host in use. Any child advances it.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>

namespace weir::shmem {

class HostCursors {
public:
  // `key` is a hash of the entry and its route. Slots are never freed. When those near the key's
  // are taken, it shares one, and the entries then move each other to the next host.
  std::atomic<std::uint64_t>& of(std::uint64_t key) {
    constexpr std::size_t kProbes = 64;
    for (std::size_t i = 0; i < kProbes; ++i) {
      Slot& slot = slots_[(key + i) % slots_.size()];
      std::uint64_t owner = 0;
      if (slot.key.compare_exchange_strong(owner, key) || owner == key) return slot.position;
    }
    return slots_[key % slots_.size()].position;
  }

private:
  struct Slot {
    std::atomic<std::uint64_t> key{0};
    std::atomic<std::uint64_t> position{0};
  };
  std::array<Slot, 16384> slots_;
};

} // namespace weir::shmem
