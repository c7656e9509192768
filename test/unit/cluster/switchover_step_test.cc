#include "cluster/switchover_step.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace weir::cluster {
namespace {

using Phase = SwitchoverPhase;
using End = SwitchoverEnd;

SwitchoverFacts with(void (*change)(SwitchoverFacts&)) {
  SwitchoverFacts facts;
  change(facts);
  return facts;
}

const SwitchoverFacts kNothing = {};
const SwitchoverFacts kDone = with([](SwitchoverFacts& f) { f.task = TaskState::Done; });
const SwitchoverFacts kFailed = with([](SwitchoverFacts& f) { f.task = TaskState::Failed; });
const SwitchoverFacts kDrained = with([](SwitchoverFacts& f) { f.drained = true; });
const SwitchoverFacts kSourceLost = with([](SwitchoverFacts& f) { f.source_lost = true; });
const SwitchoverFacts kTargetLost = with([](SwitchoverFacts& f) { f.target_lost = true; });
const SwitchoverFacts kLate = with([](SwitchoverFacts& f) { f.late = true; });
const SwitchoverFacts kPromotionLate = with([](SwitchoverFacts& f) { f.promotion_late = true; });
const SwitchoverFacts kWritable = with([](SwitchoverFacts& f) { f.target_writable = true; });

struct Column {
  const char* what;
  SwitchoverFacts facts;
};
const std::vector<Column> kColumns = {{"nothing", kNothing},
                                      {"task done", kDone},
                                      {"task failed", kFailed},
                                      {"drained", kDrained},
                                      {"source lost", kSourceLost},
                                      {"target lost", kTargetLost},
                                      {"late", kLate},
                                      {"promotion late", kPromotionLate},
                                      {"target writable", kWritable}};

std::string told(const SwitchoverStep& step) {
  return std::string(enum_name(step.phase)) +
         (step.end == End::None ? "" : " " + std::string(enum_name(step.end))) +
         (step.bar_target ? " bar" : "");
}

// Every phase and everything that may have happened; "-": it waits.
TEST(SwitchoverStepTest, EveryPair) {
  struct Row {
    Phase phase;
    std::vector<const char*> next; // as kColumns
  };
  const std::vector<Row> rows = {
      // nothing, done, failed, drained, source lost, target lost, late, promotion late, writable
      {Phase::Greeting,
       {"-", "Draining", "Over Failed", "-", "Over SourceLost", "Over TargetLost", "Over Late", "-",
        "-"}},
      {Phase::Draining,
       {"-", "-", "Over Failed", "Closing", "Over SourceLost", "Over TargetLost", "Over Late", "-",
        "-"}},
      {Phase::Closing,
       {"-", "Following", "Reopening Failed", "-", "Over SourceLost", "Reopening TargetLost",
        "Reopening Late", "-", "-"}},
      {Phase::Following,
       {"-", "Promoting", "Reopening Failed", "-", "Over SourceLost", "Reopening TargetLost",
        "Reopening Late", "-", "-"}},
      {Phase::Promoting,
       {"-", "Adopting", "Reopening Failed bar", "-", "-", "Reopening TargetLost bar", "-",
        "Reopening Failed bar", "-"}},
      {Phase::Adopting,
       {"-", "-", "Reopening Failed bar", "-", "-", "Reopening TargetLost bar", "-",
        "Reopening Failed bar", "Over Done"}},
      {Phase::Over, {"-", "-", "-", "-", "-", "-", "-", "-", "-"}},
  };
  for (const Row& row : rows) {
    ASSERT_EQ(row.next.size(), kColumns.size());
    for (std::size_t i = 0; i < kColumns.size(); ++i) {
      const SwitchoverStep now{row.phase, End::None, false};
      const SwitchoverStep next = next_step(now, kColumns[i].facts);
      EXPECT_EQ(next == now ? "-" : told(next), row.next[i])
          << enum_name(row.phase) << ", " << kColumns[i].what;
    }
  }
}

TEST(SwitchoverStepTest, WhyItWentBackStaysKnown) {
  const SwitchoverStep back{Phase::Reopening, End::TargetLost, true};
  EXPECT_EQ(next_step(back, kNothing), back);
  EXPECT_EQ(next_step(back, kLate), back)
      << "the old primary must take writes again, however long that takes";
  EXPECT_EQ(told(next_step(back, kDone)), "Over TargetLost bar");
  EXPECT_EQ(told(next_step(back, kFailed)), "Over TargetLost bar");
  EXPECT_EQ(told(next_step(back, kSourceLost)), "Over SourceLost bar");
}

// The old primary is gone, and the target is on its way: clients have waited for it long enough.
TEST(SwitchoverStepTest, ALostPrimaryDoesNotStopAPromotion) {
  SwitchoverFacts facts = kSourceLost;
  facts.task = TaskState::Done;
  EXPECT_EQ(told(next_step({Phase::Promoting, End::None, false}, facts)), "Adopting");
  facts.target_writable = true;
  EXPECT_EQ(told(next_step({Phase::Adopting, End::None, false}, facts)), "Over Done");
  facts = kSourceLost;
  facts.task = TaskState::Failed;
  EXPECT_EQ(told(next_step({Phase::Promoting, End::None, false}, facts)), "Over SourceLost")
      << "it is left to a failover, which may choose the target";
}

TEST(SwitchoverStepTest, ATargetThatAnswersAndIsLostIsNotTaken) {
  SwitchoverFacts facts = kWritable;
  facts.target_lost = true;
  EXPECT_EQ(told(next_step({Phase::Adopting, End::None, false}, facts)),
            "Reopening TargetLost bar");
}

} // namespace
} // namespace weir::cluster
