// Databases to which the children must keep no idle connection for a while, because a statement
// such as DROP DATABASE needs them to be unused. Any child may add one. All zeros is valid.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <string_view>

namespace weir::shmem {

// Times are milliseconds of the monotonic clock. A new entry replaces the oldest one.
class DatabaseRecalls {
public:
  void add(std::string_view database, std::int64_t until) {
    Entry& entry = entries_.at(next_++ % entries_.size());
    entry.name = hash(database);
    entry.until = until;
  }
  bool any(std::int64_t now) const {
    return std::ranges::any_of(entries_, [=](const Entry& entry) { return entry.until > now; });
  }
  bool contains(std::string_view database, std::int64_t now) const {
    return std::ranges::any_of(entries_, [&](const Entry& entry) {
      return entry.until > now && entry.name == hash(database);
    });
  }
  // Ends the recall early.
  void remove(std::string_view database) {
    for (Entry& entry : entries_) {
      if (entry.name == hash(database)) entry.until = 0;
    }
  }

private:
  struct Entry {
    std::atomic<std::size_t> name;
    std::atomic<std::int64_t> until;
  };
  static std::size_t hash(std::string_view name) { return std::hash<std::string_view>()(name); }

  std::array<Entry, 32> entries_{};
  std::atomic<std::size_t> next_{0};
};

} // namespace weir::shmem
