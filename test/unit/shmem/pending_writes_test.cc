#include "common/shmem/pending_writes.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

namespace weir::shmem {
namespace {

constexpr int kChildren = 130; // their bits take three words
constexpr std::uint64_t kOrders = 10;
constexpr std::uint64_t kItems = 20;
constexpr std::uint64_t kOtherDatabase = std::uint64_t{1} << PendingWrites::kDatabaseShift;

class PendingWritesTest : public testing::Test {
protected:
  std::vector<std::uint64_t> words_ =
      std::vector<std::uint64_t>(PendingWrites::bytes_for(kChildren) / 8);
  PendingWrites table_{std::as_writable_bytes(std::span(words_)), kChildren};
};

TEST_F(PendingWritesTest, AMarkCountsOnlyFromACueOfItsDatabase) {
  table_.mark(0, kOrders, Cue::AnyWrite);
  table_.note_cue(kOtherDatabase, Cue::Explicit, 900);
  EXPECT_EQ(table_.revealed_at(kOrders), 0);
  table_.note_cue(kItems, Cue::AnyWrite, 1000);
  EXPECT_EQ(table_.revealed_at(kOrders), 1000);
  EXPECT_EQ(table_.revealed_at(kItems), 0);
  table_.note_cue(kItems, Cue::Explicit, 1100);
  table_.note_cue(kItems, Cue::Explicit, 1050);
  EXPECT_EQ(table_.revealed_at(kOrders), 1100);
  table_.unmark(0, kOrders, Cue::AnyWrite);
  EXPECT_EQ(table_.revealed_at(kOrders), 0);
}

TEST_F(PendingWritesTest, ANarrowMarkIgnoresWrites) {
  table_.mark(0, kOrders, Cue::Explicit);
  table_.note_cue(kOrders, Cue::Explicit, 1000);
  table_.note_cue(kOrders, Cue::AnyWrite, 2000);
  EXPECT_EQ(table_.revealed_at(kOrders), 1000);
  table_.mark(1, kOrders, Cue::AnyWrite);
  EXPECT_EQ(table_.revealed_at(kOrders), 2000);
}

TEST_F(PendingWritesTest, EachChildHasItsOwnMark) {
  for (int child = 0; child < kChildren; ++child) table_.mark(child, kOrders, Cue::AnyWrite);
  for (int child = 0; child < kChildren; ++child) {
    EXPECT_TRUE(table_.is_marked(kOrders, Cue::AnyWrite)) << child;
    EXPECT_FALSE(table_.is_marked(kOrders, Cue::Explicit));
    table_.unmark(child, kOrders, Cue::AnyWrite);
  }
  EXPECT_FALSE(table_.is_marked(kOrders, Cue::AnyWrite));
}

TEST_F(PendingWritesTest, MoreKeysThanBucketsLoseNoMark) {
  constexpr std::uint64_t kKeys = 4 * PendingWrites::kBuckets;
  table_.note_cue(0, Cue::Explicit, 1000);
  for (std::uint64_t key = 0; key < kKeys; ++key) table_.mark(kChildren - 1, key, Cue::Explicit);
  for (std::uint64_t key = 0; key < kKeys; ++key) ASSERT_EQ(table_.revealed_at(key), 1000);
  for (std::uint64_t key = 0; key < kKeys; ++key) table_.unmark(kChildren - 1, key, Cue::Explicit);
  for (std::uint64_t key = 0; key < kKeys; ++key) ASSERT_EQ(table_.revealed_at(key), 0);
}

TEST_F(PendingWritesTest, TheMarksOfADeadChildLastAsLongAsItsServerProcesses) {
  table_.mark(70, kOrders, Cue::Explicit);
  table_.mark(6, kItems, Cue::AnyWrite);
  table_.orphan(70, 1000);
  EXPECT_FALSE(table_.is_marked(kOrders, Cue::Explicit));
  EXPECT_TRUE(table_.is_marked(kItems, Cue::AnyWrite));
  EXPECT_EQ(table_.revealed_at(kOrders), 1000);
  table_.note_cue(0, Cue::AnyWrite, 2000);
  EXPECT_EQ(table_.revealed_at(kOrders), 2000);
  table_.extend_orphans(50'000);
  table_.note_cue(0, Cue::AnyWrite, 51'000);
  EXPECT_EQ(table_.revealed_at(kOrders), 51'000);
  table_.note_cue(0, Cue::Explicit, 900'000);
  EXPECT_EQ(table_.revealed_at(kOrders), 50'000 + PendingWrites::kOrphanGrace);
}

} // namespace
} // namespace weir::shmem
