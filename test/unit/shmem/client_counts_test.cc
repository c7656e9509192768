#include "common/shmem/client_counts.h"

#include <gtest/gtest.h>

#include <memory>
#include <vector>

namespace weir::shmem {
namespace {

TEST(ClientCounts, CountsDatabasesAndUsersSeparately) {
  const auto counts = std::make_unique<ClientCounts>();
  const ClientCounts::Key user = ClientCounts::user_key("app");
  const ClientCounts::Place first = counts->add(user);
  counts->add(user);
  EXPECT_EQ(counts->count(user), 2U);
  EXPECT_EQ(counts->count(ClientCounts::database_key("app")), 0U);
  counts->remove(first);
  EXPECT_EQ(counts->count(user), 1U);
  counts->reset();
  EXPECT_EQ(counts->count(user), 0U);
}

TEST(ClientCounts, AKeyKeepsItsEntryWhenAnEarlierOneBecomesFree) {
  const auto counts = std::make_unique<ClientCounts>();
  const ClientCounts::Key colliding = 1 + ClientCounts::kEntries;
  const ClientCounts::Place earlier = counts->add(1);
  counts->add(colliding);
  counts->remove(earlier);
  counts->add(colliding);
  EXPECT_EQ(counts->count(colliding), 2U);
  EXPECT_EQ(counts->add(colliding + ClientCounts::kEntries), earlier);
  EXPECT_EQ(counts->count(1), 0U);
}

TEST(ClientCounts, AFullTableGivesNoCountUntilItsOverflowHasLeft) {
  const auto counts = std::make_unique<ClientCounts>();
  for (ClientCounts::Key key = 1; key <= ClientCounts::kEntries; ++key) counts->add(key);
  const ClientCounts::Place overflow = counts->add(ClientCounts::kEntries + 1);
  EXPECT_EQ(counts->count(ClientCounts::kEntries + 1), std::nullopt);
  counts->remove(overflow);
  EXPECT_EQ(counts->count(1), 1U);
}

} // namespace
} // namespace weir::shmem
