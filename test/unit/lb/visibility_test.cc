#include "lb/visibility.h"

#include <gtest/gtest.h>

namespace weir::lb {
namespace {

constexpr std::int64_t kMs = 1000;

TEST(Visibility, WhatAStandbyLacks) {
  using enum Lack;
  using enum PrimaryOutage;
  const shmem::Replay plain{
      .write_horizon_us = 20, .flush_horizon_us = 500, .lsn = 700, .expires_at = 100};
  shmem::Replay complete = plain;
  complete.complete_at_us = 900;
  shmem::Replay best = plain;
  best.most_advanced = true;
  shmem::Replay expired = best;
  expired.expires_at = 99;
  struct Case {
    const char* name;
    shmem::Replay standby;
    Visibility wanted;
    PrimaryOutage outage;
    Lack lack;
  };
  const std::vector<Case> cases = {
      {"nothing wanted", {}, {}, None, Nothing},
      {"never sampled", {}, {.written_at_us = 5}, None, Write},
      {"has all", plain, {19, 700, 499, 499}, None, Nothing},
      {"same moment", plain, {.written_at_us = 20}, None, Write},
      {"min_lsn", plain, {.lsn = 701}, None, Write},
      {"old sample", expired, {.written_at_us = 19}, None, Write},
      {"barrier first", plain, {.written_at_us = 20, .barrier_us = 500}, None, Barrier},
      {"read elsewhere", plain, {.read_at_us = 500, .read_node = 2}, None, EarlierRead},
      {"read here", {}, {.read_at_us = 500, .read_node = 1}, None, Nothing},
      {"read here, strict", plain, {0, 0, 600, 500, 1}, None, Barrier},
      {"all that is left", complete, {.read_at_us = 800}, Recent, Nothing},
      {"read after that", complete, {.read_at_us = 900}, Recent, EarlierRead},
      {"the primary is back", complete, {.read_at_us = 800}, None, EarlierRead},
      {"no proof for a write", complete, {.written_at_us = 30}, Recent, Write},
      {"no proof for a barrier", complete, {.barrier_us = 600}, Recent, Barrier},
      {"before the timeout", best, {.written_at_us = 30}, Recent, Write},
      {"after the timeout", best, {30, 0, 600, 600}, PastTimeout, Nothing},
      {"not the most advanced", plain, {.written_at_us = 30}, PastTimeout, Write},
      {"min_lsn still holds", best, {.lsn = 701}, PastTimeout, Write},
      {"it no longer answers", expired, {.written_at_us = 30}, PastTimeout, Write},
  };
  for (const Case& one : cases)
    EXPECT_EQ(lack_of(one.standby, 1, one.wanted, one.outage, 99), one.lack) << one.name;
}

TEST(Visibility, WhenAReadWaits) {
  using enum Lack;
  struct Case {
    const char* name;
    ReplayWait wait; // lack, strict, falls_back, timeout, waited, lag, unanswered, stayed
    bool waits;
  };
  const std::vector<Case> cases = {
      {"a write, by default", {Write, false, true}, false},
      {"a write, with a timeout", {Write, false, true, 9 * kMs, 8 * kMs, 900 * kMs}, true},
      {"the timeout is over", {Write, false, true, 9 * kMs, 9 * kMs}, false},
      {"another standby has it", {Write, false, false, 9 * kMs}, false},
      {"strict", {Barrier, true, true, 0, 49 * kMs, 49 * kMs}, true},
      {"strict, waited enough", {Barrier, true, true, 0, 50 * kMs}, false},
      {"strict, known to lag", {Barrier, true, true, 0, 0, 50 * kMs}, false},
      {"strict, the sampler has stalled", {Barrier, true, true, 0, 0, 0, 100 * kMs}, false},
      {"strict, another standby has it", {Barrier, true, false}, false},
      {"strict, a short timeout", {Barrier, true, true, kMs, 2 * kMs}, false},
      {"strict, unflushed WAL", {Write, true, true, 0, 10 * kMs}, false},
      {"to leave the primary", {EarlierRead, false, true, 0, 0, 9 * kMs}, true},
      {"the standby lags", {EarlierRead, false, true, 0, 0, 300 * kMs, 0, 5000 * kMs}, false},
      {"after a long stay", {EarlierRead, false, true, 0, 0, 300 * kMs, 0, 7000 * kMs}, true},
      {"never for seconds", {EarlierRead, false, true, 0, 0, 500 * kMs, 0, INT64_MAX}, false},
      {"between standbys", {EarlierRead, false, false, 0, 0, kMs}, true},
      {"not to a slower one", {EarlierRead, false, false, 0, 0, 9 * kMs}, false},
      {"a frozen primary", {Barrier, true, true, 0, 900 * kMs, 0, 900 * kMs, 0, true}, true},
      {"no answer", {EarlierRead, false, true, 0, 110 * kMs}, false},
  };
  for (const Case& one : cases) EXPECT_EQ(should_wait(one.wait), one.waits) << one.name;
}

TEST(Visibility, StatementsAreBalancedLessOftenWhileStandbysLag) {
  EXPECT_TRUE(may_draw_again(kMs, 0));
  EXPECT_FALSE(may_draw_again(30 * kMs, 599 * kMs));
  EXPECT_TRUE(may_draw_again(30 * kMs, 600 * kMs));
  EXPECT_TRUE(may_draw_again(shmem::Replay::kUnknownLag, 10000 * kMs));
}

} // namespace
} // namespace weir::lb
