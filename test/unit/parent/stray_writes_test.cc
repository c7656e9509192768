#include <gtest/gtest.h>

#include "parent/warning_reporter.h"

namespace weir::parent {
namespace {

TEST(StrayWrites, AreThoseAfterTheGraceOfTheLastTimeAsHolder) {
  StrayWrites writes;
  EXPECT_FALSE(writes.update(false, 0, 1000));
  EXPECT_FALSE(writes.update(true, 1900, 2000));
  EXPECT_FALSE(writes.update(false, 2000 + StrayWrites::kGraceMs, 8000));
  EXPECT_TRUE(writes.update(false, 9000, 9500));
  EXPECT_TRUE(writes.update(true, 9000, 10'000));
  EXPECT_FALSE(writes.update(false, 9000, 9000 + StrayWrites::kShownMs));
}

TEST(StrayWrites, HaveAWarning) {
  WarningFacts facts{{}, {}, "10.0.0.100", {}};
  facts.has_writes_without_vip = true;
  const shmem::Warnings found = find_warnings(facts);
  const auto kind = static_cast<std::size_t>(findings::Kind::WritesWithoutVip);
  EXPECT_NE(found.at(kind).view().find("10.0.0.100"), std::string_view::npos);
}

} // namespace
} // namespace weir::parent
