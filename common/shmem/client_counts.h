// How many logged-in clients one child has for each database and each user, so that a login can
// check the client limits without reading every session row. Only that child writes, and the parent
// after its death. All zeros is an empty table.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <optional>
#include <string_view>

namespace weir::shmem {

class ClientCounts {
public:
  static constexpr std::size_t kEntries = 4096;
  // A hash of a name; never 0.
  using Key = std::uint64_t;
  static Key database_key(std::string_view name);
  static Key user_key(std::string_view name);

  // Where a client is counted.
  using Place = std::uint16_t;
  // Never fails: a client for whose key there is no room is counted as overflow.
  Place add(Key key);
  void remove(Place place);
  // Nothing if an overflow may include clients of `key`: the caller must count the session rows.
  std::optional<std::uint32_t> count(Key key) const;
  void reset();

private:
  static constexpr std::size_t kProbes = 32;
  static constexpr Place kOverflow = kEntries;

  // An entry without clients can get another key. It never becomes unused again, so a search ends
  // at the first unused one.
  struct Entry {
    std::atomic<Key> key{0};
    std::atomic<std::uint32_t> clients{0};
  };

  std::atomic<std::uint32_t> overflow_{0};
  std::array<Entry, kEntries> entries_{};
};

} // namespace weir::shmem
