#include "common/etcd/lease.h"

#include <utility>

namespace weir::etcd {

void Lease::renew(Monotonic now, Kv::Callback<LeaseAnswer> answered) {
  const bool is_due = requested_at_ == Monotonic{} || now - requested_at_ >= times_.renew_every;
  if (granting_ || !is_due) return;
  requested_at_ = now;
  ++unanswered_;
  granting_ = id_ == 0;
  auto done = [this, id = id_, answered = std::move(answered)](const LeaseAnswer& answer) {
    --unanswered_;
    if (id != id_) return;
    if (std::exchange(granting_, false) && answer.ok()) id_ = answer.lease;
    if (answer.status == KvStatus::LeaseGone) id_ = 0;
    answered(answer);
  };
  if (granting_)
    store_.grant(times_.ttl, times_.answer_within, std::move(done));
  else
    store_.keep_alive(id_, times_.answer_within, std::move(done));
}

} // namespace weir::etcd
