#include "lb/visibility.h"

#include <gtest/gtest.h>

namespace weir::lb {
namespace {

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

} // namespace
} // namespace weir::lb
