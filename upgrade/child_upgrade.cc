#include "upgrade/child_upgrade.h"

#include "child/runtime/socket_end.h"

namespace weir::upgrade {
namespace {

using child::ClientSession;

// A worker that has just taken an advisory lock may be what others wait for, or may keep the lock
// for good. So it is held in the first part of each period, and may go on in the rest.
constexpr Milliseconds kTurnPeriod{50};
constexpr Milliseconds kHeldPart{20};
// All clients were at rest when the parent decided, but pgweir's own queries may have begun since.
constexpr Milliseconds kLastWait{2000};
constexpr Milliseconds kOverduePeriod{1000};

} // namespace

ChildUpgrade::ChildUpgrade(child::Worker& worker, Relay& relay)
    : worker_(worker), relay_(relay),
      follower_(worker.loop(), services_.runtime.context().upgrade_channel, *this) {
  overdue_.arm(kOverduePeriod);
  if (!services_.runtime.context().takes_over) return;
  held_since_ = Monotonic{};
  worker_.hold(ClientSession::Gate::Held);
}

Report ChildUpgrade::hold() {
  using enum ClientSession::Gate;
  if (services_.runtime.context().takes_over) {
    Report report;
    if (!std::ranges::all_of(receivers_, &SessionReceiver::is_done))
      report.add_obstacle([] { return "an old child process that is still sending its clients"; });
    return report;
  }
  if (!held_since_) held_since_ = monotonic_now();
  worker_.hold((monotonic_now() - *held_since_) % kTurnPeriod < kHeldPart ? Held : HeldExceptTurns);
  return find_obstacles(services_, worker_.sessions());
}

void ChildUpgrade::resume() {
  services_.runtime.context().takes_over = false;
  receivers_.clear();
  if (std::exchange(held_since_, std::nullopt)) worker_.release_hold();
}

void ChildUpgrade::obey(Packet order) {
  if (order.word == Word::Adopt) {
    receivers_.emplace_back(services_, worker_.sessions(), Channel(order.take_fd(0)));
  } else if (order.word == Word::Leave) {
    relay_.set_since(order.as<LeaveOrder>().value_or(LeaveOrder{}).since);
    successor_ = Channel(order.take_fd(0));
    leaves_by_ = monotonic_now() + kLastWait;
    leave_when_ready();
  }
}

void ChildUpgrade::leave_when_ready() {
  worker_.hold(ClientSession::Gate::Held);
  if (find_obstacles(services_, worker_.sessions()).obstacles > 0 && monotonic_now() < leaves_by_)
    return leave_.arm(Milliseconds(1));
  services_.runtime.enter(child::Runtime::Phase::FastStop);
  send_sessions(services_, worker_.sessions(), successor_, relay_);
  successor_ = {};
  worker_.loop().stop();
}

// The parent kills the relay a little later.
void ChildUpgrade::close_overdue() {
  overdue_.arm(kOverduePeriod);
  const std::int64_t timeout = services_.runtime.config().upgrade_relay_timeout;
  const std::int64_t oldest = services_.runtime.context().mapping->status().oldest_relay_since;
  const std::int64_t due = epoch_seconds(wall_now()) - timeout;
  if (timeout == 0 || oldest == 0 || oldest > due) return;
  const auto is_overdue = [due](int fd) {
    const std::optional<child::RelayName> relay = child::relay_of(fd);
    return relay && relay->since <= due;
  };
  child::SessionTable& sessions = worker_.sessions();
  sessions.resume_if([&](const auto& asleep) { return is_overdue(asleep.socket.fd()); });
  sessions.for_each([&](ClientSession& session) {
    const auto leads_through_relay = [&](const auto& one) { return is_overdue(one->fd()); };
    if (!is_overdue(session.fd()) && std::ranges::none_of(session.held(), leads_through_relay))
      return;
    session.end_after_transaction(true);
    if (!session.is_console() && session.has_open_work()) return;
    log::info("upgrade_relay_timeout has expired; disconnecting a client of user \"{}\"",
              session.identity().user);
    session.shut_down();
  });
}

} // namespace weir::upgrade
