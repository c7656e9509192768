#include "common/security/password_request.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <optional>
#include <string_view>

#include "common/auth/md5_password.h"

namespace weir::security {
namespace {

constexpr std::string_view kClearPasswordRequest{"R\0\0\0\x08\0\0\0\x03", 9};
constexpr std::string_view kMd5Request{"R\0\0\0\x0c\0\0\0\x05", 9}; // the salt follows
constexpr std::size_t kSaltBytes = 4;
constexpr std::string_view kMd5Reply{"p\0\0\0\x28", 5}; // the response and a zero byte follow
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

// False if libpq must read `input`. It also reports a connection that fails here. A request that
// arrives in parts fails that login, because waiting for the rest would need a busy loop.
bool answer_md5_request(PGconn* connection, std::string_view input, const std::string& hash) {
  std::array<char, kMd5Request.size() + kSaltBytes> request{};
  if (input.size() != request.size() || !input.starts_with(kMd5Request)) return false;
  const auto response = auth::md5_response(hash, input.substr(kMd5Request.size()));
  if (!response) return false;
  // It always fits into the buffer of a new socket.
  const std::string reply = std::string(kMd5Reply) + *response + '\0';
  if (auto* tls = static_cast<SSL*>(PQsslStruct(connection, "OpenSSL"))) {
    std::size_t size = 0;
    return SSL_read_ex(tls, request.data(), request.size(), &size) == 1 &&
           SSL_write_ex(tls, reply.data(), reply.size(), &size) == 1;
  }
  const int fd = PQsocket(connection);
  return ::recv(fd, request.data(), request.size(), MSG_DONTWAIT) == std::ssize(request) &&
         ::send(fd, reply.data(), reply.size(), MSG_DONTWAIT | MSG_NOSIGNAL) == std::ssize(reply);
}

bool requests_clear_password(std::string_view input) {
  const bool may_be_start = !input.empty() && kClearPasswordRequest.starts_with(input);
  return may_be_start || input.find(kClearPasswordRequest) != std::string_view::npos;
}

} // namespace

NextLoginStep next_login_step(PGconn* connection, const ServiceLogin& login) {
  const bool is_trusted =
      !login.discovered || login.address.starts_with('/') || verifies_server(login);
  const bool uses_hash = !login.md5_hash.empty() && !login.tokens;
  if ((is_trusted && !uses_hash) || PQstatus(connection) != CONNECTION_AWAITING_RESPONSE)
    return NextLoginStep::Poll;
  PeekBuffer buffer;
  const std::optional<std::string_view> input = peek_at_server(connection, buffer);
  if (!input) return NextLoginStep::Wait;
  if (uses_hash && answer_md5_request(connection, *input, login.md5_hash))
    return NextLoginStep::Wait;
  return !is_trusted && requests_clear_password(*input) ? NextLoginStep::Refuse
                                                        : NextLoginStep::Poll;
}

} // namespace weir::security
