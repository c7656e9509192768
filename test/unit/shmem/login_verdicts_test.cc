// The shared cache of server logins.
#include <gtest/gtest.h>

#include <memory>

#include "common/shmem/login_verdicts.h"

namespace weir::shmem {
namespace {

struct LoginVerdictsTest : testing::Test {
  static Monotonic at(int ms) { return Monotonic(Milliseconds(10000 + ms)); }
  bool current(int began, int now) const {
    return table->is_current({at(began), 0, true}, at(now));
  }
  std::unique_ptr<LoginVerdicts> table = std::make_unique<LoginVerdicts>();
};

TEST_F(LoginVerdictsTest, KeepsTheNewestAndEvictsTheOldest) {
  for (std::uint8_t tag = 1; tag <= 5; ++tag) table->store({7, tag}, {at(tag), tag, false});
  EXPECT_FALSE(table->find({7, 1}));
  table->store({7, 2}, {at(0), 1, true});
  EXPECT_FALSE(table->find({7, 2}).value().accepted);
  EXPECT_EQ(table->find({7, 5}).value().method, 5);
  table->erase({7, 5});
  EXPECT_FALSE(table->find({7, 5}));
}

TEST_F(LoginVerdictsTest, FrequentInvalidationsAreDelayedButNotLost) {
  table->invalidate_soon(at(10));
  EXPECT_FALSE(current(9, 9));
  table->invalidate_soon(at(30));
  EXPECT_TRUE(current(20, 1009));
  EXPECT_FALSE(current(20, 1010));
  table->invalidate_soon(at(1500));
  EXPECT_FALSE(current(20, 1501));
  EXPECT_TRUE(current(1400, 1501));
  table->invalidate(at(1502));
  EXPECT_FALSE(current(1400, 1502));
}

TEST_F(LoginVerdictsTest, AClaimEndsOrLapses) {
  EXPECT_TRUE(table->claim({}, at(0)));
  EXPECT_FALSE(table->claim({}, at(999)));
  EXPECT_TRUE(table->claim({}, at(1000)));
  table->release({});
  EXPECT_TRUE(table->claim({}, at(1001)));
}

} // namespace
} // namespace weir::shmem
