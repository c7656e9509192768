// Cancel requests for statements whose session has ended. The child does not exit before they
// finish.
#pragma once

#include <list>

#include "child/backend/backend.h"
#include "child/backend/cancel.h"

namespace weir::child {

class DetachedCancels {
public:
  // `on_finished` is called after each request.
  DetachedCancels(const BackendServices& services, std::function<void()> on_finished)
      : services_(services), on_finished_(std::move(on_finished)) {}

  // The caller must close the connection, because the request may hit any later statement.
  void start(const Backend& backend) {
    const auto request = requests_.emplace(requests_.end());
    *request = CancelRequest::start(services_, backend.server, backend.pid, backend.cancel_key,
                                    [this, request](bool) {
                                      services_.runtime.loop().destroy_later(std::move(*request));
                                      requests_.erase(request);
                                      on_finished_();
                                    });
    if (*request == nullptr) requests_.erase(request);
  }
  bool empty() const { return requests_.empty(); }

private:
  const BackendServices& services_;
  std::function<void()> on_finished_;
  std::list<std::unique_ptr<CancelRequest>> requests_;
};

} // namespace weir::child
