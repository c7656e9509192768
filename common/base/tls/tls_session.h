// The TLS state of one connection. Create it, pass it to Stream::start_tls(), and inspect it
// through Stream::tls(). A session keeps its context alive, so a reload does not affect it.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/bytes.h"

namespace weir {

class TlsContext;

// Names are UTF-8. A name that contains a zero byte is left out.
struct PeerCertificate {
  std::string common_name; // empty if there is none
  std::string subject;     // distinguished name in RFC 2253 form
  std::vector<std::string> dns_names;
};

class TlsSession {
public:
  // The accepting side. DIRECT: the client sent no SSLRequest, so it must offer ALPN "postgresql".
  // Never returns null: a session that cannot be set up fails its first read.
  static std::unique_ptr<TlsSession> accept(std::shared_ptr<const TlsContext> context, bool direct);
  // The connecting side. HOST is sent as SNI unless it is an IP address, and must match the
  // certificate if the context verifies host names.
  static std::unique_ptr<TlsSession> connect(std::shared_ptr<const TlsContext> context,
                                             std::string_view host);
  ~TlsSession();
  TlsSession(const TlsSession&) = delete;
  TlsSession& operator=(const TlsSession&) = delete;

  // The handshake has completed and the peer has passed verification.
  bool established() const { return established_; }
  bool failed() const { return !error_.empty(); }
  // It failed in TLS itself, for example on a certificate, and not because the socket broke.
  bool rejected() const;
  const std::string& error() const { return error_; }
  // For example "TLSv1.3/TLS_AES_256_GCM_SHA384/ECDH=X25519". Empty until established.
  std::string description() const;
  // Only if the peer presented a certificate and it was verified against the context's CAs.
  std::optional<PeerCertificate> peer_certificate() const;
  // The tls-server-end-point data (RFC 5929) of this session's server certificate, as raw bytes.
  // Empty until established, and if the certificate's signature has no digest (Ed25519).
  std::string channel_binding() const;

private:
  friend class Stream;
  struct Engine; // the OpenSSL object and its callbacks

  struct Input {
    std::size_t count = 0;
    bool ended = false;
    Bytes reply; // handshake messages or an alert for the peer
  };

  explicit TlsSession(std::shared_ptr<const TlsContext> context);

  // The session reads the socket but never writes it: these return the records to send, which stay
  // valid until the next such call on any session of the thread.
  Bytes start(int fd, Bytes already_read);
  Input read(std::span<std::byte> into);
  Bytes encrypt(Bytes plain); // empty on failure
  Bytes close_notify();       // empty if none is due

  // Plain text that waits for the end of the handshake or for Stream::uncork().
  Bytes held() const { return as_bytes(held_); }
  void hold(Bytes plain) { held_.append(as_text(plain)); }
  void clear_held();

  bool has_buffered_input() const { return buffered_input_; }
  void trim();
  void handshake();
  std::size_t decrypt(std::span<std::byte> into);
  void note_read_failure();

  std::unique_ptr<Engine> engine_;
  bool established_ = false;
  bool buffered_input_ = false;
  std::string held_;
  std::string error_;
};

} // namespace weir
