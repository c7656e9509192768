// The connection on which pgweir watches one primary's WAL senders and changes its list. It holds
// an advisory lock, so that the steps of two pgweirs never interleave. After an error it does
// nothing more, because a new connection would not have the lock.
#pragma once

#include <map>
#include <memory>
#include <optional>

#include "cluster/cluster_context.h"
#include "cluster/synchronous/sender_check.h"
#include "cluster/synchronous/synchronized_slots.h"

namespace weir::cluster {

class SynchronousSession {
public:
  SynchronousSession(ClusterContext& cluster, int primary);

  int primary() const { return primary_; }
  // Set when the session has ended: the time to open the next one.
  std::optional<Monotonic> retry_at() const { return retry_at_; }
  // For the operator. Empty if all is well; no value until that is known.
  const std::optional<std::string>& problem() const { return problem_; }

private:
  struct Renaming {
    std::unique_ptr<ServerQuery> standby;
    Monotonic retry_at{};
    bool is_allowed = true; // allow_alter_system, at the last attempt
    std::string error;      // of that attempt
  };
  void lock();
  void poll();
  bool leaves_list(const std::string& list, SynchronousMode mode);
  void act(PrimaryReport report);
  void prepare_standbys(const Replicas& replicas, const PrimaryReport& report, bool hurries);
  void release_waiters();
  // False if there is nothing to do now.
  bool follow_with_slots(const StandbyNames& listed, const PrimaryReport& report);
  void judge_progress(Monotonic now, const StandbyNames& wanted);
  void wake(const Replica& replica, const PrimaryReport& report);
  void rename(const Replica& replica);
  void end(const Error& error);

  ClusterContext& cluster_;
  const int primary_;
  const Monotonic opened_at_ = monotonic_now();
  ServerQuery server_;
  Timer next_{cluster_.host.loop, [this] { locked_ ? poll() : lock(); }};
  bool locked_ = false;
  SenderCheck senders_;
  SynchronousChoice choice_;
  ListChange change_;
  SynchronizedSlots slots_;
  std::map<int, Renaming> renamings_;
  std::map<int, ServerQuery> woken_;
  std::optional<Monotonic> retry_at_;
  std::optional<std::string> problem_;
};

} // namespace weir::cluster
