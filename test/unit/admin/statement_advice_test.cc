#include "common/admin/statement_advice.h"

#include <gtest/gtest.h>

#include <set>

#include "common/admin/pins.h"

namespace weir::admin {
namespace {

constexpr std::string_view kAllReasons[] = {
#define REASON(name, text) #name,
#include "common/shmem/views/reasons.def"
#undef REASON
};

StatementSummary on_primary(std::string_view reason, std::uint64_t time) {
  StatementSummary one;
  one.fingerprint = std::to_string(time);
  one.reason = {reason, "no advice"};
  one.totals.sums[static_cast<std::size_t>(shmem::StatementSum::PrimaryTime)] = time;
  return one;
}

TEST(StatementAdvice, CoversEveryReasonThatAStatementCanHaveOnThePrimary) {
  std::set<std::string_view> lacking;
  for (const std::string_view reason : kAllReasons) {
    const StatementReport report{0, {on_primary(reason, 1)}};
    const Advice advice = advise(report, ObjectNames::Shown).at(0);
    EXPECT_FALSE(advice.fix.empty()) << reason;
    if (advice.cause == "no advice") lacking.insert(reason);
  }
  // These are replaced by their cause, or never reach the primary.
  const std::set<std::string_view> expected{"BeginBalanced",  "BlockHeld",   "BlockMoves",
                                            "BlockOnStandby", "HintStandby", "LocalCommand",
                                            "NothingToRun",   "ReadAside",   "StandbyRoute"};
  EXPECT_EQ(lacking, expected);
}

TEST(StatementAdvice, WritesDoNotCrowdOutWhatCanMove) {
  StatementReport report;
  for (std::uint64_t time = 100; time < 120; ++time) {
    report.statements.push_back(on_primary("Write", time * 10));
    report.statements.push_back(on_primary("NotReplayed", time));
    report.statements.push_back(on_primary("RowLocks", time * 2));
  }
  report.statements.push_back(on_primary("", 71'530));
  report.statements.back().fingerprint.clear(); // the row of all others
  const std::vector<Advice> all = advise(report, ObjectNames::Shown);
  ASSERT_EQ(all.size(), 13U);
  EXPECT_EQ(all[0].topic, Advice::Topic::Unmovable);
  EXPECT_NEAR(all[0].primary_percent, 1.19, 1e-9);
  EXPECT_EQ(all[3].statement->fingerprint, "238");
  EXPECT_TRUE(std::ranges::is_sorted(all, std::greater(), &Advice::primary_percent));
}

TEST(StatementAdvice, AReadAfterUnknownCodeNamesThatCode) {
  StatementReport report{
      0, {on_primary("OpaqueState", 9), on_primary("UserFunction", 2), on_primary("Write", 1)}};
  report.statements[1].obstacle.kind = shmem::Obstacle::Kind::DynamicSql;
  report.statements[1].obstacle.object.assign("function sales");
  EXPECT_NE(advise(report, ObjectNames::Shown).at(0).fix.find("list function sales in"),
            std::string::npos);
  EXPECT_EQ(advise(report, ObjectNames::Hidden).at(0).cause.find("sales"), std::string::npos);
  report.statements[1].user = "another";
  EXPECT_EQ(advise(report, ObjectNames::Shown).at(0).fix.find("sales"), std::string::npos);
}

TEST(StatementAdvice, TheFirstSequencePinsOfATableNeedNoFix) {
  StatementReport report{0, {on_primary("Write", 0)}};
  StatementSummary& insert = report.statements.front();
  insert.pin_cause.reason = static_cast<std::uint8_t>(Pin::Sequences);
  insert.totals.sums[static_cast<std::size_t>(shmem::StatementSum::Calls)] = 1000;
  insert.totals.sums[static_cast<std::size_t>(shmem::StatementSum::Pins)] = 20;
  EXPECT_TRUE(advise(report, ObjectNames::Shown).empty());
  insert.totals.sums[static_cast<std::size_t>(shmem::StatementSum::Pins)] = 500;
  EXPECT_EQ(advise(report, ObjectNames::Shown).size(), 1U);
}

TEST(StatementAdvice, HiddenNamesAppearNowhere) {
  using Kind = shmem::Obstacle::Kind;
  StatementReport report{0, {on_primary("", 1)}};
  StatementSummary& one = report.statements.front();
  one.totals.sums[static_cast<std::size_t>(shmem::StatementSum::Pins)] = 1;
  std::size_t pin = 0;
  for (const std::string_view reason : kAllReasons) {
    for (const Kind kind : {Kind::Other, Kind::Writes, Kind::ForeignCode, Kind::DynamicSql}) {
      for (const char* via : {"", "function s.secret", "relation s.secret"}) {
        one.reason.name = reason;
        one.obstacle.kind = kind;
        one.obstacle.object.assign("function secret {}");
        one.obstacle.via.assign(via);
        one.pin_cause = one.obstacle;
        one.pin_cause.reason = static_cast<std::uint8_t>(++pin % std::size(kPins));
        for (const Advice& advice : advise(report, ObjectNames::Hidden))
          ASSERT_EQ((advice.cause + advice.fix).find("secret"), std::string::npos) << reason;
      }
    }
  }
}

} // namespace
} // namespace weir::admin
