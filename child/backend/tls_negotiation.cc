#include "child/backend/tls_negotiation.h"

#include <utility>

#include "common/base/sqlstate.h"
#include "common/process/socket_options.h"
#include "common/wire/encode.h"

namespace weir::child {

TlsNegotiation::TlsNegotiation(const security::TlsSide& settings, const ServerAddress& server)
    : host_(server.host) {
  const bool unix_socket = server.address.empty() || process::is_socket_directory(server.address);
  if (!unix_socket) settings_ = settings;
}

void TlsNegotiation::start(Stream& stream) const {
  if (!pending()) return;
  std::string request;
  wire::encode_ssl_request(request);
  stream.write(request);
}

Status TlsNegotiation::finish(Stream& stream, Bytes reply) {
  const security::TlsSide settings = std::exchange(settings_, {});
  const std::string_view answer = as_text(reply);
  // The text of such an error is not authenticated, so it is not passed on.
  if (answer.starts_with('E'))
    return fail(make_error(sqlstate::kConnectionFailure,
                           "server sent an error response during SSL exchange"));
  if (answer != "S" && answer != "N")
    return fail(make_error(sqlstate::kProtocolViolation,
                           "server sent an invalid response to the SSL request"));
  if (answer == "N" && settings.required())
    return fail(make_error(sqlstate::kConnectionException, "server refused SSL",
                           "server_tls_sslmode requires TLS.", "Set ssl = on on the server."));
  if (answer == "S") stream.start_tls(TlsSession::connect(settings.context, host_));
  return {};
}

} // namespace weir::child
