// One lease of a process: obtains it, keeps it alive, and replaces it when etcd has dropped it.
// It has no clock and no timer; the owner calls renew() often.
#pragma once

#include "common/etcd/kv.h"

namespace weir::etcd {

class Lease {
public:
  struct Times {
    Milliseconds ttl;
    Milliseconds renew_every;
    Milliseconds answer_within;
  };

  // Must outlive the requests that it sends to `store`.
  Lease(Kv& store, Times times) : store_(store), times_(times) {}

  // 0: there is none.
  LeaseId id() const { return id_; }
  // Sends a grant or a keep-alive if one is due. Keep-alives may overlap; grants do not. `answered`
  // runs after id() is updated, and not for a lease that was forgotten in the meantime.
  void renew(Monotonic now, Kv::Callback<LeaseAnswer> answered);
  bool awaits_answer() const { return unanswered_ > 0; }
  // One that another process has obtained.
  void adopt(LeaseId id) { id_ = id; }
  // The lease is known to be gone. After forget() the next grant waits for its turn; after
  // restart() it is due at once.
  void forget() { id_ = 0; }
  void restart() {
    id_ = 0;
    requested_at_ = {};
  }

private:
  Kv& store_;
  const Times times_;
  LeaseId id_ = 0;
  Monotonic requested_at_{};
  int unanswered_ = 0;
  bool granting_ = false;
};

} // namespace weir::etcd
