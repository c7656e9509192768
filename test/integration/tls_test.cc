// TLS between clients and pgweir, and loading and reloading security files.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <openssl/ssl.h>

#include "test/support/raw_client.h"
#include "test/support/shown.h"
#include "test/support/tls_files.h"

namespace weir::test {
namespace {

struct ClientTlsTest : testing::Test {
  void start(const Settings& settings = {}) {
    weir = std::make_unique<Pgweir>(Cluster::shared(), files.for_clients(settings));
  }
  std::string conninfo() const { return weir->conninfo() + files.verifying(); }
  bool admits(const std::string& options = "") const {
    return Connection(conninfo() + " " + options).exec("SELECT 1").value() == "1";
  }
  std::string negotiated(const char* attribute, const std::string& options = "") const {
    const Connection client(conninfo() + " " + options);
    return client.ok() ? PQsslAttribute(client.raw(), attribute) : client.error();
  }
  long served_serial() const {
    const Connection client(conninfo());
    if (!client.ok()) return -1;
    const auto* ssl = static_cast<SSL*>(PQsslStruct(client.raw(), "OpenSSL"));
    return ASN1_INTEGER_get(X509_get0_serialNumber(SSL_get0_peer_certificate(ssl)));
  }
  Output reload() const {
    return run(files.folder.command({weir->binary(), "-f", weir->config_file(), "reload"}));
  }
  Output pcp_reload() const {
    weir->add_file("pcp.conf", "op:5ebe2294ecd0e0f08eab7690d2a6ee69\n");
    files.write("pcppass", "*:*:op:secret\n");
    SpawnOptions options = files.folder.command(
        {program_under_test("pcp_reload_config"), "-h", weir->folder(), "-U", "op", "-w"});
    options.environment = {{"PCPPASSFILE", files.folder.path("pcppass")}};
    return run(options);
  }
  void replace_children() const {
    for (const pid_t child : weir->processes_named("child")) {
      ::kill(child, SIGKILL);
      expect_soon("the child has ended", [&] { return !process_exists(child); });
    }
  }
  void expect_logged(const std::string& text) const {
    expect_soon(text, [&] { return weir->logged(text); });
  }

  // Whether a login succeeds without SSLRequest. ALPN is in wire format.
  bool admits_direct(const std::string& alpn) const {
    std::signal(SIGPIPE, SIG_IGN);
    const RawClient socket(weir->port());
    ::fcntl(socket.fd(), F_SETFL, 0);
    const std::shared_ptr<SSL_CTX> context(SSL_CTX_new(TLS_client_method()), SSL_CTX_free);
    const std::shared_ptr<SSL> ssl(SSL_new(context.get()), SSL_free);
    SSL_set_fd(ssl.get(), socket.fd());
    SSL_set_alpn_protos(ssl.get(), reinterpret_cast<const unsigned char*>(alpn.data()),
                        static_cast<unsigned>(alpn.size()));
    const std::string startup = msg::startup({{"user", "app"}, {"database", "app"}});
    char tag = 0;
    return SSL_connect(ssl.get()) == 1 &&
           SSL_write(ssl.get(), startup.data(), static_cast<int>(startup.size())) > 0 &&
           SSL_read(ssl.get(), &tag, 1) == 1 && tag == 'R';
  }

