#include "health/horizons.h"

#include <gtest/gtest.h>

#include "health/primary_silence.h"

namespace weir::health {
namespace {

constexpr std::uint64_t kPage = 8192;
constexpr ServerId kServer = 7;

class HorizonsTest : public testing::Test {
protected:
  void primary(std::int64_t time, std::uint64_t inserted, std::uint64_t flushed,
               std::string_view snapshot, std::uint32_t timeline = 1) {
    horizons_.on_primary({time, inserted, flushed, snapshot, timeline, kPage});
  }
  void standby(int node, std::int64_t time, std::uint64_t replayed, std::uint64_t received = 0,
               std::uint64_t xmin = 0) {
    horizons_.on_standby(node, {time, replayed, received, xmin, 1}, kServer, false);
  }
  shmem::Replay replay(int node, std::int64_t outage_since = 0) {
    horizons_.update(outage_since);
    return horizons_.replay(node, 0);
  }
  // Two standbys, of which `names` are synchronous, and a primary that is last sampled at 10.
  void start_synchronous(std::vector<std::string> names) {
    primary(10, 100, 100, "5:5:");
    horizons_.on_streaming(1, "a", 10);
    horizons_.on_streaming(2, "b", 10);
    horizons_.on_synchronous(std::move(names), 10);
  }

