// Reads the PROXY protocol header that a trusted load balancer sends before the client's first
// byte, and replaces the balancer's address in the identity with the client's.
#pragma once

#include <chrono>

#include "child/login/login_result.h"
#include "child/runtime/client_connection.h"
#include "common/base/io/event.h"

namespace weir::child {

class ProxyPreamble {
public:
  // Long enough for a retransmitted packet. A balancer sends the header at once.
  static constexpr std::chrono::seconds kTimeout{5};

  // A missing, malformed or late header closes `connection`, with one log line.
  ProxyPreamble(EventLoop& loop, ClientConnection& connection, ClientIdentity& identity);

  // Returns the number of bytes that it consumed, which is 0 until the header is complete.
  std::size_t take(Bytes bytes);
  bool pending() const { return pending_; }
  // The connection is closing: nothing is logged any more.
  void abandon() { timeout_.disarm(); }

private:
  void refuse(std::string_view cause);

  ClientConnection& connection_;
  ClientIdentity& identity_;
  Timer timeout_;
  bool pending_ = true;
};

} // namespace weir::child
