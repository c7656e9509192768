#include "monitor/metrics.h"

#include <gtest/gtest.h>

namespace weir::monitor {
namespace {

TEST(NameLimit, LaterNamesShareOneLabel) {
  NameLimit limit;
  for (std::size_t i = 0; i < NameLimit::kMaxNames; ++i) limit.admit(std::to_string(i));
  EXPECT_EQ(limit.admit("late").first, "(other)");
  EXPECT_EQ(limit.admit("7").first, "7");
  EXPECT_EQ(NameLimit().admit("a\xff").first, "a\uFFFD");
}

TEST(NameLimit, UnusedNamesGiveUpTheirLabels) {
  NameLimit limit;
  for (std::size_t i = 0; i < NameLimit::kMaxNames; ++i) limit.admit(std::to_string(i));
  limit.release_unused();
  EXPECT_EQ(limit.admit("late").first, "(other)");
  limit.admit("7");
  limit.release_unused();
  for (std::size_t i = 1; i < NameLimit::kMaxNames; ++i)
    EXPECT_NE(limit.admit("new" + std::to_string(i)).first, "(other)");
  EXPECT_EQ(limit.admit("7").first, "7");
  EXPECT_EQ(limit.admit("8").first, "(other)");
}

TEST(Metrics, LabelsAreEscapedAndBucketsAccumulate) {
  Snapshot snapshot;
  shmem::Histogram times;
  for (const std::uint64_t microseconds : {250U, 251U, 70'000'000U}) times.add(microseconds);
  times.add_to(snapshot.databases["a\"\\\n"].query_times);
  const std::string text = metrics_text(snapshot, MetricsFormat::OpenMetrics);
  const std::string bucket = R"(pgweir_query_duration_seconds_bucket{database="a\"\\\n",le=)";
  for (const char* end : {"\"0.00025\"} 1\n", "\"60\"} 2\n", "\"+Inf\"} 3\n"})
    EXPECT_NE(text.find(bucket + end), text.npos) << end;
  EXPECT_NE(text.find("# TYPE pgweir_reloads counter\npgweir_reloads_total 0\n"), text.npos);
  EXPECT_TRUE(text.ends_with("\n# EOF\n"));
}

} // namespace
} // namespace weir::monitor
