// Carries out what VipArbiter decides: the lock session, the address, the escalation commands, and
// closing the clients that were connected to the address when it moves.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "common/process/role_context.h"
#include "watchdog/vip/client_drain.h"
#include "watchdog/vip/escalation.h"
#include "watchdog/vip/primary_lock.h"
#include "watchdog/vip/vip.h"

namespace weir::watchdog {

class VipKeeper {
public:
  // `changed` asks for another call of update(). `estate` may be null.
  VipKeeper(EventLoop& loop, process::RoleContext& context, Participant& participant,
            PrimaryLock::Login login, std::function<void()> changed, Estate* estate);

  // `facts` needs only `primary`, `fit` and `store_down`. While `handover` is set, the VIP's
  // clients are closed, and their open transactions have that long to finish.
  void update(VipFacts facts, std::optional<Milliseconds> handover);

  bool has_no_clients() const { return held_at_ == Monotonic{} || drain_.is_done(); }
  // Another session has just held the lock on the primary.
  bool is_locked_elsewhere() const;
  // After a handover in a pair. The successor needs this member's etcd until it has the VIP.
  bool awaits_successor();

  // Without delegate_ip: this member would hold the VIP.
  bool held() const { return vip_ != nullptr ? vip_->held() : arbiter_.holds(); }
  bool is_on_interface() const { return vip_ != nullptr && vip_->is_on_interface(); }
  bool is_unable() const { return vip_ != nullptr && vip_->is_unable(); }

  // The VIP is not changing hands. Otherwise bequeath() passes nothing on.
  bool is_settled() const;
  void bequeath(Estate& estate);

private:
  void apply(const VipFacts& facts);
  void release(const VipFacts& facts);
  void look_at_clients(Monotonic now, std::optional<Milliseconds> handover);

  process::RoleContext& context_;
  Participant& participant_;
  const std::function<void()> changed_;
  VipArbiter arbiter_;
  PrimaryLock lock_;
  std::unique_ptr<Vip> vip_; // null without delegate_ip
  Escalation escalation_;
  enum class Use : std::uint8_t { Free, Holding, Releasing, DeEscalating } use_ = Use::Free;
  Monotonic held_at_{}; // last seen on this machine; {}: it has no clients
  ClientDrain drain_;
  Monotonic locked_elsewhere_at_{};
  Monotonic leaves_at_{};
};

} // namespace weir::watchdog
