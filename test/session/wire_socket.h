// One end of a connection that never blocks: buffers, optional TLS, and the protocol's framing.
#pragma once

#include <openssl/ssl.h>
#include <poll.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/unique_fd.h"
#include "test/support/raw_client.h"

namespace weir::test {

// A port on 127.0.0.1, or with a folder, the Unix socket that PostgreSQL would have there.
struct Address {
  std::string folder;
  int port = 0;
};

// Both throw if they fail.
UniqueFd connect_to(const Address& address);
UniqueFd listen_at(const Address& address);

class WireSocket {
public:
  WireSocket() = default;
  explicit WireSocket(UniqueFd fd);

  // It also ends when the other side has closed it. What has arrived can still be taken.
  bool is_open() const { return fd_.valid(); }
  void close();
  // What transfer() waits for.
  pollfd interest() const;

  void send(std::string_view bytes);
  // The same in two steps, so that several messages take one system call.
  void append(std::string_view bytes) { unsent_ += bytes; }
  void flush();
  // Sends and receives what is possible now.
  void transfer();
  // Everything that follows uses TLS, and the handshake advances in transfer().
  void accept_tls(SSL_CTX* context);
  void connect_tls(SSL_CTX* context);

  std::optional<Message> take_message();
  // A startup, TLS or cancel request. Its tag is '\0'.
  std::optional<Message> take_untagged();
  std::optional<char> take_byte();

private:
  std::optional<Message> take(std::size_t tag_size);
  void start_tls(SSL_CTX* context);

  UniqueFd fd_;
  std::unique_ptr<SSL, decltype(&SSL_free)> tls_{nullptr, SSL_free};
  std::string received_;
  std::string unsent_;
};

// The bytes of a message of either kind.
std::string encode(const Message& message);
// The integer at that offset of a message's body.
std::uint32_t int32_at(std::string_view bytes, std::size_t offset);

} // namespace weir::test
