#include "common/base/wal_history.h"

#include <gtest/gtest.h>

#include "common/base/lsn.h"
#include "common/shmem/views/wal_positions.h"

namespace weir {
namespace {

TEST(WalHistory, TheHorizonIsTheLatestReplayedSample) {
  WalHistory history;
  EXPECT_EQ(history.horizon(1000, 1), 0);
  for (const WalSample sample : {WalSample{10, 100, 1}, {20, 200, 1}, {30, 200, 1}, {40, 300, 1}})
    history.add(sample);
  for (const auto& [replayed, horizon] :
       {std::pair{99U, 0}, {100U, 10}, {199U, 10}, {200U, 30}, {300U, 40}, {999U, 40}})
    EXPECT_EQ(history.horizon(replayed, 1), horizon) << replayed;
}

TEST(WalHistory, AFailoverDropsWhatDidNotSurvive) {
  WalHistory history;
  for (const WalSample sample : {WalSample{10, 100, 1}, {20, 500, 1}, {30, 250, 2}})
    history.add(sample);
  EXPECT_EQ(history.horizon(250, 2), 30);
  EXPECT_EQ(history.horizon(249, 2), 10);
  EXPECT_EQ(history.horizon(500, 1), 10) << "it has diverged on the old timeline";
}

TEST(WalHistory, ThinningNeverOverstatesAHorizon) {
  WalHistory history;
  for (std::uint64_t i = 1; i <= 100'000; ++i) history.add({static_cast<std::int64_t>(i), i, 1});
  EXPECT_LE(history.size(), 4096U);
  for (std::uint64_t lsn = 1; lsn <= 100'000; lsn += 997) {
    EXPECT_LE(history.horizon(lsn, 1), static_cast<std::int64_t>(lsn));
    EXPECT_GT(history.horizon(lsn, 1), 0);
  }
  EXPECT_EQ(history.horizon(99'000, 1), 99'000);
}

TEST(WalHistory, APositionBehindAPageHeaderIsTheStartOfThePage) {
  for (const auto& [offset, end] : {std::pair{0U, 0U}, {24U, 0U}, {40U, 0U}, {48U, 48U}})
    EXPECT_EQ(record_end(8192 + offset, 8192), 8192 + end);
  EXPECT_EQ(record_end(8192 + 24, 16384), 8192U + 24);
}

TEST(SampleRequests, OnlyANewRequestWakesASleepingSampler) {
  shmem::SampleRequests requests;
  EXPECT_FALSE(requests.after_write(5));
  requests.set_sleeping(true);
  EXPECT_FALSE(requests.after_write(5));
  EXPECT_TRUE(requests.after_write(6));
  EXPECT_FALSE(requests.after_write(7));
  EXPECT_EQ(requests.write(), 7);
}

TEST(SampleRequests, ReadsShareOneWakeUpAndEachChildGetsOneAnswer) {
  shmem::SampleRequests requests;
  requests.set_accepts_barrier(true);
  EXPECT_TRUE(requests.barrier(10, 2));
  EXPECT_FALSE(requests.barrier(11, 3));
  EXPECT_EQ(requests.take_waiting_reads(), 5U);
  for (const int child : {0, 63, 64, 64, 3999}) requests.subscribe(child);
  std::vector<int> woken;
  for (int round = 0; round < 2; ++round)
    requests.take_subscribers(4000, [&](int child) { woken.push_back(child); });
  EXPECT_EQ(woken, (std::vector{0, 63, 64, 3999}));
}

TEST(Lsn, ReadsAndWritesTheNotationOfPostgres) {
  EXPECT_EQ(parse_lsn("16/b374D848"), 0x16B374D848U);
  EXPECT_EQ(format_lsn(0x16B374D848U), "16/B374D848");
  EXPECT_EQ(parse_lsn("FFFFFFFF/FFFFFFFF"), UINT64_MAX);
  for (const char* text :
       {"", "/", "1/", "/1", "1", "g/1", "-1/1", " 1/1", "1/1 ", "1/1/1", "0x1/1", "100000000/0"})
    EXPECT_FALSE(parse_lsn(text)) << text;
}

} // namespace
} // namespace weir
