#include "child/routing/sequence_readers.h"

#include <gtest/gtest.h>

namespace weir::child {
namespace {

TEST(SequenceReaders, HoldsOnTrialUntilThatWasInVain) {
  SequenceReaders readers;
  EXPECT_EQ(readers.hold_time(7, false).count(), 0);
  for (int i = 0; i < 10; ++i) {
    EXPECT_EQ(readers.hold_time(7, true).count(), 200);
    readers.on_miss(7);
  }
  EXPECT_EQ(readers.hold_time(7, true).count(), 0);
  EXPECT_EQ(readers.hold_time(8, true).count(), 200);
}

TEST(SequenceReaders, AReadCountsForAHundredInserts) {
  SequenceReaders readers;
  readers.on_read(7);
  for (int i = 0; i < 100; ++i) {
    EXPECT_EQ(readers.hold_time(7, false).count(), 1000);
    readers.on_miss(7);
  }
  EXPECT_EQ(readers.hold_time(7, true).count(), 0);
}

TEST(SequenceReaders, ATableThatLosesItsSlotIsOnTrialAgain) {
  SequenceReaders readers;
  readers.on_read(7);
  for (std::uint64_t table = 8; table < 10000; ++table) readers.on_miss(table);
  EXPECT_EQ(readers.hold_time(7, true).count(), 200);
}

} // namespace
} // namespace weir::child
