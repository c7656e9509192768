// Two TLS streams on a socket pair.
#include <gtest/gtest.h>
#include <sys/socket.h>

#include <array>
#include <cstdio>
#include <functional>
#include <tuple>

#include "common/base/io/stream.h"
#include "common/base/tls/tls_context.h"
#include "test/support/certificates.h"

namespace weir {
namespace {

using Outcome = Stream::Outcome;

struct TlsEnd final : StreamHandler {
  void on_readable() override {
    std::vector<std::byte> buffer(read_size);
    const Stream::ReadResult got = stream->read(buffer);
    received += as_text(Bytes(buffer).first(got.count));
    last = got.outcome;
    if (ended() || (pauses && got.count > 0)) stream->pause_reading();
  }
  void on_drained() override { drained = true; }
  bool ended() const { return last == Outcome::Closed || last == Outcome::Failed; }
  const TlsSession& tls() const { return *stream->tls(); }

  std::unique_ptr<Stream> stream;
  std::string received;
  std::size_t read_size = 65536;
  Outcome last = Outcome::WouldBlock;
  bool pauses = false;
  bool drained = false;
};

struct TlsStreamTest : testing::Test {
  TlsStreamTest() {
    identify(accepting, ca.issue_for_loopback());
    accepting.groups = connecting.groups = "X25519:P-256"; // whatever openssl.cnf prefers
    std::ignore = loop.use_io_uring();                     // where the system allows it
  }

  static void identify(TlsOptions& options, const test::Identity& identity) {
    options.certificate = {"own.crt", identity.certificate};
    options.key = {"own.key", identity.key};
  }
  void trust(TlsOptions& options) const { options.authorities = {{"ca.crt", ca.certificate()}}; }
  std::shared_ptr<const TlsContext> server_context() const {
    return TlsContext::create(TlsContext::Role::Accept, accepting).value();
  }

  void open_client(const std::string& host = "localhost") {
    std::array<int, 2> ends{};
    ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends.data()), 0);
    client = TlsEnd();
    server = TlsEnd();
    client.stream = std::make_unique<Stream>(loop, UniqueFd(ends[0]), client);
    server.stream = std::make_unique<Stream>(loop, UniqueFd(ends[1]), server);
    client.stream->start_tls(TlsSession::connect(
        TlsContext::create(TlsContext::Role::Connect, connecting).value(), host));
  }

  // Whether a message that was written before the handshake arrives.
  bool connects(const std::string& host = "localhost") {
    open_client(host);
    server.stream->start_tls(TlsSession::accept(server_context(), false));
    return delivers();
  }
  bool delivers() {
    client.stream->write("hello");
    run_until([&] { return !server.received.empty() || (server.ended() && client.ended()); });
    return std::exchange(server.received, {}) == "hello";
  }

  void run_until(const std::function<bool()>& condition) {
    bool late = false;
    Timer limit;
    limit.set(loop, [&] { late = true; });
    limit.arm(std::chrono::seconds(20));
    while (!condition() && !late) loop.turn();
    EXPECT_FALSE(late);
  }

  // Takes what the client has sent off the socket, so that a test can send it again differently.
  std::string intercept() {
    client.stream->send_queued();
    std::string bytes(65536, '\0');
    bytes.resize(
        static_cast<std::size_t>(::recv(server.stream->fd(), bytes.data(), bytes.size(), 0)));
    return bytes;
  }
  void inject(std::string_view bytes) {
    ASSERT_GT(::send(client.stream->fd(), bytes.data(), bytes.size(), 0), 0);
    server.on_readable();
  }

  EventLoop loop;
  test::CertificateAuthority ca;
  TlsOptions accepting;
  TlsOptions connecting;
  TlsEnd client;
  TlsEnd server;
};

