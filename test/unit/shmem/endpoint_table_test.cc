#include "common/shmem/endpoint_table.h"

#include <gtest/gtest.h>

#include <memory>

namespace weir::shmem {
namespace {

constexpr ServerEndpoint kOldPrimary{{1, 7, 1, false}, true};
constexpr ServerEndpoint kNewPrimary{{2, 7, 2, false}, true};
constexpr std::int64_t kStart = 1'000'000;

TEST(EndpointTable, AnOlderPrimaryIsRecordedOnlyWhenTheNewerOneIsNotInUse) {
  const auto table = std::make_unique<EndpointTable>();
  EndpointRow& row = *table->find(5, kStart);
  row.record(kNewPrimary, Purpose::Any, kStart);
  row.note_in_use(kStart);
  row.record(kOldPrimary, Purpose::Any, kStart + 1);
  EXPECT_EQ(row.endpoint(), kNewPrimary);
  row.record(kOldPrimary, Purpose::Any, kStart + EndpointRow::kInUseMs);
  EXPECT_EQ(row.endpoint(), kOldPrimary);
}

TEST(EndpointTable, ARoleWithoutPrivilegesDoesNotEraseTheTimeline) {
  const auto table = std::make_unique<EndpointTable>();
  EndpointRow& row = *table->find(5, kStart);
  row.record(kNewPrimary, Purpose::Any, kStart);
  row.record({{kNewPrimary.server.id}, true}, Purpose::Any, kStart);
  EXPECT_EQ(row.endpoint(), kNewPrimary);
}

TEST(EndpointTable, OneChildChecksInEachPeriodWithoutALogin) {
  const auto table = std::make_unique<EndpointTable>();
  EndpointRow& row = *table->find(5, kStart);
  row.record(kOldPrimary, Purpose::Any, kStart);
  EXPECT_FALSE(row.claim_check(kStart + 1999, 2000));
  EXPECT_TRUE(row.claim_check(kStart + 2000, 2000));
  EXPECT_FALSE(row.claim_check(kStart + 2000, 2000));
}

TEST(EndpointTable, AFullTableKeepsItsRowsUntilTheyAreIdle) {
  const auto table = std::make_unique<EndpointTable>();
  for (std::uint64_t key = 1; key <= EndpointTable::kRows; ++key)
    table->find(key, kStart)->record(kOldPrimary, Purpose::Any, kStart);
  constexpr std::uint64_t kNewKey = EndpointTable::kRows + 1;
  EXPECT_EQ(table->find(kNewKey, kStart), nullptr);

  const std::int64_t later = kStart + EndpointTable::kIdleMs;
  EXPECT_EQ(table->find(1, later)->endpoint(), kOldPrimary);
  ASSERT_NE(table->find(kNewKey, later), nullptr);
  EXPECT_EQ(table->find(kNewKey, later)->endpoint(), ServerEndpoint{});
  EXPECT_EQ(table->find(1, later)->endpoint(), kOldPrimary);
}

} // namespace
} // namespace weir::shmem
