#include "common/base/tls/tls_session.h"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "common/base/address.h"
#include "common/base/check.h"
#include "common/base/tls/tls_context.h"
#include "common/base/tls/x509.h"

namespace weir {
namespace {

// Records on their way from OpenSSL to a Stream. One buffer for all sessions stays in the cache.
std::string& tls_records() {
  thread_local std::string records;
  return records;
}

} // namespace

struct TlsSession::Engine {
  OpensslPtr<SSL, SSL_free> ssl;
  int fd = -1;
  int socket_error = 0;
  bool may_receive = false; // false once a recv has emptied the socket
  bool input_ended = false;
  bool direct = false;
  std::string already_read;
  std::string host;
  std::shared_ptr<const TlsContext> context;

  bool has_buffered() const { return SSL_has_pending(ssl.get()) == 1 || !already_read.empty(); }

  std::size_t receive(char* into, std::size_t room) {
    if (!already_read.empty()) {
      const std::size_t count = already_read.copy(into, room);
      already_read.erase(0, count).shrink_to_fit();
      return count;
    }
    if (!std::exchange(may_receive, false)) return 0;
    const ssize_t got = ::recv(fd, into, room, 0);
    if (got > 0) {
      may_receive = static_cast<std::size_t>(got) == room;
      return static_cast<std::size_t>(got);
    }
    if (got == 0) input_ended = true;
    if (got < 0 && errno != EAGAIN && errno != EINTR) socket_error = errno;
    return 0;
  }

  // OpenSSL never sees the end of the input. It would refuse to write to a half-closed connection,
  // and the PostgreSQL protocol detects truncation by itself.
  static int read(BIO* bio, char* into, std::size_t room, std::size_t* count) {
    BIO_clear_retry_flags(bio);
    *count = static_cast<Engine*>(BIO_get_data(bio))->receive(into, room);
    if (*count > 0) return 1;
    BIO_set_retry_read(bio);
    return -1;
  }

  static int write(BIO* /*bio*/, const char* bytes, std::size_t size, std::size_t* count) {
    tls_records().append(bytes, size);
    *count = size;
    return 1;
  }

  static long control(BIO* /*bio*/, int command, long /*number*/, void* /*pointer*/) {
    return command == BIO_CTRL_FLUSH ? 1 : 0;
  }

  static const BIO_METHOD* method() {
    static const BIO_METHOD* const instance = [] {
      BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "stream");
      WEIR_CHECK(made != nullptr);
      BIO_meth_set_read_ex(made, read);
      BIO_meth_set_write_ex(made, write);
      BIO_meth_set_ctrl(made, control);
      return made;
    }();
    return instance;
  }

  // Runs during the handshake, so that the wrong server never receives the client certificate.
  static int verify_host(int valid, X509_STORE_CTX* store) {
    if (valid != 1 || X509_STORE_CTX_get_error_depth(store) != 0) return valid;
    const auto* connection = static_cast<const SSL*>(
        X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx()));
    const auto* engine = static_cast<const Engine*>(BIO_get_data(SSL_get_rbio(connection)));
    if (certificate_matches_host(X509_STORE_CTX_get0_cert(store), engine->host)) return 1;
    X509_STORE_CTX_set_error(store, X509_V_ERR_HOSTNAME_MISMATCH);
    return 0;
  }

  std::string take_error() const {
    std::string reason = take_openssl_error();
    const long verdict = context->verifies_peer() ? SSL_get_verify_result(ssl.get()) : X509_V_OK;
    if (verdict == X509_V_OK) return reason;
    if (verdict == X509_V_ERR_HOSTNAME_MISMATCH)
      return fmt::format("server certificate does not match host name \"{}\"", host);
    return fmt::format("certificate verify failed: {}", X509_verify_cert_error_string(verdict));
  }
};