TEST_F(TlsStreamTest, describes_the_session) {
  ASSERT_TRUE(connects());
  EXPECT_TRUE(server.tls().description().starts_with("TLSv1.3/TLS_AES_256_GCM_SHA384/ECDH=X25519"));
  EXPECT_EQ(server.tls().channel_binding().size(), 32U);
  EXPECT_EQ(server.tls().channel_binding(), client.tls().channel_binding());
  EXPECT_FALSE(server.tls().peer_certificate());
  EXPECT_FALSE(client.tls().peer_certificate()) << "presented, but not verified";
  run_until([&] { return client.drained; });
}

TEST_F(TlsStreamTest, negotiates_within_the_version_range) {
  connecting.max_version = TlsVersion::Tls12;
  ASSERT_TRUE(connects());
  EXPECT_TRUE(client.tls().description().starts_with("TLSv1.2/"));
  accepting.min_version = TlsVersion::Tls13;
  EXPECT_FALSE(connects());
  EXPECT_EQ(server.tls().error(), "unsupported protocol");
}

TEST_F(TlsStreamTest, verifies_host_names_as_libpq_does) {
  struct Case {
    const char* common_name;
    const char* alternatives;
    const char* host;
    bool matches;
  };
  trust(connecting);
  connecting.verify_host = true;
  for (const Case& c : std::vector<Case>{{"db", "", "DB", true},
                                         {"db", "", "", false},
                                         {"db", "DNS:other", "db", false},
                                         {"x", "DNS:*.a.test", "db.a.test", true},
                                         {"x", "DNS:*.a.test", "x.db.a.test", false},
                                         {"x", "IP:::1", "::1", true},
                                         {"127.0.0.1", "DNS:db", "127.0.0.1", true},
                                         {"127.0.0.1", "IP:127.0.0.2", "127.0.0.1", false}}) {
    identify(accepting, ca.issue(c.common_name, c.alternatives));
    EXPECT_EQ(connects(c.host), c.matches) << c.alternatives << " " << c.host;
  }
  EXPECT_EQ(client.tls().error(), "server certificate does not match host name \"127.0.0.1\"");
}

TEST_F(TlsStreamTest, sends_nothing_to_an_untrusted_server) {
  trust(connecting);
  identify(accepting, test::CertificateAuthority("other").issue_for_loopback());
  EXPECT_FALSE(connects());
  EXPECT_EQ(client.last, Outcome::Failed);
  EXPECT_FALSE(client.stream->write("more"));
}

TEST_F(TlsStreamTest, sends_intermediates_from_either_file) {
  trust(connecting);
  test::CertificateAuthority intermediate("intermediate", &ca);
  identify(accepting, intermediate.issue_for_loopback());
  EXPECT_FALSE(connects());
  accepting.authorities = {{"ca.crt", ca.certificate() + intermediate.certificate()}};
  EXPECT_TRUE(connects());
  accepting.authorities.clear();
  accepting.certificate.text += intermediate.certificate();
  EXPECT_TRUE(connects());
}

TEST_F(TlsStreamTest, reports_the_names_of_a_client_certificate) {
  trust(accepting);
  identify(connecting, ca.issue("ann", "DNS:a.test,IP:127.0.0.1,DNS:b.test"));
  ASSERT_TRUE(connects());
  const PeerCertificate names = server.tls().peer_certificate().value();
  EXPECT_EQ(names.common_name, "ann");
  EXPECT_EQ(names.subject, "CN=ann,O=pgweir");
  EXPECT_EQ(names.dns_names, (std::vector<std::string>{"a.test", "b.test"}));
  identify(connecting, ca.issue(std::string("ann\0x", 5)));
  ASSERT_TRUE(connects());
  EXPECT_EQ(server.tls().peer_certificate().value().common_name, "");
}

