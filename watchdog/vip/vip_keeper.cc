#include "watchdog/vip/vip_keeper.h"

#include "common/base/io/inet_address.h"
#include "common/base/log.h"
#include "common/base/random.h"
#include "common/shmem/mapping.h"
#include "common/shmem/views/recent_writes.h"
#include "watchdog/agreement/lease_clock.h"
#include "watchdog/settings.h"

namespace weir::watchdog {
namespace {

// For open transactions when the holder resigns unplanned. The address is not renewed meanwhile.
constexpr Milliseconds kResignationGrace{200};
constexpr Milliseconds kLockIsRecent{2000};
// TCP connections survive if the VIP returns to this machine in time.
constexpr Milliseconds kClientsSurvive{5000};
constexpr Milliseconds kSuccessorLimit{2000};

// During the grace the VIP returns here, unless another member has it.
Milliseconds clients_survive(const Participant& participant) {
  const bool moved = std::ranges::any_of(participant.cluster().members, [&](const auto& one) {
    return one.first != participant.settings().self && one.second.record.vip.held;
  });
  return moved ? kClientsSurvive : kClientsSurvive + participant.settings().times.grace;
}

} // namespace

VipKeeper::VipKeeper(EventLoop& loop, process::RoleContext& context, Participant& participant,
                     PrimaryLock::Login login, std::function<void()> changed, Estate* estate)
    : context_(context), participant_(participant), changed_(std::move(changed)),
      arbiter_(participant.settings().self, participant.settings().agreement.pair,
               participant.settings().times,
               1 + static_cast<std::int64_t>(secure_random_u64() >> 2U)),
      lock_(loop, std::move(login),
            [this](const LockHeartbeat& heartbeat) {
              if (heartbeat.session != 0 && !heartbeat.held) locked_elsewhere_at_ = heartbeat.sent;
              arbiter_.on_heartbeat(heartbeat, lease_clock());
              changed_();
            }),
      escalation_(loop, context.config->wd_escalation_command,
                  context.config->wd_de_escalation_command, changed_),
      drain_(context) {
  if (!context.config->delegate_ip.empty())
    vip_ = std::make_unique<Vip>(loop, vip_settings(*context.config), changed_, estate);
  if (estate != nullptr && estate->state.arbiter) arbiter_.restore(*estate->state.arbiter);
  if (held()) escalation_.assume_holder();
  if (held() && vip_ != nullptr) {
    use_ = Use::Holding;
    participant_.use_address(true);
  }
  // A killed predecessor may have left the address, and clients on it.
  if (vip_ != nullptr && (drain_.is_active() || has_address(context.config->delegate_ip)))
    held_at_ = lease_clock();
}

bool VipKeeper::is_settled() const {
  const bool is_in_order =
      vip_ == nullptr || (vip_->is_settled() && use_ == (held() ? Use::Holding : Use::Free));
  return is_in_order && !escalation_.is_running() && !drain_.is_active();
}

void VipKeeper::bequeath(Estate& estate) {
  if (!is_settled()) return;
  estate.state.arbiter = arbiter_.saved();
  if (vip_ != nullptr) vip_->bequeath(estate);
}

void VipKeeper::update(VipFacts facts, std::optional<Milliseconds> handover) {
  facts.now = lease_clock();
  facts.in_use = use_ != Use::Free;
  arbiter_.update(participant_.cluster(), with_standing(facts, participant_));
  participant_.claim(arbiter_.claim());
  lock_.use(arbiter_.lock_node(),
            has_vip_lock(participant_.settings().keys.prefix + context_.config->delegate_ip,
                         arbiter_.holds() ? VipRole::Holder : VipRole::Contender),
            arbiter_.lock_timeout());
  if (vip_ == nullptr) {
    escalation_.follow(held());
    return participant_.use_address(held() || escalation_.pending());
  }
  apply(facts);
  look_at_clients(facts.now, handover);
}

void VipKeeper::look_at_clients(Monotonic now, std::optional<Milliseconds> handover) {
  if (held()) held_at_ = now;
  // An address that is left over must attract no clients: it is about to expire.
  if (!held() && drain_.is_done() && !has_address(context_.config->delegate_ip)) held_at_ = {};
  if (held_at_ == Monotonic{}) return drain_.end();
  if (now - held_at_ > clients_survive(participant_)) return drain_.begin(Milliseconds::zero());
  if (handover) return drain_.begin(*handover);
  if (arbiter_.holds()) drain_.end();
}

void VipKeeper::apply(const VipFacts& facts) {
  if (use_ == Use::Releasing) return;
  if (arbiter_.holds()) {
    // Causal reads: the clients that come now may have written through the previous holder.
    if (use_ != Use::Holding)
      shmem::RecentWrites::attach(context_.mapping->recent_writes_region())
          .note_everything(monotonic_milliseconds(monotonic_now()));
    use_ = Use::Holding;
    participant_.use_address(true);
    // Scripts use it to take the address from the other machines, so it comes before if_up_cmd.
    escalation_.follow(true);
    if (!escalation_.pending()) vip_->hold(by_monotonic_clock(arbiter_.renew_until()));
  } else if (use_ == Use::Holding) {
    release(facts);
  } else if (use_ == Use::DeEscalating && !escalation_.pending()) {
    // Only now may a successor start, or this command could undo what the successor has set up.
    use_ = Use::Free;
    participant_.use_address(false);
  }
}

void VipKeeper::release(const VipFacts& facts) {
  // A right that has merely expired may return in time for the clients to stay connected.
  const bool resigns = participant_.yields() || !facts.fit;
  if (resigns && held() && !has_no_clients()) {
    vip_->hold(monotonic_now());
    return drain_.begin(kResignationGrace);
  }
  if (held())
    log::info("giving up the virtual IP {}, because {}", context_.config->delegate_ip,
              resigns ? participant_.why_it_yields()
                      : "neither the other members nor the primary have confirmed it in time");
  use_ = Use::Releasing;
  vip_->release([this] {
    use_ = Use::DeEscalating;
    escalation_.follow(false);
    changed_();
  });
}

bool VipKeeper::is_locked_elsewhere() const {
  return lease_clock() - locked_elsewhere_at_ < kLockIsRecent;
}

bool VipKeeper::awaits_successor() {
  if (!participant_.settings().agreement.pair) return false;
  if (leaves_at_ == Monotonic{}) leaves_at_ = lease_clock() + kSuccessorLimit;
  const Member* peer = participant_.cluster().member(1 - participant_.settings().self);
  return peer != nullptr && participant_.has_quorum() && peer->record.pair && peer->record.stands &&
         !peer->record.vip.held && lease_clock() < leaves_at_;
}

} // namespace weir::watchdog
