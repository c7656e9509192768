#include "common/security/password_request.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <optional>
#include <string_view>

namespace weir::security {
namespace {

constexpr std::string_view kClearPasswordRequest{"R\0\0\0\x08\0\0\0\x03", 9};
using PeekBuffer = std::array<char, 4096>;

bool verifies_server(const ServiceLogin& login) {
  return login.tls != nullptr && login.tls->parameters().at("sslmode").starts_with("verify-");
}

// Nothing if no data has arrived. Empty if the connection has failed, which libpq will report.
std::optional<std::string_view> peek_at_server(PGconn* connection, PeekBuffer& buffer) {
  std::size_t size = 0;
  if (auto* tls = static_cast<SSL*>(PQsslStruct(connection, "OpenSSL"))) {
    ERR_clear_error();
    const int peeked = SSL_peek_ex(tls, buffer.data(), buffer.size(), &size);
    if (SSL_get_error(tls, peeked) == SSL_ERROR_WANT_READ) return std::nullopt;
    return std::string_view(buffer.data(), peeked == 1 ? size : 0);
  }
  const ssize_t peeked =
      ::recv(PQsocket(connection), buffer.data(), buffer.size(), MSG_PEEK | MSG_DONTWAIT);
  if (peeked < 0 && (errno == EAGAIN || errno == EINTR)) return std::nullopt;
  return std::string_view(buffer.data(), peeked > 0 ? static_cast<std::size_t>(peeked) : 0);
}

} // namespace

NextLoginStep next_login_step(PGconn* connection, const ServiceLogin& login) {
  const bool is_trusted =
      !login.discovered || login.address.starts_with('/') || verifies_server(login);
  if (is_trusted || PQstatus(connection) != CONNECTION_AWAITING_RESPONSE)
    return NextLoginStep::Poll;
  PeekBuffer buffer;
  const std::optional<std::string_view> input = peek_at_server(connection, buffer);
  if (!input) return NextLoginStep::Wait;
  const bool may_be_start = !input->empty() && kClearPasswordRequest.starts_with(*input);
  const bool requests = input->find(kClearPasswordRequest) != std::string_view::npos;
  return requests || may_be_start ? NextLoginStep::Refuse : NextLoginStep::Poll;
}

} // namespace weir::security
