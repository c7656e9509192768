#include "health/slot_monitor.h"

#include <gtest/gtest.h>

namespace weir::health {
namespace {

using namespace std::chrono_literals;
constexpr std::int64_t kMegabyte = 1 << 20;
constexpr Monotonic kStart{};

ProbeAnswer with_slots(std::optional<std::vector<SlotRow>> slots) {
  ProbeAnswer answer;
  answer.answer = shmem::Answer::Ok;
  answer.lsn = 100 * kMegabyte;
  answer.inactive_slots = std::move(slots);
  return answer;
}

TEST(SlotMonitor, warns_once_an_hour_about_each_large_slot) {
  SlotMonitor monitor;
  const ProbeAnswer answer = with_slots({{{"it's", 36 * kMegabyte}, {"small", 99 * kMegabyte}}});
  EXPECT_TRUE(monitor.answered(answer, 0, kStart)->warnings.empty());
  const auto first = monitor.answered(answer, 64 * kMegabyte, kStart);
  ASSERT_EQ(first->warnings.size(), 1U);
  EXPECT_NE(first->warnings[0].find("\"it's\" is inactive and retains 64 MB"), std::string::npos);
  EXPECT_TRUE(first->warnings[0].ends_with("'it''s');"));
  EXPECT_EQ(first->slots.largest[1].retained_bytes, kMegabyte);
  EXPECT_FALSE(monitor.is_due(kStart + 29s));
  EXPECT_TRUE(monitor.is_due(kStart + 30s));
  monitor.answered(with_slots(std::vector<SlotRow>{}), 1, kStart + 1min); // active for a moment
  EXPECT_TRUE(monitor.answered(answer, 64 * kMegabyte, kStart + 59min)->warnings.empty());
  EXPECT_EQ(monitor.answered(answer, 64 * kMegabyte, kStart + 60min)->warnings.size(), 1U);
}

TEST(SlotMonitor, logs_the_slots_that_do_not_fit_into_the_report) {
  std::vector<SlotRow> slots;
  for (std::uint64_t i = 1; i <= 20; ++i) slots.push_back({std::to_string(i), i});
  const auto report = SlotMonitor().answered(with_slots(slots), 1, kStart);
  EXPECT_EQ(report->warnings.size(), 20U);
  EXPECT_EQ(report->slots.largest.back().name.view(), "16");
}

TEST(SlotMonitor, reports_nothing_while_the_slots_are_unknown) {
  const auto is_empty = [](const std::optional<SlotMonitor::Report>& report) {
    return report && report->slots.largest[0].name.view().empty();
  };
  SlotMonitor monitor;
  ProbeAnswer answer = with_slots({{{"ahead", 101 * kMegabyte}}});
  EXPECT_EQ(monitor.answered(answer, 1, kStart)->slots.largest[0].retained_bytes, 0);
  answer.lsn = 0;
  EXPECT_TRUE(is_empty(monitor.answered(answer, 1, kStart)));
  ProbeAnswer denied = with_slots(std::nullopt);
  denied.errors = {"permission denied"};
  EXPECT_FALSE(monitor.answered(denied, 1, kStart + 30s));
  EXPECT_TRUE(is_empty(monitor.answered(denied, 1, kStart + 60s)));
  EXPECT_TRUE(is_empty(monitor.answered({}, 1, kStart + 1s)));
  EXPECT_TRUE(monitor.is_due(kStart + 1s));
}

} // namespace
} // namespace weir::health
