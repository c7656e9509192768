#include "common/ledger/service_budget.h"

#include <gtest/gtest.h>

#include <set>
#include <thread>

namespace weir::ledger {
namespace {

using State = ServiceSlot::State;
using enum ServiceUse;

TEST(ServiceSlotRule, LoginsAndLookupsAlwaysHaveASlot) {
  struct Case {
    ServiceCounts held;
    int limit;
    std::array<bool, 2> free;
  };
  const Case cases[] = {
      {{0, 0}, 6, {true, true}},  {{5, 0}, 6, {true, true}},   {{6, 0}, 6, {false, false}},
      {{0, 5}, 6, {true, false}}, {{1, 5}, 6, {false, false}}, {{0, 0}, 2, {true, true}},
  };
  for (const auto& [held, limit, free] : cases) {
    const std::array got{service_slot_free(Login, held, limit),
                         service_slot_free(Lookup, held, limit)};
    EXPECT_EQ(got, free) << testing::PrintToString(held) << " of " << limit;
  }
}

class ServiceBudgetTest : public testing::Test {
protected:
  ServiceBudget make(int self, std::function<void(int)> wake = {}) {
    if (!wake) wake = [this](int child) { woken_.insert(child); };
    return {{rows_.data(), &rows_[1], &rows_[2]}, self, [] {}, std::move(wake)};
  }
  std::shared_ptr<ServiceSlot> request(ServiceBudget& child, ServiceUse use = Login) {
    auto slot = child.request(use, now_);
    update(child);
    return slot;
  }
  void update(ServiceBudget& child, Milliseconds after = {}) {
    now_ += after + Milliseconds(1);
    child.update(limit_, now_);
  }

  int limit_ = 2;
  Monotonic now_{std::chrono::hours(1)};
  std::array<shmem::ServiceRow, 3> rows_{};
  std::set<int> woken_;
  ServiceBudget a_ = make(0), b_ = make(1), c_ = make(2);
};

TEST_F(ServiceBudgetTest, GrantsInOrderOfArrival) {
  std::array held{request(a_), request(a_)};
  const auto first = request(c_);
  const auto second = request(b_);
  held[0] = a_.request(Login, now_);
  update(a_);
  EXPECT_EQ(woken_, std::set{2});
  update(b_);
  update(c_);
  EXPECT_TRUE(first->held());
  EXPECT_FALSE(second->held());
  EXPECT_FALSE(held[0]->held());
}

TEST_F(ServiceBudgetTest, ABlockedLookupDoesNotDelayALogin) {
  const std::array lookups{request(a_, Lookup), request(b_, Lookup)};
  EXPECT_FALSE(lookups[1]->held());
  EXPECT_TRUE(request(b_)->held());
}

TEST_F(ServiceBudgetTest, AWaiterDisplacesOnlyTheOldestIdleConnection) {
  const std::array held{request(a_), request(b_)};
  held[1]->set_idle(true, now_);
  update(b_);
  held[0]->set_idle(true, now_);
  update(a_);
  const auto waiter = request(c_);
  EXPECT_TRUE(woken_.contains(1));
  for (ServiceBudget* child : {&b_, &a_, &c_}) update(*child);
  EXPECT_EQ(held[0]->state(), State::Granted);
  EXPECT_EQ(held[1]->state(), State::Revoked);
  EXPECT_FALSE(waiter->held()) << "the connection is not closed yet";
}

TEST_F(ServiceBudgetTest, IdleConnectionsExpireAndYieldToClients) {
  const std::array held{request(a_), request(a_)};
  held[0]->set_idle(true, now_);
  update(a_, ServiceBudget::kIdleTimeout);
  EXPECT_EQ(held[0]->state(), State::Revoked);
  a_.revoke_idle();
  EXPECT_EQ(held[1]->state(), State::Granted);
  held[1]->set_idle(true, now_);
  a_.revoke_idle();
  EXPECT_EQ(held[1]->state(), State::Revoked);
}

TEST_F(ServiceBudgetTest, BusyConnectionsYieldAfterTheirTimeSlice) {
  limit_ = 2;
  const auto held = request(a_, Lookup);
  const auto waiter = request(b_, Lookup);
  update(a_);
  EXPECT_EQ(held->state(), State::Granted);
  update(a_, ServiceBudget::kTimeSlice);
  EXPECT_EQ(held->state(), State::Revoked);
}

TEST_F(ServiceBudgetTest, AStalledChildLosesItsPlaceAndThenItsSlots) {
  auto released = request(a_);
  const std::array stalled{request(b_), request(b_)};
  const std::array waiters{request(c_), request(c_)};
  released.reset();
  update(a_);
  update(c_);
  EXPECT_FALSE(waiters[0]->held());
  update(c_, ServiceBudget::kQueueExpiry);
  EXPECT_TRUE(waiters[0]->held());
  EXPECT_FALSE(waiters[1]->held());
  update(c_, ServiceBudget::kSlotExpiry);
  EXPECT_TRUE(waiters[1]->held());
}

TEST_F(ServiceBudgetTest, RacingChildrenStayWithinTheLimit) {
  std::atomic<int> open = 0;
  const auto child = [&](int self) {
    ServiceBudget budget = make(self, [](int) {});
    for (int granted = 0; granted < 300; budget.update(limit_, now_)) {
      std::this_thread::yield();
      const auto slot = budget.request(Lookup, now_);
      budget.update(limit_, now_);
      if (!slot->held()) continue;
      ++granted;
      EXPECT_EQ(++open, 1);
      std::this_thread::yield();
      --open;
    }
  };
  const std::array threads{std::jthread(child, 0), std::jthread(child, 1)};
}

} // namespace
} // namespace weir::ledger