TEST_F(TlsStreamTest, refuses_missing_expired_and_revoked_client_certificates) {
  const test::Identity revoked = ca.issue("bob");
  trust(accepting);
  accepting.revocation_lists = {{"ca.crl", ca.revocation_list({revoked})}};
  EXPECT_TRUE(connects());
  accepting.require_certificate = true;
  EXPECT_FALSE(connects());
  EXPECT_EQ(client.last, Outcome::Failed) << "an alert after the handshake is no orderly end";
  identify(connecting, revoked);
  EXPECT_FALSE(connects());
  EXPECT_EQ(server.tls().error(), "certificate verify failed: certificate revoked");
  identify(connecting, ca.issue("old", "", -1));
  EXPECT_FALSE(connects());
  identify(connecting, ca.issue("ann"));
  EXPECT_TRUE(connects());
}

TEST_F(TlsStreamTest, accepts_a_hello_that_was_already_read) {
  open_client();
  server.stream->start_tls(TlsSession::accept(server_context(), true), as_bytes(intercept()));
  EXPECT_TRUE(delivers());
}

TEST_F(TlsStreamTest, fails_when_the_peer_leaves_during_the_handshake) {
  open_client();
  server.stream->pause_reading();
  server.stream->shutdown_write();
  run_until([&] { return client.ended(); });
  EXPECT_EQ(client.tls().error(), "connection closed during the TLS handshake");
}

TEST_F(TlsStreamTest, signals_buffered_input_after_resume_and_after_release) {
  ASSERT_TRUE(connects());
  server.read_size = 2;
  server.pauses = true;
  client.stream->write("abc");
  client.stream->write("defgh");
  run_until([&] { return server.received == "ab"; });
  EXPECT_TRUE(server.stream->has_buffered_input());
  server.stream->resume_reading();
  run_until([&] { return server.received == "abcd"; });
  Transport transport = server.stream->release();
  EXPECT_NE(transport.tls, nullptr);
  server.pauses = false;
  server.stream = std::make_unique<Stream>(loop, std::move(transport), server);
  run_until([&] { return server.received == "abcdefgh"; });
  EXPECT_FALSE(server.stream->has_buffered_input());
}

TEST_F(TlsStreamTest, survives_trimming_at_every_byte_of_a_record) {
  ASSERT_TRUE(connects());
  client.stream->write("one record");
  for (const char byte : intercept()) {
    inject({&byte, 1});
    EXPECT_FALSE(server.stream->has_buffered_input());
    server.stream->trim();
  }
  EXPECT_EQ(server.received, "one record");
  server.stream->write("reply");
  server.stream->trim();
  server.stream->close();
  run_until([&] { return client.ended(); });
  EXPECT_EQ(client.received, "reply");
}

TEST_F(TlsStreamTest, corked_writes_form_one_record) {
  ASSERT_TRUE(connects());
  client.stream->write("abcd");
  const std::size_t one_record = intercept().size();
  client.stream->cork();
  client.stream->write("ab");
  client.stream->write_soon(as_bytes("cd"));
  EXPECT_EQ(client.stream->pending(), 4U);
  client.stream->uncork();
  EXPECT_EQ(intercept().size(), one_record);
}

TEST_F(TlsStreamTest, a_damaged_record_fails_after_the_data_before_it) {
  ASSERT_TRUE(connects());
  client.stream->write("good");
  client.stream->write("bad");
  std::string records = intercept();
  records.back() ^= 1;
  inject(records);
  run_until([&] { return server.ended(); });
  EXPECT_EQ(server.received, "good");
  EXPECT_EQ(server.last, Outcome::Failed);
}

TEST_F(TlsStreamTest, drains_a_large_write_before_a_half_close) {
  ASSERT_TRUE(connects());
  std::string large;
  while (large.size() < 3000000) large += std::to_string(large.size());
  client.stream->write(large);
  EXPECT_GT(client.stream->pending(), 0U);
  client.stream->shutdown_write();
  run_until([&] { return server.ended(); });
  EXPECT_TRUE(server.received == large);
  EXPECT_EQ(server.last, Outcome::Closed);
  server.stream->write("reply");
  run_until([&] { return client.received == "reply"; });
}

} // namespace
} // namespace weir
