// Checks the histories of clients that write and read through several proxies and directly, while
// standbys lag and processes are killed. run.h describes the environment variables.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdio>

#include "test/history/report.h"

namespace weir::test::history {
namespace {

using namespace std::chrono_literals;

// Rules out a pass that comes from sending everything to the primary. It is far below the usual
// share, because a busy machine makes standbys miss the time that a read waits.
constexpr double kMinimumStandbyShare = 0.1;

RunOptions brief_run(const std::string& causal_reads) {
  RunOptions options;
  options.settings = {{"causal_reads", causal_reads}};
  options.fault_interval = 250ms;
  return options;
}

RunOptions long_run(const std::string& causal_reads) {
  RunOptions options;
  options.settings = {{"causal_reads", causal_reads}};
  options.duration = 20s;
  return options;
}

void expect_guarantee(const RunOptions& defaults, Guarantee guarantee) {
  const RunOptions options = with_environment(defaults);
  std::printf("WEIR_HISTORY=%u:%d:%d\n", options.seed, static_cast<int>(options.duration.count()),
              static_cast<int>(options.pause.count()));
  record_history(options, [&](const Recording& recording) {
    const Verdict verdict = judge(recording.history, guarantee);
    std::fputs(summary(recording, verdict).c_str(), stdout);
    EXPECT_TRUE(verdict.anomalies.empty()) << describe_anomalies(recording, verdict);
    EXPECT_EQ(unexpected_errors(recording), "");
    EXPECT_GE(standby_share(recording.history), kMinimumStandbyShare);
    if (options.hammers > 0) EXPECT_GT(recording.counts.pipelined, 0);
    if (guarantee == Guarantee::Strict) EXPECT_TRUE(recording.counts.has_discarded_reply);
    if (guarantee == Guarantee::Cached) EXPECT_GT(recording.counts.cache_hits, 0);
  });
}

int count_of(const Verdict& verdict, AnomalyKind kind) {
  return static_cast<int>(std::count_if(verdict.anomalies.begin(), verdict.anomalies.end(),
                                        [&](const Anomaly& each) { return each.kind == kind; }));
}

TEST(HistoryTest, strict_has_no_anomaly) {
  expect_guarantee(brief_run("strict"), Guarantee::Strict);
}

TEST(HistoryTest, off_has_stale_and_non_monotonic_reads) {
  record_history(with_environment(brief_run("off")), [](const Recording& recording) {
    const Verdict verdict = judge(recording.history, Guarantee::Strict);
    std::fputs(summary(recording, verdict).c_str(), stdout);
    const int stale = count_of(verdict, AnomalyKind::Stale);
    const int non_monotonic = count_of(verdict, AnomalyKind::NonMonotonic);
    EXPECT_GT(stale, 0);
    EXPECT_GT(non_monotonic, 0);
    EXPECT_EQ(stale + non_monotonic, static_cast<int>(verdict.anomalies.size()))
        << describe_anomalies(recording, verdict);
  });
}

TEST(LongHistoryTest, session_keeps_its_guarantee) {
  expect_guarantee(long_run("session"), Guarantee::Session);
}

TEST(LongHistoryTest, global_keeps_its_guarantee) {
  expect_guarantee(long_run("global"), Guarantee::Global);
}

TEST(LongHistoryTest, global_keeps_its_guarantee_without_a_check_user) {
  RunOptions options = long_run("global");
  options.settings.insert({{"sr_check_user", "''"}, {"health_check_user", "''"}});
  expect_guarantee(options, Guarantee::Global);
}

RunOptions cached_run() {
  RunOptions options = long_run("global");
  options.settings["memory_cache_enabled"] = "on";
  options.pause = 3ms;
  return options;
}

TEST(LongHistoryTest, cached_reads_keep_their_guarantee) {
  expect_guarantee(cached_run(), Guarantee::Cached);
}

TEST(LongHistoryTest, cached_reads_keep_their_guarantee_across_failovers) {
  RunOptions options = cached_run();
  options.topology = Topology::Failovers;
  options.fault_interval = 1500ms;
  expect_guarantee(options, Guarantee::Cached);
}

TEST(LongHistoryTest, a_cache_without_invalidation_has_stale_reads) {
  RunOptions options = cached_run();
  options.settings["memqcache_auto_cache_invalidation"] = "off";
  options.duration = 0s;
  record_history(with_environment(options), [](const Recording& recording) {
    const Verdict verdict = judge(recording.history, Guarantee::Cached);
    std::fputs(summary(recording, verdict).c_str(), stdout);
    EXPECT_GT(count_of(verdict, AnomalyKind::Stale), 0);
  });
}

TEST(LongHistoryTest, pipelined_reads_keep_the_guarantee) {
  RunOptions options = long_run("global");
  options.hammers = 32;
  options.settings.insert({{"pool_mode", "transaction"},
                           {"read_pipelining", "on"},
                           {"shared_listen", "on"},
                           {"default_pool_size", "4"}});
  expect_guarantee(options, Guarantee::Global);
}

TEST(LongHistoryTest, strict_has_no_anomaly_across_failovers) {
  RunOptions options = long_run("strict");
  options.topology = Topology::Failovers;
  options.writes_in_bursts = true;
  options.fault_interval = 1500ms;
  expect_guarantee(options, Guarantee::Strict);
}

} // namespace
} // namespace weir::test::history
