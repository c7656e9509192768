#include "child/session/core/query_cancel.h"

namespace weir::child {

void QueryCancel::send(const std::function<void()>& done, int attempt) {
  constexpr int kRepeats = 5;
  Backend* target = connections_.active();
  const auto still_runs = [this, target, number = exchange_.number()] {
    return connections_.active() == target && exchange_.number() == number && !exchange_.idle();
  };
  const auto finished = [=, this](bool settled) {
    client_.loop().destroy_later(std::move(request_));
    // The request could still hit the connection's next client.
    if (!settled && connections_.active() == target) target->taint(CloseCause::Canceled);
    // A server that has not read the statement yet ignores the request.
    if (settled && attempt < kRepeats && still_runs()) {
      repeat_.set(client_.loop(), [=, this] {
        if (!in_progress() && still_runs()) send(done, attempt + 1);
      });
      repeat_.arm(Milliseconds(20 << attempt));
    }
    done();
  };
  request_ = CancelRequest::start(client_.services, target->server, target->pid, target->cancel_key,
                                  finished);
}

} // namespace weir::child
