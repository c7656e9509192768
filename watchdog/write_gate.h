// Tells the children, through shared memory, what they may serve while this member has no quorum.
#pragma once

#include <memory>
#include <vector>

#include "common/process/role_context.h"
#include "watchdog/agreement/participant.h"
#include "watchdog/store_probe.h"
#include "watchdog/vip/primary_lock.h"

namespace weir::watchdog {

class WriteGate {
public:
  // Writes wait `grace` longer before `mode` takes effect.
  WriteGate(process::RoleContext& context, IsolationMode mode, Milliseconds grace);

  // The endpoints of etcd, which are probed while it is silent.
  void use_store(EventLoop& loop, std::vector<Endpoint> places);
  // For an external etcd. While it is silent, the members tell each other so through the primary.
  void use_primary(EventLoop& loop, PrimaryLock::Login login, std::string condition);
  // For a member that needs a majority. `participant` is null until etcd can be used. `outlook`
  // has the counts of nodes. `primary` is -1 if there is none, or if it is being replaced.
  void update(const Participant* participant, Outlook outlook, int primary);
  // A member of a pair serves with or without its peer, once it has checked every node: the peer
  // may have replaced the primary while this member was down.
  void update_pair(const shmem::NodeView& view);

  // As of this time, on the lease clock, etcd was down everywhere. {}: it is not.
  Monotonic store_down() const { return store_down_; }

private:
  // As of the returned time no member reached etcd. {}: that is not known, or too long ago.
  Monotonic report_silence(int primary);
  // Returns whether the children were told something new.
  bool publish(Monotonic in_touch_until, Passage afterwards);

  process::RoleContext& context_;
  const IsolationMode mode_;
  const Milliseconds grace_;
  std::unique_ptr<StoreProbe> probe_;
  std::unique_ptr<PrimaryLock> report_;
  std::string condition_;   // of report_
  Monotonic all_lost_at_{}; // its last answer
  const Monotonic started_;
  Monotonic last_touch_;
  Monotonic store_down_{};
  bool nodes_checked_ = false;
};

} // namespace weir::watchdog
