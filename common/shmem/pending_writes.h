// The tables of writes that may have committed although no child has read their outcome yet, and
// when a client could last have learned of such a write. Shared by all children without a lock.
// Keys are those of RecentWrites, and times are milliseconds of the machine's monotonic clock.
//
// Keys are hashed into a fixed number of buckets, so the table is never full. Keys that share a
// bucket count as pending together. Each child has its own bits in a bucket, so the marks of a
// child that died can be found.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <span>

namespace weir::shmem {

// What may reveal another session's commit to a client.
enum class Cue : std::uint8_t {
  AnyWrite, // the reply to a write, which may have waited for a row or a unique key
  Explicit, // a notification, or the reply to a statement that may have asked for a lock
};

class PendingWrites {
public:
  static constexpr std::size_t kBuckets = 4096;
  // These bits must be equal in all keys of one database. They select the times of its cues.
  static constexpr unsigned kDatabaseShift = 32;
  static constexpr std::uint64_t kDatabaseBits = std::uint64_t{0xFF} << kDatabaseShift;
  // How long the marks of a dead child outlive the last sign of its server processes.
  static constexpr std::int64_t kOrphanGrace = 5000;

  static std::size_t bytes_for(int children);
  static std::size_t bucket_of(std::uint64_t key) { return (key >> 1U) % kBuckets; }

  // `memory` has bytes_for(children) bytes and is 8-byte aligned. All zeros is an empty table.
  PendingWrites(std::span<std::byte> memory, int children);

  // `cue` is the weakest one that counts for the write. Marks are not counted: the child must
  // unmark only after its last write in that bucket, and after noting the write in RecentWrites.
  void mark(int child, std::uint64_t key, Cue cue) const;
  void unmark(int child, std::uint64_t key, Cue cue) const;
  bool is_marked(std::uint64_t key, Cue cue) const;

  // `key` is any key of the database. Call before the client can see the cue.
  void note_cue(std::uint64_t key, Cue cue, std::int64_t now) const;
  // The time of the last cue that is at least that strong; 0 if there was none.
  std::int64_t last_cue(std::uint64_t key, Cue cue) const;

  // A pending write to the key that a client knows of had committed by this time; 0 if there is
  // none. Call before RecentWrites::find(), or a write that completes meanwhile is in neither.
  std::int64_t revealed_at(std::uint64_t key) const;

  // The same for every pending write, known or not: it may commit until this time, which can be in
  // the future.
  std::int64_t pending_until(std::uint64_t key) const;

  // The parent, when a child is gone. Its writes count as completed at `now`, and stay pending
  // for kOrphanGrace, because their server processes may still run.
  void orphan(int child, std::int64_t now) const;
  // Health: a server process of a dead child may have been running at `now`.
  void extend_orphans(std::int64_t now) const;

private:
  using Word = std::atomic<std::uint64_t>;
  Word& cue_time(std::uint64_t key, Cue cue) const;
  Word& orphaned_at(std::size_t bucket) const;
  std::span<Word> holders(std::size_t bucket, Cue cue) const;

  Word* words_;
  std::size_t holder_words_; // for one bit of each child
};

} // namespace weir::shmem
