// What the budget process passes to its successor in an upgrade.
#pragma once

#include "budget/slot_claim.h"
#include "common/base/record.h"

namespace weir::budget {

struct CarriedBudget {
  std::string grant;                                             // see encode()
  std::vector<std::pair<std::int32_t, SlotClaim::Saved>> claims; // by node
};

BOOST_DESCRIBE_STRUCT(ServiceNeed, (), (most, standing, burst))
BOOST_DESCRIBE_STRUCT(Presence, (), (proxy, slots, open, service, address))
BOOST_DESCRIBE_STRUCT(SlotClaim::Seen, (), (presence, gone_ms))
BOOST_DESCRIBE_STRUCT(SlotClaim::Saved, (),
                      (honored, room, budget, valid_until_ms, watched_since_ms, proxies))
BOOST_DESCRIBE_STRUCT(CarriedBudget, (), (grant, claims))

} // namespace weir::budget