  TlsFiles files;
  std::unique_ptr<Pgweir> weir;
};

TEST_F(ClientTlsTest, ssl_on_offers_tls) {
  start({{"client_tls_sslmode", ""}, {"ssl", "on"}});
  EXPECT_TRUE(admits("sslmode=disable"));
  Connection client(conninfo());
  EXPECT_TRUE(weir->reaches_standby(client, "SELECT 1"));
}

TEST_F(ClientTlsTest, require_refuses_plain_tcp_but_not_unix_sockets) {
  start({{"admin_users", "postgres"}});
  EXPECT_FALSE(admits("sslmode=disable"));
  EXPECT_TRUE(Connection(weir->socket_conninfo()).ok());
  const Connection client(conninfo());
  Connection console(weir->socket_conninfo("postgres", "pgweir"));
  EXPECT_NE(console.exec("SHOW CLIENTS").text().find("TLSv1.3/"), std::string::npos);
}

TEST_F(ClientTlsTest, a_reload_switches_tls_on) {
  start({{"client_tls_sslmode", "disable"}});
  EXPECT_FALSE(admits());
  weir->set("client_tls_sslmode", "allow");
  weir->reload();
  expect_soon("TLS is offered", [&] { return admits(); });
}

TEST_F(ClientTlsTest, verifies_client_certificates) {
  const Identity revoked = files.ca.issue("app");
  files.write("ca.crl", files.ca.revocation_list({revoked}));
  start({{"client_tls_sslmode", "verify-ca"},
         {"client_tls_ca_file", files.quoted("ca.crt")},
         {"ssl_crl_file", files.quoted("ca.crl")}});
  EXPECT_TRUE(admits(files.presenting(files.ca.issue("app"))));
  EXPECT_FALSE(admits());
  EXPECT_FALSE(admits(files.presenting(CertificateAuthority("other").issue("app"))));
  EXPECT_FALSE(admits(files.presenting(revoked)));
  expect_logged("certificate revoked");
}

TEST_F(ClientTlsTest, follows_protocol_and_cipher_settings) {
  const std::string old = "ssl_max_protocol_version=TLSv1.2";
  start({{"client_tls_ciphers", "ECDHE-ECDSA-AES128-GCM-SHA256"},
         {"client_tls13_ciphers", "TLS_CHACHA20_POLY1305_SHA256"},
         {"ssl_ecdh_curve", "prime256v1"}});
  EXPECT_EQ(negotiated("cipher"), "TLS_CHACHA20_POLY1305_SHA256");
  EXPECT_EQ(negotiated("cipher", old), "ECDHE-ECDSA-AES128-GCM-SHA256");
  start({{"client_tls_protocols", "tlsv1.3"}});
  EXPECT_FALSE(admits(old));
  EXPECT_TRUE(admits());
}

TEST_F(ClientTlsTest, direct_tls_requires_alpn) {
  start();
  EXPECT_TRUE(admits_direct("\12postgresql"));
  EXPECT_FALSE(admits_direct(""));
  EXPECT_FALSE(admits_direct("\2h2"));
}

TEST_F(ClientTlsTest, refuses_plain_bytes_before_the_handshake) {
  start({{"client_tls_sslmode", "allow"}});
  const std::string startup = msg::startup({{"user", "app"}, {"database", "app"}});
  RawClient early(weir->port());
  EXPECT_EQ(outline(early.ask(msg::ssl_request() + startup)), "E:08P01");
  RawClient late(weir->port());
  late.send(msg::ssl_request());
  EXPECT_EQ(late.read_byte(), 'S');
  late.send(startup);
  EXPECT_NE(late.read_byte(), 'R');
  EXPECT_TRUE(late.wait_closed());
}

TEST_F(ClientTlsTest, an_unfinished_handshake_times_out) {
  start({{"authentication_timeout", "1"}});
  RawClient client(weir->port());
  client.send(msg::ssl_request());
  EXPECT_TRUE(client.wait_closed());
}

TEST_F(ClientTlsTest, an_idle_client_survives_a_new_certificate) {
  start(
      {{"pool_mode", "transaction"}, {"num_init_children", "1"}, {"client_tls_sslmode", "allow"}});
  Connection client(conninfo());
  client.must("SET work_mem = '3MB'");
  expect_soon("the client is idle",
              [&] { return shown(*weir, 0, "asleep", "SHOW POOL_PROCESSES") == "1"; });
  const Identity renewed = files.ca.issue_for_loopback();
  files.install("proxy", renewed);
  EXPECT_EQ(pcp_reload().code, 0);
  expect_soon("the new certificate", [&] { return served_serial() == renewed.serial; });
  EXPECT_EQ(client.value("SHOW work_mem"), "3MB");
}

TEST_F(ClientTlsTest, only_the_parent_runs_the_passphrase_command) {
  const auto install = [&] {
    Identity identity = files.ca.issue_for_loopback();
    identity.key = CertificateAuthority::encrypted_key(identity, "open sesame");
    files.install("proxy", identity);
    return identity.serial;
  };
  install();
  const std::string runs = files.folder.path("runs");
  start({{"ssl_passphrase_command", "'echo \"%p\" >>" + runs + "; echo open sesame'"}});
  const long renewed = install();
  weir->reload();
  expect_soon("the new certificate", [&] { return served_serial() == renewed; });
  replace_children();
  EXPECT_EQ(served_serial(), renewed);
  EXPECT_EQ(read_file(runs), "Enter PEM pass phrase:\nEnter PEM pass phrase:\n");

  weir->set("ssl_passphrase_command", "'echo open sesame; false'");
  EXPECT_NE(reload().out.find("ssl_passphrase_command: the command"), std::string::npos);
  Connection client(conninfo());
  const std::string visible =
      weir->log() + client.exec("SHOW POOL_STATUS").text() + client.exec("PGPOOL SHOW ALL").text();
  EXPECT_EQ(visible.find("sesame"), std::string::npos);
}

TEST_F(ClientTlsTest, a_failed_reload_changes_nothing) {
  start();
  const long serial = served_serial();
  weir->set("client_tls_sslmode", "allow");
  files.write("proxy.crt", files.ca.issue_for_loopback().certificate);
  for (const Output& output : {reload(), pcp_reload()}) {
    EXPECT_EQ(output.code, 1);
    EXPECT_NE(output.out.find("proxy.key: the private key does not match"), std::string::npos)
        << output.out;
  }
  expect_logged("reload failed");
  EXPECT_EQ(served_serial(), serial);
  replace_children();
  EXPECT_EQ(served_serial(), serial);
  EXPECT_FALSE(admits("sslmode=disable"));
}

TEST_F(ClientTlsTest, an_unreadable_password_file_keeps_its_users) {
  files.write("passwords", "weir_scram:scram secret\n");
  start({{"pool_passwd", files.quoted("passwords")}});
  ::chmod(files.folder.path("passwords").c_str(), 0);
  const Output output = reload();
  EXPECT_EQ(output.code, 1);
  EXPECT_NE(output.out.find("passwords\": Permission denied"), std::string::npos) << output.out;
  replace_children();
  EXPECT_TRUE(admits("user=weir_scram password='scram secret'"));
}

TEST_F(ClientTlsTest, a_broken_file_stops_the_start) {
  files.write("hba", "local all all trust\nhost all all 127.0.0.1/32 trusted\n");
  Pgweir broken(Cluster::shared(), files.for_clients({{"enable_pool_hba", "on"}}),
                Pgweir::Unstarted{});
  const Output checked = run(
      files.folder.command({broken.binary(), "-a", "hba", "--check-config", broken.config_file()}));
  EXPECT_EQ(checked.code, 1);
  EXPECT_NE(checked.out.find("hba:2: "), std::string::npos) << checked.out;
  files.write("proxy.crt", "\n-----BEGIN CERTIFICATE-----\n");
  broken.launch();
  EXPECT_FALSE(broken.wait_ready());
  EXPECT_TRUE(broken.logged("proxy.crt: invalid PEM block"));
}

} // namespace
} // namespace weir::test