TlsSession::TlsSession(std::shared_ptr<const TlsContext> context)
    : engine_(std::make_unique<Engine>()) {
  engine_->ssl.reset(SSL_new(context->native_.get()));
  engine_->context = std::move(context);
  BIO* bio = engine_->ssl ? BIO_new(Engine::method()) : nullptr;
  if (bio == nullptr) {
    error_ = take_openssl_error();
    return;
  }
  BIO_set_data(bio, engine_.get());
  BIO_set_init(bio, 1);
  SSL_set_bio(engine_->ssl.get(), bio, bio);
}

TlsSession::~TlsSession() = default;

std::unique_ptr<TlsSession> TlsSession::accept(std::shared_ptr<const TlsContext> context,
                                               bool direct) {
  std::unique_ptr<TlsSession> session(new TlsSession(std::move(context)));
  session->engine_->direct = direct;
  if (!session->failed()) SSL_set_accept_state(session->engine_->ssl.get());
  return session;
}

std::unique_ptr<TlsSession> TlsSession::connect(std::shared_ptr<const TlsContext> context,
                                                std::string_view host) {
  std::unique_ptr<TlsSession> session(new TlsSession(std::move(context)));
  if (session->failed()) return session;
  Engine& engine = *session->engine_;
  SSL* ssl = engine.ssl.get();
  engine.host = host;
  SSL_set_connect_state(ssl);
  if (engine.context->verifies_host_) SSL_set_verify(ssl, SSL_VERIFY_PEER, Engine::verify_host);
  if (!host.empty() && !is_ip_literal(engine.host) &&
      SSL_ctrl(ssl, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, engine.host.data()) !=
          1)
    session->error_ = take_openssl_error();
  return session;
}

Bytes TlsSession::start(int fd, Bytes already_read) {
  tls_records().clear();
  engine_->fd = fd;
  if (!failed() && SSL_is_server(engine_->ssl.get()) == 0) handshake();
  engine_->already_read = as_text(already_read);
  buffered_input_ = failed() || !already_read.empty();
  return as_bytes(tls_records());
}

void TlsSession::handshake() {
  SSL* ssl = engine_->ssl.get();
  if (SSL_do_handshake(ssl) != 1) {
    note_read_failure();
    if (!failed() && engine_->input_ended) error_ = "connection closed during the TLS handshake";
    return;
  }
  const unsigned char* protocol = nullptr;
  unsigned size = 0;
  SSL_get0_alpn_selected(ssl, &protocol, &size);
  if (engine_->direct && size == 0) {
    error_ = "direct TLS connection without the ALPN protocol \"postgresql\"";
  } else if (SSL_is_server(ssl) == 0 && SSL_get0_peer_certificate(ssl) == nullptr) {
    error_ = "the server presented no certificate"; // an anonymous cipher suite skips verification
  } else {
    established_ = true;
  }
}

bool TlsSession::rejected() const {
  return failed() && engine_->socket_error == 0 && !engine_->input_ended;
}

// Avoids SSL_get_error(), which would require clearing the error queue before every read.
void TlsSession::note_read_failure() {
  const SSL* ssl = engine_->ssl.get();
  if (engine_->socket_error != 0) {
    error_ = std::strerror(engine_->socket_error);
  } else if (SSL_want_read(ssl) && BIO_should_read(SSL_get_rbio(ssl)) != 0) {
    return;
  } else if ((SSL_get_shutdown(ssl) & SSL_RECEIVED_SHUTDOWN) != 0 && SSL_in_init(ssl) == 0) {
    engine_->input_ended = true; // close_notify; a fatal alert also sets "in init"
  } else {
    error_ = engine_->take_error();
  }
}

