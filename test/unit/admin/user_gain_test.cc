#include "common/admin/user_gain.h"

#include <gtest/gtest.h>

#include "analysis/reason.h"

namespace weir::admin {
namespace {

struct Statement {
  const char* text;
  lb::Reason reason;
  std::uint64_t time;
};

double max_saving(const std::vector<Statement>& statements) {
  UserGain user;
  for (const Statement& one : statements) {
    shmem::StatementTotals totals;
    totals.sums[static_cast<std::size_t>(shmem::StatementSum::PrimaryCalls)] = 1;
    totals.sums[static_cast<std::size_t>(shmem::StatementSum::PrimaryTime)] = one.time;
    user.add(one.text, totals, {{static_cast<std::uint8_t>(one.reason), one.time}});
  }
  return user.max_saving_ratio();
}

TEST(UserGain, TheBoundKeepsTheAnchorOnThePrimary) {
  using enum lb::Reason;
  const Statement read{"SELECT $1", PrimaryRoute, 200};
  const Statement write{"UPDATE t SET a = $1", Write, 400};
  const Statement begin{"BEGIN;", PrimaryRoute, 100};
  const Statement read_only{"start transaction read only", PrimaryRoute, 100};
  const Statement commit{"COMMIT", TransactionControl, 100};
  const Statement slow_commit{"COMMIT", TransactionControl, 9000};
  EXPECT_DOUBLE_EQ(max_saving({}), 0);
  EXPECT_DOUBLE_EQ(max_saving({read}), 1);
  EXPECT_DOUBLE_EQ(max_saving({read, {"SELECT $1", CatalogPending, 900}}), 1);
  EXPECT_DOUBLE_EQ(max_saving({write}), 0);
  EXPECT_DOUBLE_EQ(max_saving({begin, read, commit}), 0.5);
  EXPECT_DOUBLE_EQ(max_saving({read_only, read, commit}), 1);
  EXPECT_DOUBLE_EQ(max_saving({begin, read, write, slow_commit}), 0.25);
  EXPECT_DOUBLE_EQ(max_saving({{"BEGIN; SELECT $1; COMMIT", PrimaryRoute, 300}}), 1);
  const Statement tenant{"SELECT set_config($1, $2, $3)", SessionChange, 100};
  EXPECT_DOUBLE_EQ(max_saving({tenant}), 0);
  EXPECT_DOUBLE_EQ(max_saving({begin, tenant, read, commit}), 0.6);
  const Statement waiting_write{"UPDATE t SET a = $1", Write, 9000};
  EXPECT_DOUBLE_EQ(max_saving({read, read, read, waiting_write}), 0.75);
}

} // namespace
} // namespace weir::admin
