// A value that one process writes and all others read: two copies and an index. Both are moved as
// relaxed atomic words. A reader whose copy was written again meanwhile notices it and tries once
// more, a bounded number of times; then it keeps what it read last. A writer that dies in the
// middle leaves a scribbled copy that nobody looks at: readers go on with the one before, at no
// cost.
//
// Memory of all zeros is a valid Published that holds a T of all zeros, so that a big table of rows
// need not be touched before it is used.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <type_traits>

namespace weir::shmem {

using Word = std::atomic<std::uint64_t>;
static_assert(Word::is_always_lock_free, "shared memory needs atomics without locks");

// These two copy as many bytes as WORDS has, and order nothing. MIDWAY runs when half of them are
// copied: for tests, which kill or pause the process there.
void store_words(std::span<Word> words, const void* from, auto... midway) {
  for (std::size_t i = 0; i < words.size(); ++i) {
    if (i == words.size() / 2) (midway(), ...);
    std::uint64_t word = 0;
    std::memcpy(&word, static_cast<const char*>(from) + i * sizeof word, sizeof word);
    words[i].store(word, std::memory_order_relaxed);
  }
}
void load_words(std::span<const Word> words, void* into, auto... midway) {
  for (std::size_t i = 0; i < words.size(); ++i) {
    if (i == words.size() / 2) (midway(), ...);
    const std::uint64_t word = words[i].load(std::memory_order_relaxed);
    std::memcpy(static_cast<char*>(into) + i * sizeof word, &word, sizeof word);
  }
}

template <typename T> class Published {
  static_assert(std::is_trivially_copyable_v<T>);
  static constexpr std::size_t kWords = (sizeof(T) + 7) / 8;
  static constexpr int kTries = 100;

public:
  // The writer only.
  void publish(const T& value, auto... midway) {
    std::uint64_t words[kWords];
    words[kWords - 1] = 0;
    std::memcpy(words, &value, sizeof(T));
    write_copy([&](std::span<Word> copy) { store_words(copy, words, midway...); });
  }

  // Anybody. True: INTO is the newest value. False: the writer was too quick every time, INTO is
  // untouched and so still the caller's last good copy.
  bool read(T& into, auto... midway) const {
    std::uint64_t words[kWords];
    const auto load = [&](std::span<const Word> copy) { load_words(copy, words, midway...); };
    if (!read_copy(load)) return false;
    std::memcpy(static_cast<void*>(&into), words, sizeof(T));
    return true;
  }
  // The newest value, or T{} if read() fails.
  T get() const {
    T value{};
    read(value);
    return value;
  }

protected:
  std::uint64_t sequence() const { return sequence_.load(std::memory_order_acquire); }
  void write_copy(auto store) {
    const std::uint64_t next = sequence_.load(std::memory_order_relaxed) + 1;
    // Readers that still look at this older copy must learn that it is being written, before the
    // first word changes.
    writing_.store(next, std::memory_order_relaxed);
    std::atomic_thread_fence(std::memory_order_release);
    store(copies_[next & 1U]);
    sequence_.store(next, std::memory_order_release);
  }
  // True if the last call of LOAD has seen a whole value.
  bool read_copy(auto load) const {
    for (int i = 0; i < kTries; ++i) {
      const std::uint64_t newest = sequence();
      load(copies_[newest & 1U]);
      std::atomic_thread_fence(std::memory_order_acquire);
      // This copy is written again two steps on, not one.
      if (writing_.load(std::memory_order_relaxed) <= newest + 1) return true;
    }
    return false;
  }

private:
  // of the newest whole value; its lowest bit says which copy
  Word sequence_{0};
  Word writing_{0}; // sequence_, or one more while that is being written
  Word copies_[2][kWords] = {};
};

} // namespace weir::shmem
