#include "test/session/wire_socket.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>

namespace weir::test {
namespace {

constexpr std::size_t kLengthSize = 4;

std::string socket_file(const Address& address) {
  return fmt::format("{}/.s.PGSQL.{}", address.folder, address.port);
}

void enable(int fd, int level, int option) {
  const int on = 1;
  ::setsockopt(fd, level, option, &on, sizeof on);
}

// `attach` is bind() or connect().
UniqueFd open_socket(const Address& address, int (*attach)(int, const sockaddr*, socklen_t)) {
  const bool is_unix = !address.folder.empty();
  UniqueFd fd(::socket(is_unix ? AF_UNIX : AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  enable(fd.get(), SOL_SOCKET, SO_REUSEADDR);
  sockaddr_un local{};
  local.sun_family = AF_UNIX;
  socket_file(address).copy(local.sun_path, sizeof local.sun_path - 1);
  sockaddr_in inet{};
  inet.sin_family = AF_INET;
  inet.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  inet.sin_port = htons(static_cast<std::uint16_t>(address.port));
  const int result = is_unix ? attach(fd.get(), reinterpret_cast<sockaddr*>(&local), sizeof local)
                             : attach(fd.get(), reinterpret_cast<sockaddr*>(&inet), sizeof inet);
  if (result != 0) throw std::system_error(errno, std::generic_category(), socket_file(address));
  return fd;
}

} // namespace

UniqueFd connect_to(const Address& address) {
  return open_socket(address, ::connect);
}

UniqueFd listen_at(const Address& address) {
  if (!address.folder.empty()) ::unlink(socket_file(address).c_str());
  UniqueFd fd = open_socket(address, ::bind);
  ::listen(fd.get(), SOMAXCONN);
  return fd;
}

WireSocket::WireSocket(UniqueFd fd) : fd_(std::move(fd)) {
  ::fcntl(fd_.get(), F_SETFL, O_NONBLOCK);
  enable(fd_.get(), IPPROTO_TCP, TCP_NODELAY);
}

void WireSocket::close() {
  tls_.reset();
  fd_.reset();
}

pollfd WireSocket::interest() const {
  const bool can_write = !unsent_.empty() && (!tls_ || SSL_is_init_finished(tls_.get()) == 1);
  return {fd_.get(), static_cast<short>(can_write ? POLLIN | POLLOUT : POLLIN), 0};
}

void WireSocket::send(std::string_view bytes) {
  unsent_ += bytes;
  flush();
}

void WireSocket::flush() {
  while (is_open() && !unsent_.empty()) {
    const ssize_t count =
        tls_ ? SSL_write(tls_.get(), unsent_.data(), static_cast<int>(unsent_.size()))
             : ::send(fd_.get(), unsent_.data(), unsent_.size(), MSG_NOSIGNAL);
    if (tls_) ERR_clear_error(); // pgweir shares this thread's error queue
    if (count <= 0) return;
    unsent_.erase(0, static_cast<std::size_t>(count));
  }
}

void WireSocket::transfer() {
  constexpr int kChunk = 16384;
  char chunk[kChunk];
  while (is_open()) {
    const ssize_t count =
        tls_ ? SSL_read(tls_.get(), chunk, kChunk) : ::recv(fd_.get(), chunk, kChunk, 0);
    if (count > 0) {
      received_.append(chunk, static_cast<std::size_t>(count));
      continue;
    }
    const bool must_wait =
        tls_ ? SSL_get_error(tls_.get(), static_cast<int>(count)) == SSL_ERROR_WANT_READ
             : count < 0 && errno == EAGAIN;
    if (tls_) ERR_clear_error();
    return must_wait ? flush() : close();
  }
}

void WireSocket::start_tls(SSL_CTX* context) {
  tls_.reset(SSL_new(context));
  SSL_set_mode(tls_.get(), SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
  SSL_set_fd(tls_.get(), fd_.get());
}

void WireSocket::accept_tls(SSL_CTX* context) {
  if (!is_open()) return;
  start_tls(context);
  SSL_set_accept_state(tls_.get());
}

void WireSocket::connect_tls(SSL_CTX* context) {
  start_tls(context);
  SSL_set_connect_state(tls_.get());
  transfer();
}

std::optional<Message> WireSocket::take(std::size_t tag_size) {
  if (received_.size() < tag_size + kLengthSize) return std::nullopt;
  const std::size_t length = int32_at(received_, tag_size);
  if (received_.size() < tag_size + length) return std::nullopt;
  Message message{tag_size > 0 ? received_[0] : '\0',
                  received_.substr(tag_size + kLengthSize, length - kLengthSize)};
  received_.erase(0, tag_size + length);
  return message;
}

std::optional<Message> WireSocket::take_message() {
  return take(1);
}

std::optional<Message> WireSocket::take_untagged() {
  return take(0);
}

std::optional<char> WireSocket::take_byte() {
  if (received_.empty()) return std::nullopt;
  const char byte = received_[0];
  received_.erase(0, 1);
  return byte;
}

std::string encode(const Message& message) {
  return msg::tagged(message.tag, message.body).substr(message.tag == '\0' ? 1 : 0);
}

std::uint32_t int32_at(std::string_view bytes, std::size_t offset) {
  std::uint32_t value = 0;
  for (const char byte : bytes.substr(offset, kLengthSize))
    value = (value << 8U) | static_cast<unsigned char>(byte);
  return value;
}

} // namespace weir::test
