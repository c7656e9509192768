#include "common/shmem/views/recent_writes.h"

#include <gtest/gtest.h>

#include <atomic>
#include <string>
#include <thread>
#include <vector>

namespace weir::shmem {
namespace {

struct Memory {
  explicit Memory(std::size_t entries, std::int64_t now = 1000)
      : words(RecentWrites::bytes_for(entries) / 8), table(RecentWrites::create(bytes(), now)) {}
  std::span<std::byte> bytes() { return std::as_writable_bytes(std::span(words)); }
  std::vector<std::uint64_t> words;
  RecentWrites table;
};

std::uint64_t key(int n) {
  return written_key("db", "t" + std::to_string(n));
}

TEST(RecentWrites, FindsWhatWasNoted) {
  Memory memory(64);
  EXPECT_EQ(memory.table.find(key(1)).last, 0);
  memory.table.note(key(1), 1500, 100);
  const RecentWrites other = RecentWrites::attach(memory.bytes());
  EXPECT_EQ(other.find(key(1)).first, 1500);
  EXPECT_EQ(other.find(key(1)).last, 1500);
  EXPECT_EQ(other.find(key(2)).last, 0);
  EXPECT_EQ(other.created_at(), 1000);
}

TEST(RecentWrites, ARunOfWritesHasABegin) {
  Memory memory(64);
  for (const std::int64_t now : {2000, 2050, 2150}) memory.table.note(key(1), now, 100);
  EXPECT_EQ(memory.table.find(key(1)).first, 2000);
  EXPECT_EQ(memory.table.find(key(1)).last, 2150);
  memory.table.note(key(1), 2251, 100);
  EXPECT_EQ(memory.table.find(key(1)).first, 2251);
}

TEST(RecentWrites, ADelayedWriterDoesNotMoveTheTimeBack) {
  Memory memory(64);
  memory.table.note(key(1), 2000, 100);
  memory.table.note(key(1), 1990, 100);
  EXPECT_EQ(memory.table.find(key(1)).last, 2000);
}

TEST(RecentWrites, TheOldestEntryIsEvictedAndCountsForAllKeys) {
  Memory memory(16);
  for (int n = 0; n < 16; ++n) memory.table.note(key(n), 5000 + n, 100);
  EXPECT_EQ(memory.table.find(key(100)).last, 0);
  memory.table.note(key(16), 6000, 100);
  EXPECT_EQ(memory.table.find(key(16)).last, 6000);
  EXPECT_EQ(memory.table.find(key(0)).last, 5000);
  EXPECT_EQ(memory.table.find(key(1)).last, 5001);
  EXPECT_EQ(memory.table.find(key(100)).last, 5000);
}

TEST(RecentWrites, TimesDoNotWrapAfterMonths) {
  constexpr std::int64_t kYear = 365LL * 24 * 3600 * 1000;
  Memory memory(64);
  memory.table.note(key(1), 2000, 100);
  memory.table.note(key(2), kYear, 100);
  EXPECT_EQ(memory.table.find(key(1)).last, 2000);
  EXPECT_EQ(memory.table.find(key(2)).last, kYear);
  memory.table.note_everything(kYear - 1);
  EXPECT_EQ(memory.table.find(key(1)).last, kYear - 1);
}

// There are more keys than entries, so the threads evict each other's all the time.
TEST(RecentWrites, ManyWriters) {
  Memory memory(64);
  std::atomic<int> missed{0};
  std::atomic<std::int64_t> ticks{40'000};
  std::vector<std::thread> threads;
  for (int thread = 0; thread < 4; ++thread) {
    threads.emplace_back([&, thread] {
      for (int i = 0; i < 20000; ++i) {
        const std::int64_t now = ++ticks / 4;
        const std::uint64_t mine = key(thread * 25 + i % 50);
        memory.table.note(mine, now, 20);
        if (memory.table.find(mine).last < now) ++missed;
      }
    });
  }
  for (auto& thread : threads) thread.join();
  EXPECT_EQ(missed, 0);
}

TEST(WrittenKey, TellsNamesApart) {
  EXPECT_NE(written_key("a", "bc"), written_key("ab", "c"));
  EXPECT_NE(written_key("a", ""), written_key("", "a"));
  EXPECT_EQ(written_key("a", "b"), written_key("a", "b"));
}

} // namespace
} // namespace weir::shmem
