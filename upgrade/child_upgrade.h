// A child's part in upgrades: it holds its clients, sends them to a new child or receives them from
// old ones, and disconnects the relayed ones after upgrade_relay_timeout.
#pragma once

#include <list>

#include "child/worker.h"
#include "upgrade/session_transfer.h"

namespace weir::upgrade {

// The bytes of Leave to a child.
struct LeaveOrder {
  std::int64_t since = 0; // of its relay, in epoch seconds
};
BOOST_DESCRIBE_STRUCT(LeaveOrder, (), (since))

class ChildUpgrade final : private Follower::Process {
public:
  // Before the worker starts. After Leave it stops the worker, and `relay` has what is left.
  ChildUpgrade(child::Worker& worker, Relay& relay);
  Channel release_parent() { return std::move(follower_.parent()); }

private:
  Report hold() override;
  void resume() override;
  void obey(Packet order) override;
  void leave_when_ready();
  void close_overdue();

  child::Worker& worker_;
  const child::SessionServices& services_ = worker_.services();
  Relay& relay_;
  Follower follower_;
  std::optional<Monotonic> held_since_;
  std::list<SessionReceiver> receivers_;
  Channel successor_;
  Monotonic leaves_by_{};
  Timer leave_{worker_.loop(), [this] { leave_when_ready(); }};
  Timer overdue_{worker_.loop(), [this] { close_overdue(); }};
};

} // namespace weir::upgrade