TlsSession::Input TlsSession::read(std::span<std::byte> into) {
  std::string& records = tls_records();
  records.clear();
  // A read of buffered input leaves the socket alone. Otherwise a fast sender could keep its stream
  // signalling itself, and the event loop would never finish its turn.
  engine_->may_receive = !std::exchange(buffered_input_, false);
  if (!failed()) BIO_clear_retry_flags(SSL_get_rbio(engine_->ssl.get()));
  if (!established_ && !failed()) handshake();
  std::size_t count = 0;
  if (established_ && !failed() && !engine_->input_ended) {
    const std::size_t handshake_size = records.size();
    count = decrypt(into);
    // OpenSSL only answers with a warning, and warnings would pile up for a peer that never reads.
    if (records.size() > handshake_size && !failed() &&
        SSL_version(engine_->ssl.get()) < TLS1_3_VERSION)
      error_ = "TLS renegotiation is not supported";
  }
  if (count > 0 && (failed() || engine_->input_ended)) buffered_input_ = true; // still to report
  return {count, engine_->input_ended, as_bytes(records)};
}

std::size_t TlsSession::decrypt(std::span<std::byte> into) {
  std::size_t count = 0;
  while (engine_->may_receive || engine_->has_buffered()) {
    if (count == into.size()) {
      buffered_input_ = engine_->has_buffered();
      break;
    }
    std::size_t got = 0;
    if (SSL_read_ex(engine_->ssl.get(), into.data() + count, into.size() - count, &got) != 1) {
      note_read_failure();
      break;
    }
    count += got;
  }
  return count;
}

Bytes TlsSession::encrypt(Bytes plain) {
  SSL* ssl = engine_->ssl.get();
  if (failed() || (SSL_get_shutdown(ssl) & SSL_SENT_SHUTDOWN) != 0) return {};
  std::string& records = tls_records();
  records.clear();
  engine_->may_receive = false;
  std::size_t written = 0;
  if (SSL_write_ex(ssl, plain.data(), plain.size(), &written) == 1) return as_bytes(records);
  error_ = take_openssl_error();
  buffered_input_ = true; // the next read reports it
  return {};
}

Bytes TlsSession::close_notify() {
  SSL* ssl = engine_->ssl.get();
  if (!established_ || failed() || (SSL_get_shutdown(ssl) & SSL_SENT_SHUTDOWN) != 0) return {};
  tls_records().clear();
  if (SSL_shutdown(ssl) < 0) ERR_clear_error();
  return as_bytes(tls_records());
}

void TlsSession::clear_held() {
  constexpr std::size_t kKeptCapacity = 4096;
  held_.clear();
  if (held_.capacity() > kKeptCapacity) held_.shrink_to_fit();
}

void TlsSession::trim() {
  held_.shrink_to_fit();
  if (!established_ || failed() || engine_->has_buffered()) return;
  // Only between records: before 3.0.14, OpenSSL frees a buffer that is in use (CVE-2024-4741).
  SSL* ssl = engine_->ssl.get();
  if (std::string_view(SSL_rstate_string(ssl)) == "RH") SSL_free_buffers(ssl);
}

std::string TlsSession::description() const {
  if (!established_) return {};
  SSL* ssl = engine_->ssl.get();
  std::string text = fmt::format("{}/{}", SSL_get_version(ssl), SSL_get_cipher_name(ssl));
  const auto group = static_cast<int>(SSL_get_negotiated_group(ssl));
  if (group == NID_undef) return text;
  const char* name =
      (group & TLSEXT_nid_unknown) != 0 ? SSL_group_to_name(ssl, group) : OBJ_nid2sn(group);
  if (name != nullptr)
    text +=
        fmt::format("/{}={}", std::string_view(name).starts_with("ffdhe") ? "DH" : "ECDH", name);
  return text;
}

std::optional<PeerCertificate> TlsSession::peer_certificate() const {
  if (!established_ || !engine_->context->verifies_peer()) return std::nullopt;
  const SSL* ssl = engine_->ssl.get();
  const X509* certificate = SSL_get0_peer_certificate(ssl);
  if (certificate == nullptr || SSL_get_verify_result(ssl) != X509_V_OK) return std::nullopt;
  return certificate_names(certificate);
}

std::string TlsSession::channel_binding() const {
  if (!established_) return {};
  const SSL* ssl = engine_->ssl.get();
  if (SSL_is_server(ssl) == 1) return engine_->context->channel_binding_;
  return certificate_end_point(SSL_get0_peer_certificate(ssl));
}

} // namespace weir
