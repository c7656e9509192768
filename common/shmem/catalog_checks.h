// Records when each catalog object was last compared with the server, so that the children do not
// repeat each other's checks, and limits the rate of checks. There are no locks. An entry can be
// lost to a collision or to concurrent writers, which only repeats a check. Times are milliseconds
// of the monotonic clock. All zeros is a valid initial state.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <span>

namespace weir::shmem {

class CatalogChecks {
public:
  // What is recorded of an object. Each value only grows.
  enum class Mark : std::uint8_t {
    PrimaryTime,
    StandbyTime,
    StandbyLsn, // the object was unchanged on a standby that had replayed up to here
  };
  // Each has its own rate limit: the periodic checks on the two kinds of connection, and the checks
  // of strict reads that use only tables.
  enum class Lane : std::uint8_t { Client, Service, StrictTables };

  // `words` has one for each lane, and two for each entry.
  explicit CatalogChecks(std::span<std::uint64_t> words) : words_(words) {}

  // 0 if there is no entry.
  std::uint64_t get(std::uint64_t object, Mark mark) const {
    const std::uint64_t key = key_of(object, mark);
    const std::uint64_t value = word(index_of(key)).load();
    return word(index_of(key) + 1).load() == seal(key, value) ? value : 0;
  }
  void raise(std::uint64_t object, Mark mark, std::uint64_t value) const {
    if (get(object, mark) >= value) return;
    const std::uint64_t key = key_of(object, mark);
    word(index_of(key)).store(value);
    word(index_of(key) + 1).store(seal(key, value));
  }

  // The time that must pass until the checks so far are paid for.
  std::uint64_t debt(Lane lane, std::uint64_t now) const {
    return std::max(word(static_cast<std::size_t>(lane)).load(), now) - now;
  }
  void charge(Lane lane, std::uint64_t now, std::uint64_t time) const {
    word(static_cast<std::size_t>(lane)).store(now + debt(lane, now) + time);
  }

private:
  static constexpr std::size_t kLanes = 3;

  std::atomic_ref<std::uint64_t> word(std::size_t index) const {
    return std::atomic_ref<std::uint64_t>(words_[index]);
  }
  std::size_t index_of(std::uint64_t key) const {
    return kLanes + (2 * (key % ((words_.size() - kLanes) / 2)));
  }
  static std::uint64_t key_of(std::uint64_t object, Mark mark) {
    return object + static_cast<std::uint64_t>(mark);
  }
  // Stands beside a value, and shows that it is whole and belongs to the key.
  static std::uint64_t seal(std::uint64_t key, std::uint64_t value) {
    return (key * 0xD6E8FEB86659FD93) ^ (value * 0x9E3779B97F4A7C15);
  }

  std::span<std::uint64_t> words_;
};

} // namespace weir::shmem
