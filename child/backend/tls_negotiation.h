// The SSLRequest exchange that precedes the first packet of every connection to a server.
#pragma once

#include <string>

#include "child/servers/cluster.h"
#include "common/base/io/stream.h"
#include "common/security/settings.h"

namespace weir::child {

class TlsNegotiation {
public:
  // For a connection that stays plain.
  TlsNegotiation() = default;
  TlsNegotiation(const security::TlsSide& settings, const ServerAddress& server);

  // Call when the socket is connected. If pending() afterwards, pass the server's next bytes to
  // finish() before writing anything.
  void start(Stream& stream) const;
  bool pending() const { return settings_.enabled(); }
  // On success the stream takes writes; it holds them until the server has been verified.
  // 08006 is a temporary failure of the server. Other errors will repeat.
  Status finish(Stream& stream, Bytes reply);

private:
  security::TlsSide settings_;
  std::string host_;
};

} // namespace weir::child
