#include "child/login/proxy_preamble.h"

#include <fmt/format.h>

#include "child/login/client_log.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/wire/encode.h"
#include "common/wire/proxy_header.h"
#include "common/wire/startup.h"

namespace weir::child {

ProxyPreamble::ProxyPreamble(EventLoop& loop, ClientConnection& connection,
                             ClientIdentity& identity)
    : connection_(connection), identity_(identity), timeout_(loop, [this] {
        refuse(fmt::format("was not complete after {} s", kTimeout.count()));
      }) {
  timeout_.arm(kTimeout);
}

std::size_t ProxyPreamble::take(Bytes bytes) {
  using enum wire::ProxyHeader::Kind;
  wire::ProxyHeader header = wire::parse_proxy_header(bytes);
  switch (header.kind) {
  case NeedMore: return 0;
  case Missing:
    // An instance in [peers] may share the balancer's network. A cancel request needs no address.
    if (wire::parse_startup(bytes).kind == wire::StartupResult::Kind::CancelRequest) break;
    refuse("is missing, but the address is in proxy_protocol_networks");
    return bytes.size();
  case Malformed: refuse(fmt::format("is malformed: {}", header.problem)); return bytes.size();
  case Client:
    identity_.peer = std::move(header.address);
    identity_.peer_port = header.port;
    break;
  case NoClient: break;
  }
  pending_ = false;
  timeout_.disarm();
  return header.size;
}

// This does not use ClientConnection::fail(), whose log line log_pooler_errors can turn off.
void ProxyPreamble::refuse(std::string_view cause) {
  const std::string message = fmt::format("the PROXY protocol header from {} port {} {}",
                                          identity_.peer, identity_.peer_port, cause);
  log::print(log::Level::Warning, log_context_of(identity_), "closing the connection: {}", message);
  std::string reply;
  wire::encode_error(reply, make_fatal(sqlstate::kProtocolViolation, message));
  connection_.write(reply);
  connection_.stream().discard_input(); // closing with unread input would discard the reply
  connection_.end(message);
}

} // namespace weir::child
