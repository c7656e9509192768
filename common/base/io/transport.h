// A connection that no Stream is serving: its socket and, if it is encrypted, its TLS session.
#pragma once

#include <memory>
#include <utility>

#include "common/base/tls/tls_session.h"
#include "common/base/unique_fd.h"

namespace weir {

struct Transport {
  Transport() = default;
  // Implicit, so that a plain socket can be passed wherever a Transport is expected.
  Transport(UniqueFd descriptor, std::unique_ptr<TlsSession> session = nullptr)
      : socket(std::move(descriptor)), tls(std::move(session)) {}

  int fd() const { return socket.get(); }
  bool valid() const { return socket.valid(); }

  UniqueFd socket;
  std::unique_ptr<TlsSession> tls;
};

} // namespace weir
