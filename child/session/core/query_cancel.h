// Forwards a client's cancel request to the server that runs its statement (rule 24).
// The session keeps the connection and sends no new statement while a request is in progress.
#pragma once

#include "child/backend/cancel.h"
#include "child/protocol/exchange.h"
#include "child/session/core/client_context.h"
#include "child/session/core/connection_set.h"

namespace weir::child {

class QueryCancel {
public:
  QueryCancel(const ClientContext& client, const Exchange& exchange,
              const ConnectionSet& connections)
      : client_(client), exchange_(exchange), connections_(connections) {}

  void on_new_batch() {
    if (exchange_.idle()) batch_at_ = client_.now();
  }
  // A request received long before the current batch was meant for an earlier one.
  bool is_stale(std::int64_t received_ms) const {
    return received_ms + kPatienceMs < monotonic_milliseconds(batch_at_);
  }
  // Cancels the active connection's statement. `done` is called after each attempt.
  void request(const std::function<void()>& done) { send(done, 0); }
  bool in_progress() const { return request_ != nullptr; }
  void abandon() { request_.reset(); }

  // The batch cannot be cancelled until it has been sent.
  void set_postponed(bool postponed) { postponed_ = postponed; }
  bool take_postponed() { return postponed_ && !in_progress() && std::exchange(postponed_, false); }

private:
  static constexpr std::int64_t kPatienceMs = 1000; // how long CancelDesk keeps the sender waiting
  void send(const std::function<void()>& done, int attempt);

  const ClientContext& client_;
  const Exchange& exchange_;
  const ConnectionSet& connections_;
  std::unique_ptr<CancelRequest> request_;
  Timer repeat_;
  Monotonic batch_at_{};
  bool postponed_ = false;
};

} // namespace weir::child