  Horizons horizons_;
};

TEST_F(HorizonsTest, ABarrierDoesNotNeedTheWalOfOpenTransactions) {
  standby(1, 5, 100);
  primary(9'000, 100, 100, "5:5:");
  primary(10'000, 150, 100, "5:5:");
  EXPECT_EQ(replay(1).flush_horizon_us, 10'000);
  EXPECT_EQ(replay(1).write_horizon_us, 9'000);
  primary(20'000, 200, 200, "6:6:");
  primary(25'000, 200, 200, "6:6:");
  standby(1, 27'000, 150);
  EXPECT_EQ(replay(1).flush_horizon_us, 10'000);
  EXPECT_EQ(replay(1).write_horizon_us, 10'000);
  EXPECT_EQ(replay(1).flushes.lag_us, 7'000);
  standby(1, 28'000, 200);
  EXPECT_EQ(replay(1).flush_horizon_us, 25'000);
  EXPECT_EQ(replay(1).flushes.lag_us, 0);
  horizons_.forget(1);
  EXPECT_EQ(replay(1).expires_at, 0);
}

TEST_F(HorizonsTest, AFlushInTheMiddleOfARecordNeedsNoMoreThanTheCommits) {
  standby(1, 5, 100, 100, 4);
  primary(10, 100, 100, "4:6:4");
  primary(20, 3 * kPage + 50, 3 * kPage, "4:6:4");
  EXPECT_EQ(replay(1).flush_horizon_us, 20) << "no transaction has ended since the last sample";
  EXPECT_FALSE(horizons_.barrier_may_be_unreachable());

  primary(30, 5 * kPage + 50, 5 * kPage, "4:7:4");
  standby(1, 35, 5 * kPage - 9, 5 * kPage, 4);
  EXPECT_EQ(replay(1).flush_horizon_us, 20) << "the commit may be in the last bytes";
  EXPECT_TRUE(horizons_.barrier_may_be_unreachable());

  primary(40, 7 * kPage + 50, 7 * kPage, "8:8:");
  standby(1, 45, 6 * kPage, 7 * kPage, 7);
  EXPECT_EQ(replay(1).flush_horizon_us, 30);
  standby(1, 46, 7 * kPage - 9, 7 * kPage, 8);
  EXPECT_EQ(replay(1).flush_horizon_us, 40) << "every transaction of the snapshot has ended there";
}

TEST_F(HorizonsTest, AnAsynchronousCommitCountsBeforeItIsFlushed) {
  standby(1, 5, 100, 100, 5);
  primary(8, 100, 100, "5:5:");
  primary(10, 200, 100, "6:6:");
  EXPECT_EQ(replay(1).flush_horizon_us, 8);
  EXPECT_TRUE(horizons_.barrier_may_be_unreachable());
  primary(20, 300, 200, "6:6:");
  standby(1, 25, 200, 200, 5);
  EXPECT_EQ(replay(1).flush_horizon_us, 20) << "the later WAL has no commit";
}

TEST_F(HorizonsTest, AStandbyThatHasSeenEveryTransactionEndNeedsOnlyFlushedWal) {
  standby(1, 5, 90, 100, 6);
  primary(10, 200, 100, "6:6:");
  EXPECT_EQ(replay(1).flush_horizon_us, 0) << "the primary may hide a flushed commit";
  standby(1, 15, 100, 100, 6);
  EXPECT_EQ(replay(1).flush_horizon_us, 10);
}

TEST_F(HorizonsTest, AStandbyOnAnOldTimelinePassesNoBarrier) {
  primary(10, 100, 100, "5:5:");
  primary(20, kPage + 50, kPage, "5:5:", 2);
  standby(1, 25, 2 * kPage, 2 * kPage, 9);
  EXPECT_EQ(replay(1).flush_horizon_us, 10);
  EXPECT_EQ(replay(1).lsn, 0U);
}

TEST_F(HorizonsTest, AReadOnlyPrimaryCountsOnlyWhileNoStandbyIsPromoted) {
  standby(1, 5, 100);
  standby(2, 6, 100);
  horizons_.on_primary({20, 100, 100, "5:5:", 1, kPage, true});
  EXPECT_EQ(replay(1).flush_horizon_us, 5);
  standby(1, 25, 100);
  standby(2, 25, 100);
  EXPECT_EQ(replay(1).flush_horizon_us, 20);
  horizons_.on_primary({30, 100, 100, "5:5:", 1, kPage, true});
  standby(1, 35, 100);
  horizons_.on_standby(2, {35, 100, 100, 0, 2}, kServer, true);
  EXPECT_EQ(replay(1).flush_horizon_us, 20);
  horizons_.on_replaced(1'000);
  horizons_.remove(2);
  primary(40, 200, 200, "6:6:", 2);
  EXPECT_EQ(replay(1).flush_horizon_us, 20);
  horizons_.on_standby(1, {45, 200, 200, 0, 2}, kServer, false);
  EXPECT_EQ(replay(1).flush_horizon_us, 40);
}

TEST(PrimarySilence, AnUnansweredSampleBecomesSilenceAndThenAnOutage) {
  constexpr std::int64_t kAsked = 5'000'000;
  PrimarySilence silence;
  silence.on_asked(kAsked);
  EXPECT_FALSE(silence.update({true, 0}, kAsked + 1'000));
  EXPECT_TRUE(silence.update({true, 0}, silence.next_update(kAsked)));
  EXPECT_TRUE(silence.is_silent());
  EXPECT_EQ(silence.outage_since(), 0);
  silence.update({true, 0}, kAsked + 300'000);
  EXPECT_EQ(silence.outage_since(), kAsked + 300'000);
  silence.update({true, kAsked + 900'000}, kAsked + 1'000'000);
  EXPECT_FALSE(silence.is_silent()) << "it has answered a health check";
  silence.on_answered();
  silence.update({true, 0}, kAsked + 1'100'000);
  EXPECT_NE(silence.outage_since(), 0) << "there is no sample yet";
  silence.on_sample();
  silence.update({true, 0}, kAsked + 1'200'000);
  EXPECT_EQ(silence.outage_since(), 0);
}

TEST_F(HorizonsTest, SynchronousStandbysAnswerForALostPrimary) {
  start_synchronous({"b"});
  standby(1, 50, 300, 300);
  standby(2, 15, 100, 100);
  EXPECT_EQ(replay(1, 40).flush_horizon_us, 10) << "standby 2 has not been asked since";
  standby(2, 60, 200, 400);
  EXPECT_EQ(replay(1, 40).flush_horizon_us, 10) << "standby 2 has received more";
  EXPECT_TRUE(replay(1, 40).most_advanced);
  EXPECT_FALSE(replay(2, 40).most_advanced);
  standby(2, 70, 400, 400);
  EXPECT_EQ(replay(2, 40).flush_horizon_us, 50);
  EXPECT_EQ(replay(2, 40).complete_at_us, 50);
  EXPECT_EQ(replay(1, 40).complete_at_us, 0);
  EXPECT_FALSE(replay(2).most_advanced) << "the primary answers again";
}

TEST(OutagePositions, AllCommitsAreKnownOnlyIfNoStandbyCanHaveMore) {
  const auto heard = [](const char* name, std::uint64_t received = 100) {
    return OutageStandby{{50, 90, received}, false, name};
  };
  struct Case {
    const char* name;
    std::vector<OutageStandby> standbys;
    std::vector<std::string> synchronous;
    const char* unmet; // empty: all commits are known
  };
  const std::vector<Case> cases = {
      {"all answer", {heard("a"), heard("b")}, {"a"}, ""},
      {"equal names", {heard("a"), heard("a")}, {"a", "a"}, ""},
      {"one had left earlier", {heard("a"), {}}, {"a"}, ""},
      {"asynchronous", {heard("a")}, {}, "not known to be synchronous"},
      {"a synchronous one is no node", {heard("a")}, {"a", "a"}, "not among the streaming nodes"},
      {"one is silent", {heard("a"), {{}, false, "b"}}, {"a"}, "does not respond"},
      {"one is promoted", {heard("a"), {{50, 100, 100}, true, ""}}, {"a"}, "has been promoted"},
      {"replication had stalled", {heard("a", 99)}, {"a"}, "had flushed"},
      {"no standby", {}, {"a"}, "no standby responds"},
  };
  for (const Case& one : cases) {
    const OutagePositions found = judge_outage(one.standbys, one.synchronous, 100);
    EXPECT_EQ(found.unmet_condition.empty(), *one.unmet == '\0') << one.name;
    EXPECT_NE(found.unmet_condition.find(one.unmet), std::string_view::npos) << one.name;
  }
}

TEST(OutagePositions, AReceiverHasItsApplicationNameOrTheFallback) {
  EXPECT_EQ(receiver_name("fallback_application_name=15/main application_name='s 1'"), "s 1");
  EXPECT_EQ(receiver_name("host=a fallback_application_name=walreceiver"), "walreceiver");
  EXPECT_EQ(receiver_name("of_a_newer_libpq=1 application_name=n1"), "n1");
  EXPECT_EQ(receiver_name("not a connection string"), "");
}

TEST(ReplayDelay, IsTheMedianOfWhatTheSamplesProve) {
  ReplayDelay delay;
  for (int i = 0; i < 5; ++i) delay.on_reached(1'000, 19'000, 22'000);
  EXPECT_EQ(delay.at(22'000), 18'000);
  delay.on_reached(1'000, 900'000, 901'000);
  for (int i = 0; i < 5; ++i) delay.on_reached(1'000, 1'200, 51'000);
  EXPECT_EQ(delay.at(51'000), 18'000) << "neither one stall nor rare samples change it";
  for (int i = 0; i < 3; ++i) delay.on_reached(1'000, 0, 1'300);
  EXPECT_EQ(delay.at(2'000), 300);
  EXPECT_EQ(delay.at(9'000'000), 0);
}

TEST(SampleSchedule, OneReadIsSampledAtOnceAndManyShareSpacedSamples) {
  constexpr std::int64_t kSent = 1'000'000;
  const SampleDemand waiting{.barrier = kSent + 20, .period = 50'000};
  EXPECT_EQ(primary_due(waiting, kSent, 1), kSent);
  EXPECT_GE(primary_due(waiting, kSent, 2), kSent + 200);
  EXPECT_LE(primary_due(waiting, kSent, 100'000), kSent + 1'000);
  const SampleDemand lagging{.barrier = kSent + 20, .period = 50'000, .replay_delay = 15'000};
  EXPECT_EQ(primary_due(lagging, kSent, 1), kSent);
  EXPECT_EQ(primary_due(lagging, kSent, 3), kSent + 1'000);
  EXPECT_EQ(primary_due(lagging, kSent, 100), kSent + 5'000);
  EXPECT_EQ(primary_due({.write = kSent + 5, .period = 50'000}, kSent, 0), kSent + 50'000);
  EXPECT_EQ(primary_due({.barrier = kSent - 1}, kSent, 9), kSent + kIdleSamplePeriod);

  EXPECT_EQ(standby_due(waiting, {.sent_at = 5, .write_horizon = kSent}, kSent),
            5 + kIdleSamplePeriod);
  EXPECT_LE(standby_due(waiting, {.sent_at = 5, .lacks_since = kSent}, kSent), kSent);
  EXPECT_EQ(standby_due(waiting, {.sent_at = 9 * kSent, .lacks_since = kSent}, kSent),
            9 * kSent + 100'000);
}

} // namespace
} // namespace weir::health
