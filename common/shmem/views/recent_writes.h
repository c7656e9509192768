// When each table was last written, shared by all children without a lock. causal_reads = global
// and dml_adaptive_global read it. Times are milliseconds of the machine's monotonic clock.
//
// The table has a fixed size and never loses a write: when an entry is evicted, its time counts for
// all keys. An entry is one word, changed by compare-and-swap, so a writer that dies leaves nothing
// half done. Keys with equal tags share an entry.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

namespace weir::shmem {

class RecentWrites {
public:
  struct Written {
    std::int64_t first = 0; // the start of the latest run of writes
    std::int64_t last = 0;  // 0: never
  };

  static std::size_t bytes_for(std::size_t entries);
  // Call once, before the first fork. `memory` must be zeroed and 8-byte aligned.
  static RecentWrites create(std::span<std::byte> memory, std::int64_t now);
  // The table that create() made in `memory`.
  static RecentWrites attach(std::span<std::byte> memory);

  std::int64_t created_at() const;

  // A pause of more than `gap` starts a new run of writes.
  void note(std::uint64_t key, std::int64_t now, std::int64_t gap) const;
  void note_everything(std::int64_t now) const;
  // A statement that is known to write, to any table. The time is 0 before the first.
  void note_known_write(std::int64_t now) const;
  std::int64_t last_known_write() const;
  // `last` is never earlier than a note() of the key that has returned.
  Written find(std::uint64_t key) const;

private:
  struct Header;
  struct Slot;
  explicit RecentWrites(Header* header) : header_(header) {}
  Slot& slot(std::uint64_t key, std::size_t probe) const;
  bool try_note(std::uint64_t key, std::int64_t now, std::int64_t gap) const;

  Header* header_;
};

std::uint64_t written_key(std::string_view database, std::string_view name);

} // namespace weir::shmem
