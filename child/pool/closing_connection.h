// A connection that pgweir has closed, until the server has. It discards what still arrives, and
// cancels a statement that keeps sending.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "child/backend/backend.h"
#include "child/backend/cancel.h"

namespace weir::child {

class ClosingConnection final : public StreamHandler {
public:
  // Called when the server has closed its end.
  using Ended = std::function<void(ClosingConnection&)>;

  ClosingConnection(const BackendServices& services, const Backend& backend,
                    std::unique_ptr<Stream> stream, Ended ended);
  ~ClosingConnection() = default;
  ClosingConnection(const ClosingConnection&) = delete;
  ClosingConnection& operator=(const ClosingConnection&) = delete;

  // Closes the socket. No callback follows.
  void abandon();

  const ledger::LeaseId lease;
  const std::uint64_t serial;
  const int node;
  const Monotonic since;

private:
  void on_drained() override {}
  void on_readable() override;

  const BackendServices& services_;
  Ended ended_;
  const ServerAddress server_;
  const std::int32_t pid_;
  const std::string key_;
  std::unique_ptr<Stream> stream_;
  std::unique_ptr<CancelRequest> cancel_;
  std::size_t in_vain_ = 0;
};

} // namespace weir::child
