#include "watchdog/write_gate.h"

#include <algorithm>

#include "common/base/log.h"
#include "common/shmem/mapping.h"
#include "watchdog/agreement/lease_clock.h"

namespace weir::watchdog {
namespace {

// Probing starts when a keep-alive is overdue, so that an outage is known before the VIP expires.
constexpr Milliseconds kProbeAfter{800};
constexpr Milliseconds kProbeEvery{200};

std::string_view passage_text(Passage passage) {
  switch (passage) {
  case Passage::All: return "no member reaches etcd, so reads and writes continue";
  case Passage::Held: return "writes are waiting";
  case Passage::Reads: return "only reads are allowed";
  case Passage::None: break;
  }
  return "reads and writes are refused";
}

} // namespace

WriteGate::WriteGate(process::RoleContext& context, IsolationMode mode, Milliseconds grace)
    : context_(context), mode_(mode), grace_(grace), started_(lease_clock()),
      last_touch_(started_) {}

void WriteGate::use_store(EventLoop& loop, std::vector<Endpoint> places) {
  probe_ = std::make_unique<StoreProbe>(loop, std::move(places), kProbeEvery);
}

void WriteGate::use_primary(EventLoop& loop, PrimaryLock::Login login, std::string condition) {
  condition_ = std::move(condition);
  report_ =
      std::make_unique<PrimaryLock>(loop, std::move(login), [this](const LockHeartbeat& beat) {
        // A member's lock outlasts its last heartbeat by the timeout.
        all_lost_at_ = beat.held ? beat.sent - kLockIdleTimeout : Monotonic{};
      });
}

Monotonic WriteGate::report_silence(int primary) {
  if (report_ != nullptr) report_->use(primary, condition_, kLockIdleTimeout);
  if (primary < 0 || lease_clock() - all_lost_at_ >= kStoreDownValid) all_lost_at_ = {};
  return all_lost_at_;
}

void WriteGate::update(const Participant* participant, Outlook outlook, int primary) {
  const Monotonic now = lease_clock();
  const Monotonic until = participant != nullptr ? participant->in_touch_until() : Monotonic{};
  Monotonic all_lost_at{};
  if (participant != nullptr) {
    const bool is_silent = now - std::max(participant->contact(), started_) > kProbeAfter;
    all_lost_at = report_silence(is_silent ? primary : -1);
    now - participant->contact() > kProbeAfter ? probe_->look() : probe_->forget();
    outlook.members = probe_->members();
  }
  outlook.was_down = store_down_ != Monotonic{};
  store_down_ = nobody_decides(outlook) ? by_lease_clock(probe_->as_of()) : Monotonic{};
  outlook.all_lost_store = all_lost_at != Monotonic{};
  if (nobody_decides(outlook)) store_down_ = std::max(store_down_, all_lost_at);

  if (until > now) {
    last_touch_ = until;
    if (publish(until, Passage::Held))
      log::info("watchdog: this member is in contact with the cluster");
    return;
  }
  const auto lost = std::chrono::duration_cast<Milliseconds>(now - last_touch_);
  const Passage next =
      passage(mode_, lost - std::clamp(lost, Milliseconds::zero(), grace_), outlook);
  // An etcd that comes back needs a moment, during which writes wait instead of failing.
  if (next == Passage::All) last_touch_ = now;
  if (publish({}, next))
    log::warning("watchdog: this member has no contact with the cluster: {}", passage_text(next));
}

void WriteGate::update_pair(const shmem::NodeView& view) {
  nodes_checked_ = nodes_checked_ || shmem::all_checked(view);
  // A distant end spares the children the polling that they do while out of touch.
  if (nodes_checked_) publish(lease_clock() + std::chrono::hours(1), Passage::All);
}

bool WriteGate::publish(Monotonic in_touch_until, Passage afterwards) {
  shmem::WatchdogBoard& board = context_.mapping->watchdog();
  const bool changed = board.passage.exchange(afterwards) != afterwards;
  const std::int64_t moment = in_touch_until != Monotonic{} ? shared_moment(in_touch_until) : 1;
  const bool came_or_went = (moment == 1) != (board.in_touch_until_ms.exchange(moment) <= 1);
  if (!changed && !came_or_went) return false;
  context_.wake_children();
  return true;
}

} // namespace weir::watchdog
