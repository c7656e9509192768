#include "lb/scheduler.h"

#include <gtest/gtest.h>

namespace weir::lb {
namespace {

using enum Lack;
constexpr std::int64_t kMs = 1000;
constexpr PrimaryOption kIdle{0, 300};
constexpr PrimaryOption kBusy{0, 80 * kMs};

struct Case {
  const char* name;
  ReadRequest read;
  PrimaryOption primary;
  std::vector<StandbyOption> standbys;
  const char* expected;
};

void check(const std::vector<Case>& cases) {
  for (const Case& one : cases) {
    const Placement got = place_read(one.read, one.primary, one.standbys);
    EXPECT_EQ(got.waits() ? "wait " + std::to_string(got.awaited)
                          : "run " + std::to_string(got.node),
              one.expected)
        << one.name;
  }
}

TEST(Scheduler, LoadDecidesWhetherAReadWaits) {
  const StandbyOption late{1, Write, 20 * kMs};
  check({
      {"an idle primary", {1}, kIdle, {late}, "run 0"},
      {"a busy primary", {1}, kBusy, {late}, "wait 1"},
      {"hardly any lag", {1}, kIdle, {{1, Write, kMs}}, "wait 1"},
      {"much lag", {1}, kBusy, {{1, Write, 500 * kMs}}, "run 0"},
      {"all nodes are busy", {1}, kBusy, {{1, Write, 20 * kMs, 80 * kMs}}, "wait 1"},
      {"slowness alone", {1}, {0, 300, false}, {{1, Write, 9 * kMs, 900 * kMs}}, "wait 1"},
      {"a report", {.assigned = 1, .usual_time = 900 * kMs}, kIdle, {late}, "wait 1"},
      {"another standby has it", {1}, kBusy, {late, {2}}, "run 2"},
      {"but is overloaded", {1}, kIdle, {late, {2, Nothing, 0, 90 * kMs}}, "wait 1"},
      {"another will have it first", {1}, kBusy, {late, {2, Write, 5 * kMs}}, "wait 2"},
      {"a wrong estimate", {.assigned = 1, .waited = 90 * kMs}, kIdle, {{1, Write}}, "run 0"},
      {"never for long", {.assigned = 1, .waited = 2000 * kMs}, {0, INT32_MAX}, {late}, "run 0"},
      {"no progress", {1}, {0, INT32_MAX}, {{1, Write, kEndlessWait}}, "run 0"},
      {"a frozen primary", {1}, {0, 0, true, true}, {{1, Barrier, kEndlessWait}}, "wait 1"},
      {"no primary", {1}, {}, {late}, "run -1"},
      {"a transaction", {.assigned = 1, .in_transaction = true}, kBusy, {late}, "wait 1"},
      {"it moves to an idle one", {.assigned = 1, .in_transaction = true}, kIdle, {late}, "run 0"},
  });
}

TEST(Scheduler, ASessionMovesOnceItsDetoursHaveCostAsMuch) {
  const StandbyOption late{1, EarlierRead, 20 * kMs};
  const PrimaryOption trap{.node = 0, .return_wait = 20 * kMs};
  check({
      {"on the primary", {1, 0}, kIdle, {late}, "run 0"},
      {"long enough",
       {.assigned = 1, .previous = 0, .patience = 20 * kMs},
       kIdle,
       {late},
       "wait 1"},
      {"never for seconds",
       {.assigned = 1, .patience = INT32_MAX},
       kIdle,
       {{1, EarlierRead, 600 * kMs}},
       "run 0"},
      {"on a standby", {1, 2}, kIdle, {late, {2}}, "run 2"},
      {"long enough there",
       {.assigned = 1, .previous = 2, .patience = 20 * kMs},
       kIdle,
       {late, {2}},
       "wait 1"},
      {"to the primary", {0, 2}, kIdle, {{2}}, "run 0"},
      {"the return is expensive", {0, 2}, trap, {{2}}, "run 2"},
      {"but due", {.assigned = 0, .previous = 2, .patience = 20 * kMs}, trap, {{2}}, "run 0"},
  });
  EXPECT_LT(added_patience({300, 900, 400}), 50);
  EXPECT_GT(added_patience({300, 9 * kMs, 400}), 5 * kMs);
  EXPECT_EQ(added_patience({.pause = 20 * kMs, .has_weight = false}), kMs);
}

TEST(Scheduler, ATimeoutReplacesTheCosts) {
  const auto read = [](std::int64_t timeout, std::int64_t waited, bool strict = false,
                       bool in_transaction = false) {
    return ReadRequest{.assigned = 1,
                       .waited = waited * kMs,
                       .timeout = timeout * kMs,
                       .strict = strict,
                       .in_transaction = in_transaction};
  };
  check({
      {"zero", read(0, 0), kBusy, {{1, Write}}, "run 0"},
      {"zero allows a move", read(0, 0), kIdle, {{1, EarlierRead}}, "wait 1"},
      {"within it", read(9, 8), kIdle, {{1, Write, kEndlessWait}}, "wait 1"},
      {"no move to a stalled one", read(9, 0), kIdle, {{1, EarlierRead, 900 * kMs}}, "run 0"},
      {"it is over", read(9, 9), kBusy, {{1, Write}}, "run 0"},
      {"another standby has it", read(9, 0), kIdle, {{1, Write}, {2}}, "run 2"},
      {"a transaction", read(9, 0, false, true), kBusy, {{1, Write}}, "wait 1"},
      {"a strict transaction", read(9, 0, true, true), kIdle, {{1, Write}}, "wait 1"},
      {"strict", read(0, 49, true), kIdle, {{1, Barrier, 49 * kMs}}, "wait 1"},
      {"strict, waited enough", read(0, 50, true), kBusy, {{1, Barrier}}, "run 0"},
      {"strict, known to lag", read(0, 0, true), kBusy, {{1, Barrier, 50 * kMs}}, "run 0"},
      {"strict, unflushed WAL", read(0, 10, true), kBusy, {{1, Write}}, "run 0"},
  });
}

TEST(Scheduler, ExpectedWait) {
  const Visibility write{.written_at_us = 995};
  const Visibility barrier{.barrier_us = 1000};
  EXPECT_EQ(expected_wait({.writes = {0, 20}}, Write, write, 1000), 20);
  EXPECT_EQ(expected_wait({.writes = {500, 20}}, Write, write, 1495), 485) << "it has stalled";
  EXPECT_EQ(expected_wait({.flushes = {0, 20}}, Barrier, barrier, 1000), 0);
  EXPECT_EQ(expected_wait({.flushes = {3, 20}}, Barrier, barrier, 1000), 25);
  EXPECT_EQ(expected_wait({.flushes = {shmem::ReplayPace::kUnknownLag}}, Write, write, 1000),
            kEndlessWait);
}

TEST(Scheduler, OnlyAFewShortReadsCostLessThanAMove) {
  EXPECT_TRUE(costs_less_than_move(2 * read_work(80, 20)));
  EXPECT_TRUE(costs_less_than_move(2 * read_work(2080, 2000)));
  EXPECT_FALSE(costs_less_than_move(10 * read_work(40, 20)));
  EXPECT_FALSE(costs_less_than_move(read_work(5000, 20)));
}

} // namespace
} // namespace weir::lb
