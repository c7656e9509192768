#include "common/ledger/listener_budget.h"

#include "common/config/config.h"
#include "test/unit/ledger/support.h"

namespace weir::ledger {
namespace {

// With 8 other service connections, 108 slots offer 100.
config::Config listening(int children) {
  config::Config config;
  config.shared_listen = true;
  config.num_init_children = children;
  config.max_service_connections = 6;
  return config;
}

TEST(ListenerBudget, ListenersGetFreeSlotsUpToAHalf) {
  EXPECT_TRUE(listeners_fit(listening(4), 108, 0, 50));
  EXPECT_FALSE(listeners_fit(listening(4), 108, 0, 51));
  EXPECT_TRUE(listeners_fit(listening(4), 108, 96, 4));
  EXPECT_FALSE(listeners_fit(listening(4), 108, 96, 5));
}

TEST(ListenerBudget, PoolsLeaveTheReserveOrWhatListenersUse) {
  EXPECT_EQ(own_connections(listening(4), true, 108, 0), 8 + 4);
  EXPECT_EQ(own_connections(listening(4), true, 108, 30), 8 + 30);
  EXPECT_EQ(own_connections(listening(128), true, 108, 0), 8 + 50);
  EXPECT_EQ(own_connections(listening(4), true, 5, 0), 8);
  EXPECT_EQ(own_connections(listening(4), false, 108, 30), 2);
}

TEST(ListenerBudget, ASlotEndsWithItsOwnerOrItsChild) {
  SharedLedger ledger({2, 4});
  ledger->add_listeners(0, 3);
  {
    const ListenerSlot slot(*ledger, 1);
    EXPECT_EQ(ledger->listeners(), 4);
  }
  Wakes wakes;
  EXPECT_EQ(ledger->reclaim(0, 1, wakes), Outcome::Done);
  EXPECT_EQ(ledger->listeners(), 0);
}

} // namespace
} // namespace weir::ledger
