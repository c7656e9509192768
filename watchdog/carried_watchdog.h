// What the watchdog process passes to its successor in an upgrade: its lease, its rights to the
// VIP, and the running commands for the VIP and etcd.
#pragma once

#include "common/command/command.h"
#include "upgrade/link/channel.h"
#include "watchdog/vip/vip_arbiter.h"

namespace weir::watchdog {

struct CarriedWatchdog {
  struct Address {
    std::int32_t holder = 0; // the command's process
    bool is_on_interface = false;
    Monotonic until{};
  };

  Participant::Standing standing;
  std::optional<VipArbiter::Saved> arbiter; // none: the VIP was changing hands
  std::optional<Address> address;
  std::int32_t etcd = 0; // its process; 0: none is passed on
};

BOOST_DESCRIBE_STRUCT(Participant::Standing, (),
                      (lease, lease_until, acknowledged, term, given_up, address_wait,
                       absent_holder_wait))
BOOST_DESCRIBE_STRUCT(VipArbiter::Saved, (),
                      (uptime, contact, renew_until, quiet_until, lock_node, primary,
                       primary_known_at, session, confirmed, ready_at, established, contend_at,
                       pong, granted_until))
BOOST_DESCRIBE_STRUCT(CarriedWatchdog::Address, (), (holder, is_on_interface, until))
BOOST_DESCRIBE_STRUCT(CarriedWatchdog, (), (standing, arbiter, address, etcd))

// With the descriptors.
struct Estate {
  CarriedWatchdog state;
  command::Command::Running etcd;
  command::Command::Running holder;
  UniqueFd holder_input;
};

// Nothing if there is no predecessor, or it has passed nothing on.
std::optional<Estate> inherit(upgrade::Packet* predecessor);
// Sends the estate to the parent, and ends this program. The commands that this process has
// started would end with it, so it then stays as a shell until the successors are done with them.
[[noreturn]] void bequeath(Estate estate, const upgrade::Channel& parent);

} // namespace weir::watchdog
