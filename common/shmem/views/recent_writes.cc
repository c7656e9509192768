#include "common/shmem/views/recent_writes.h"

#include <algorithm>
#include <atomic>
#include <new>

#include "common/base/atomic_max.h"
#include "common/base/check.h"

namespace weir::shmem {
namespace {

constexpr std::size_t kProbes = 16;
constexpr std::size_t kMaxEntries = 1U << 20U;

// A word is a tag and a time. 40 bits of milliseconds last 34 years from the machine's start.
constexpr unsigned kTimeBits = 40;
constexpr std::uint64_t kTimeMask = (std::uint64_t{1} << kTimeBits) - 1;

std::uint64_t word_of(std::uint64_t key, std::int64_t time) {
  return (key & ~kTimeMask) | (static_cast<std::uint64_t>(time) & kTimeMask);
}
bool has_tag(std::uint64_t word, std::uint64_t key) {
  return word != 0 && ((word ^ key) & ~kTimeMask) == 0;
}
std::int64_t time_of(std::uint64_t word) {
  return static_cast<std::int64_t>(word & kTimeMask);
}

} // namespace

struct RecentWrites::Slot {
  std::atomic<std::uint64_t> last;  // tag and time
  std::atomic<std::uint64_t> first; // counts with the same tag only
};

struct RecentWrites::Header {
  std::uint64_t entries;
  std::int64_t created_at;
  std::atomic<std::int64_t> everything_at; // 0: never
  std::atomic<std::int64_t> known_write_at;
};

std::size_t RecentWrites::bytes_for(std::size_t entries) {
  return sizeof(Header) + std::clamp(entries, kProbes, kMaxEntries) * sizeof(Slot);
}

RecentWrites RecentWrites::create(std::span<std::byte> memory, std::int64_t now) {
  static_assert(std::atomic<std::uint64_t>::is_always_lock_free && alignof(Header) == 8 &&
                sizeof(Header) % 8 == 0);
  WEIR_CHECK(memory.size() >= bytes_for(0));
  auto* header = reinterpret_cast<Header*>(memory.data());
  header->entries = std::min((memory.size() - sizeof(Header)) / sizeof(Slot), kMaxEntries);
  header->created_at = now;
  // the slots are valid as zeros: not touching them costs no memory
  return RecentWrites(header);
}

RecentWrites RecentWrites::attach(std::span<std::byte> memory) {
  return RecentWrites(std::launder(reinterpret_cast<Header*>(memory.data())));
}

std::int64_t RecentWrites::created_at() const {
  return header_->created_at;
}

RecentWrites::Slot& RecentWrites::slot(std::uint64_t key, std::size_t probe) const {
  const std::uint32_t index = static_cast<std::uint32_t>(key + probe);
  return std::launder(reinterpret_cast<Slot*>(header_ + 1))[index % header_->entries];
}

// False if another writer interfered.
bool RecentWrites::try_note(std::uint64_t key, std::int64_t now, std::int64_t gap) const {
  const std::uint64_t word = word_of(key, now);
  Slot* oldest = nullptr;
  std::uint64_t evicted = 0;
  for (std::size_t probe = 0; probe < kProbes; ++probe) {
    Slot& one = slot(key, probe);
    std::uint64_t seen = one.last.load();
    if (has_tag(seen, key)) {
      if (now - time_of(seen) > gap) one.first.store(word, std::memory_order_relaxed);
      return time_of(seen) >= now || one.last.compare_exchange_strong(seen, word);
    }
    if (oldest == nullptr || time_of(seen) < time_of(evicted)) {
      oldest = &one;
      evicted = seen;
    }
    if (seen == 0) break; // slots are never emptied, so the key is not behind this one
  }
  note_everything(time_of(evicted)); // first, so that no reader misses both
  if (!oldest->last.compare_exchange_strong(evicted, word)) return false;
  oldest->first.store(word, std::memory_order_relaxed);
  return true;
}

void RecentWrites::note(std::uint64_t key, std::int64_t now, std::int64_t gap) const {
  constexpr int kAttempts = 16;
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    if (try_note(key, now, gap)) return;
  }
  note_everything(now);
}

void RecentWrites::note_everything(std::int64_t now) const {
  raise_to(header_->everything_at, now);
}

void RecentWrites::note_known_write(std::int64_t now) const {
  raise_to(header_->known_write_at, now);
}

std::int64_t RecentWrites::last_known_write() const {
  return header_->known_write_at;
}

RecentWrites::Written RecentWrites::find(std::uint64_t key) const {
  Written written;
  for (std::size_t probe = 0; probe < kProbes; ++probe) {
    const Slot& one = slot(key, probe);
    const std::uint64_t seen = one.last.load();
    if (seen == 0) break;
    // Two children may have added the key at the same time.
    if (!has_tag(seen, key) || time_of(seen) <= written.last) continue;
    const std::uint64_t first = one.first.load(std::memory_order_relaxed);
    written = {time_of(has_tag(first, key) ? first : seen), time_of(seen)};
  }
  const std::int64_t everything = header_->everything_at.load();
  return everything > written.last ? Written{everything, everything} : written;
}

std::uint64_t written_key(std::string_view database, std::string_view name) {
  std::uint64_t hash = 0xCBF29CE484222325;
  const auto add = [&](unsigned char byte) { hash = (hash ^ byte) * 0x100000001B3; };
  for (const char c : database) add(static_cast<unsigned char>(c));
  add(0);
  for (const char c : name) add(static_cast<unsigned char>(c));
  hash ^= hash >> 33U;
  hash *= 0xFF51AFD7ED558CCD;
  hash ^= hash >> 33U;
  hash *= 0xC4CEB9FE1A85EC53;
  return hash ^ (hash >> 33U);
}

} // namespace weir::shmem
