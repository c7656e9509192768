#include "common/shmem/pending_writes.h"

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <new>
#include <span>

#include "common/base/atomic_max.h"
#include "common/base/check.h"

namespace weir::shmem {
namespace {

// The words are: the time until which orphans may run, the times of the cues, and the buckets.
// A bucket has the time at which it was last orphaned, and the children's bits for each cue.
constexpr std::size_t kCues = 2;
constexpr std::size_t kDatabases =
    (PendingWrites::kDatabaseBits >> PendingWrites::kDatabaseShift) + 1;
constexpr std::size_t kOrphansUntil = 0;
constexpr std::size_t kFirstCueTime = 8; // on another cache line
constexpr std::size_t kFirstBucket = kFirstCueTime + kDatabases * kCues;
constexpr std::size_t kChildrenInWord = 64;

std::size_t holder_words_for(int children) {
  return (static_cast<std::size_t>(children) + kChildrenInWord - 1) / kChildrenInWord;
}
std::size_t bucket_words(std::size_t holder_words) {
  return 1 + kCues * holder_words;
}
std::size_t child_word(int child) {
  return static_cast<std::size_t>(child) / kChildrenInWord;
}
std::uint64_t child_bit(int child) {
  return std::uint64_t{1} << (static_cast<std::size_t>(child) % kChildrenInWord);
}
std::int64_t load_time(const std::atomic<std::uint64_t>& word) {
  return static_cast<std::int64_t>(word.load());
}
void raise_time(std::atomic<std::uint64_t>& word, std::int64_t time) {
  raise_to(word, static_cast<std::uint64_t>(time));
}

} // namespace

std::size_t PendingWrites::bytes_for(int children) {
  return sizeof(Word) * (kFirstBucket + kBuckets * bucket_words(holder_words_for(children)));
}

PendingWrites::PendingWrites(std::span<std::byte> memory, int children)
    : words_(std::launder(reinterpret_cast<Word*>(memory.data()))),
      holder_words_(holder_words_for(children)) {
  WEIR_CHECK(memory.size() >= bytes_for(children));
}

PendingWrites::Word& PendingWrites::cue_time(std::uint64_t key, Cue cue) const {
  const std::size_t database = (key & kDatabaseBits) >> kDatabaseShift;
  return words_[kFirstCueTime + database * kCues + static_cast<std::size_t>(cue)];
}

PendingWrites::Word& PendingWrites::orphaned_at(std::size_t bucket) const {
  return words_[kFirstBucket + bucket * bucket_words(holder_words_)];
}

std::span<PendingWrites::Word> PendingWrites::holders(std::size_t bucket, Cue cue) const {
  return {&orphaned_at(bucket) + 1 + static_cast<std::size_t>(cue) * holder_words_, holder_words_};
}

void PendingWrites::mark(int child, std::uint64_t key, Cue cue) const {
  holders(bucket_of(key), cue)[child_word(child)] |= child_bit(child);
}

void PendingWrites::unmark(int child, std::uint64_t key, Cue cue) const {
  holders(bucket_of(key), cue)[child_word(child)] &= ~child_bit(child);
}

bool PendingWrites::is_marked(std::uint64_t key, Cue cue) const {
  return std::ranges::any_of(holders(bucket_of(key), cue),
                             [](const Word& word) { return word.load() != 0; });
}

void PendingWrites::note_cue(std::uint64_t key, Cue cue, std::int64_t now) const {
  raise_time(cue_time(key, Cue::AnyWrite), now);
  if (cue == Cue::Explicit) raise_time(cue_time(key, Cue::Explicit), now);
}

std::int64_t PendingWrites::last_cue(std::uint64_t key, Cue cue) const {
  return load_time(cue_time(key, cue));
}

std::int64_t PendingWrites::revealed_at(std::uint64_t key) const {
  std::int64_t revealed = 0;
  if (is_marked(key, Cue::AnyWrite)) {
    revealed = last_cue(key, Cue::AnyWrite);
  } else if (is_marked(key, Cue::Explicit)) {
    revealed = last_cue(key, Cue::Explicit);
  }
  // After the marks, because orphan() sets this before it clears them.
  const std::int64_t orphaned = load_time(orphaned_at(bucket_of(key)));
  if (orphaned == 0) return revealed;
  const std::int64_t ended = load_time(words_[kOrphansUntil]);
  return std::max({revealed, orphaned, std::min(last_cue(key, Cue::AnyWrite), ended)});
}

std::int64_t PendingWrites::pending_until(std::uint64_t key) const {
  // A mark can move between the two cues meanwhile. The third test finds one that the others miss.
  if (is_marked(key, Cue::Explicit) || is_marked(key, Cue::AnyWrite) ||
      is_marked(key, Cue::Explicit))
    return INT64_MAX;
  return load_time(orphaned_at(bucket_of(key))) == 0 ? 0 : load_time(words_[kOrphansUntil]);
}

void PendingWrites::orphan(int child, std::int64_t now) const {
  for (std::size_t bucket = 0; bucket < kBuckets; ++bucket) {
    for (const Cue cue : {Cue::AnyWrite, Cue::Explicit}) {
      Word& word = holders(bucket, cue)[child_word(child)];
      if ((word.load() & child_bit(child)) == 0) continue;
      extend_orphans(now);
      raise_time(orphaned_at(bucket), now);
      word &= ~child_bit(child);
    }
  }
}

void PendingWrites::extend_orphans(std::int64_t now) const {
  raise_time(words_[kOrphansUntil], now + kOrphanGrace);
}

} // namespace weir::shmem
