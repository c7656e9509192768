// Carries a cancel request to a server: a connection of its own that says CancelRequest and waits
// for the end. The backend meant is kept from other clients until then (rule 24).
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "child/backend/backend_services.h"
#include "child/backend/tls_negotiation.h"
#include "child/protocol/cancel_key.h"
#include "common/base/io/event.h"
#include "common/base/io/stream.h"

namespace weir::child {

class CancelRequest final : private StreamHandler {
public:
  // TOLD: the server has taken the request and closed the connection, or it never got it. Else it
  // may act on it yet.
  using Done = std::function<void(bool told)>;
  // DONE is called once: at the server's EOF, an error, or after a time limit. Null if no
  // connection could be begun.
  static std::unique_ptr<CancelRequest> start(const BackendServices& services,
                                              const ServerAddress& server, std::int32_t pid,
                                              std::string_view key, Done done);
  // ... to a numeric address or a socket directory. DELIVERED: the other side has closed the
  // connection.
  static std::unique_ptr<CancelRequest> start_at(const BackendServices& services,
                                                 std::string_view address, int port, CancelKey key,
                                                 std::function<void(bool delivered)> done);

private:
  enum class End : std::uint8_t { NotSent, Delivered, InDoubt };
  CancelRequest(const BackendServices& services, UniqueFd fd, TlsNegotiation tls, std::int32_t pid,
                Bytes key, std::function<void(End)> done);
  void on_readable() override;
  void on_drained() override;
  void send();
  void finish(End how);

  TlsNegotiation tls_;
  std::string packet_;
  std::function<void(End)> done_;
  Stream stream_;
  Timer deadline_;
  bool connected_ = false;
};

} // namespace weir::child
