#include "common/security/load.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "common/security/libpq_tls.h"
#include "common/security/reload.h"
#include "common/security/reload_channel.h"
#include "test/support/certificates.h"
#include "test/support/paths.h"

namespace weir::security {
namespace {

namespace fs = std::filesystem;

struct SecurityLoadTest : testing::Test {
  void SetUp() override {
    ASSERT_NE(::mkdtemp(folder.data()), nullptr);
    write("ca", ca.certificate());
    write("crt", own.certificate);
    write("key", own.key);
  }
  void TearDown() override { fs::remove_all(folder); }

  void write(const std::string& name, const std::string& text) const {
    const fs::path path = fs::path(folder) / name;
    fs::create_directories(path.parent_path());
    std::ofstream(path) << text;
    fs::permissions(path, fs::perms::owner_read | fs::perms::owner_write);
  }

  Result<std::shared_ptr<const Settings>> load_text(const std::string& text,
                                                    const Settings* running = nullptr) {
    write("conf", text);
    inputs = {};
    if (!passphrase.empty()) inputs.set_passphrase(passphrase);
    const auto outcome = config::load_with({folder + "/conf", {}, {}}, inputs.reader());
    configuration = outcome.config;
    if (!configuration) return fail(make_error("F0000", outcome.errors.at(0).message));
    return load(*configuration, inputs, "", running);
  }
  Settings loaded(const std::string& text) {
    const auto settings = load_text(text);
    EXPECT_TRUE(settings) << settings.error().message;
    return *settings.value();
  }
  void expect_error(const std::string& text, const std::string& part,
                    const Settings* running = nullptr) {
    const auto settings = load_text(text, running);
    ASSERT_FALSE(settings) << text;
    EXPECT_NE(settings.error().message.find(part), std::string::npos) << settings.error().message;
    EXPECT_EQ(settings.error().message.find("hunter2"), std::string::npos);
  }
  void expect_warning(const std::string& text, const std::string& part) {
    std::string all;
    for (const std::string& warning : loaded(text).warnings) all += warning + "\n";
    EXPECT_NE(all.find(part), std::string::npos) << text << ": " << all;
  }

  const std::string tls = "ssl = on\nssl_cert = crt\nssl_key = key\n";
  std::string folder = testing::TempDir() + "weir_security_XXXXXX";
  test::CertificateAuthority ca;
  test::Identity own = ca.issue_for_loopback();
  std::string passphrase;
  Inputs inputs;
  std::shared_ptr<const config::Config> configuration;
};

TEST_F(SecurityLoadTest, stock_files_load) {
  for (const char* name : {"/test/tables/pgpool_parameters.conf", "/etc/pgweir.conf.sample"})
    EXPECT_FALSE(loaded(config::read_file(test::source_dir() + name).value()).client_tls.enabled());
  EXPECT_TRUE(loaded("").warnings.empty());
}

TEST_F(SecurityLoadTest, servers_are_asked_for_tls_unless_that_is_disabled) {
  EXPECT_EQ(loaded("").server_tls.mode, SslMode::Prefer);
  EXPECT_EQ(loaded(tls).server_tls.mode, SslMode::Prefer);
  EXPECT_EQ(loaded("server_tls_ca_file = ca").server_tls.mode, SslMode::Prefer);
  EXPECT_EQ(loaded(tls + "server_tls_sslmode = disable").server_tls.context, nullptr);
  EXPECT_TRUE(loaded(tls + "ssl_ca_cert = ca").server_tls.context->verifies_peer());
  EXPECT_FALSE(loaded(tls + "client_tls_ca_file = ca").server_tls.context->verifies_peer());
  write("dir/0123abcd.0", ca.certificate());
  EXPECT_TRUE(loaded(tls + "ssl_ca_cert_dir = dir").client_tls.context->verifies_peer());
}

TEST_F(SecurityLoadTest, a_setting_that_cannot_be_enforced_is_an_error) {
  for (const std::string line :
       {"ssl = on", "client_tls_sslmode = require", "client_tls_ca_file = ca", "auth_type = cert",
        "auth_type = ldap", "auth_type = md5\nenable_pool_hba = on", "auth_hba_file = hba",
        "auth_ident_file = ident", "auth_dbname = pgbouncer", "auth_ldap_options = hunter2",
        "auth_ldap_options = hunter2\nauth_type = ldap", "server_tls_crl_file = ca",
        "server_tls_cert_file = crt", "server_tls_key_file = key", "server_tls_ciphers = nonsense",
        "pool_passwd = ."})
    expect_error(line, "conf:1: " + line.substr(0, line.find(' ')));
  for (const std::string line :
       {"client_tls_sslmode = verify-full", "ssl_crl_file = ca", "ssl_ca_cert = missing",
        "ssl_ca_cert_dir = .", "ssl_ciphers = nonsense", "client_tls13_ciphers = nonsense",
        "ssl_ecdh_curve = nonsense", "client_tls_protocols = ''",
        "client_tls_protocols = 'tlsv1.1,tlsv1.3'"})
    expect_error(tls + line, "conf:4: " + line.substr(0, line.find(' ')));
  expect_error("[databases]\napp = auth_dbname=pgbouncer", "conf:2: [databases] app");
  expect_error("[databases]\napp = user=ann", "conf:2: [databases] app");
  expect_error("[databases]\napp = password=hunter2", "conf:2: [databases] app");
  expect_error(
      "wd_etcd_ca_file = ca\nuse_watchdog = on\nhostname0 = localhost\nwd_etcd = external\n"
      "wd_etcd_endpoints = 'http://127.0.0.1:1'",
      "conf:1: wd_etcd_ca_file");
}

TEST_F(SecurityLoadTest, a_broken_file_is_reported_with_its_name) {
  write("bad", "# comment\n-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n");
  expect_error(tls + "ssl_cert = bad", "bad: invalid certificate");
  expect_error(tls + "ssl_ca_cert = bad", "bad: invalid CA certificate");
  expect_error(tls + "ssl_key = crt", "crt: the file contains no PRIVATE KEY");
  expect_error(tls + "ssl_ca_cert = ca\nssl_crl_file = ca", "ca: the file contains no X509 CRL");
  expect_error(tls + "ssl_dh_params_file = ca", "ca: the file contains no DH PARAMETERS");
  write("bad", own.certificate.substr(0, 100) + "\n" + ca.certificate());
  expect_error(tls + "ssl_ca_cert = bad", "bad: invalid");
  write("bad", ca.certificate() + own.certificate.substr(0, 100));
  expect_error(tls + "ssl_ca_cert = bad", "bad: invalid PEM block");
  expect_error("auth_type = hba", "pool_hba.conf");
  write("pool_hba.conf", "\nlocal all all peer map=staff\n");
  expect_error("auth_type = hba", "pool_hba.conf:2: map \"staff\"");
  write("pool_hba.conf", "hostssl all all all cert\n");
  expect_error(tls + "auth_type = hba", "pool_hba.conf:1: client certificates require");
}

TEST_F(SecurityLoadTest, an_encrypted_key_needs_its_passphrase) {
  write("key", test::CertificateAuthority::encrypted_key(own, "right"));
  expect_error(tls, "set ssl_passphrase_command");
  passphrase = "hunter2";
  expect_error(tls, "key: the passphrase does not decrypt");
  passphrase = "right";
  EXPECT_TRUE(load_text(tls));
}

TEST_F(SecurityLoadTest, pem_files_load_as_editors_save_them) {
  std::string text = "\xEF\xBB\xBF";
  for (const char c : own.certificate + own.key)
    text += c == '\n' ? " \t\r\n\xEF\xBB\xBF  " : std::string(1, c);
  write("both", text);
  const auto libpq =
      LibpqTls::create(loaded("server_tls_cert_file = both\nserver_tls_key_file = both"));
  EXPECT_EQ(config::read_file(libpq.value()->parameters().at("sslkey")).value(), own.key);
}

TEST_F(SecurityLoadTest, warns_about_likely_mistakes) {
  expect_warning("ssl_cert = crt", "conf:1: ssl_cert: not used");
  expect_warning("auth_hba_file = hba\nauth_type = md5", "conf:1: auth_hba_file: not used");
  expect_warning("auth_file = missing", "conf:1: pool_passwd: cannot read");
  own = ca.issue("old", "", -1);
  write("crt", own.certificate);
  write("key", own.key);
  expect_warning(tls, "crt: the certificate has expired");
  fs::permissions(folder + "/key", fs::perms::others_read, fs::perm_options::add);
  expect_warning(tls, "key: the private key has group or world access");
}

TEST_F(SecurityLoadTest, a_reload_does_not_lose_users) {
  write("pool_passwd", "ann:hunter2\n");
  write("pcp.conf", "op:5ebe2294ecd0e0f08eab7690d2a6ee69\n");
  const Settings running = loaded("");
  expect_error("pool_passwd = missing", "pool_passwd: cannot read", &running);
  expect_error("pcp_conf_file = .", "pcp_conf_file: cannot read", &running);
  EXPECT_TRUE(load_text("pool_passwd = ''", &running));
}

TEST_F(SecurityLoadTest, server_settings_differ_by_content) {
  const std::string text = "server_tls_ca_file = ca\n";
  const Settings before = loaded(text);
  EXPECT_FALSE(server_tls_differs(before, loaded(text + tls)));
  EXPECT_TRUE(server_tls_differs(before, loaded(text + "server_tls_sslmode = require")));
  write("ca", test::CertificateAuthority().certificate());
  EXPECT_TRUE(server_tls_differs(before, loaded(text)));
}

TEST_F(SecurityLoadTest, other_processes_reload_without_the_files) {
  const Settings running = loaded("port = 1");
  const auto running_config = configuration;
  write("pool_hba.conf", "hostssl all all samehost md5\n");
  write("pool_passwd", "ann:hunter2\n");
  ASSERT_TRUE(load_text(tls + "port = 2\nauth_type = hba"));
  const auto channel = ReloadChannel::create().value();
  ASSERT_TRUE(channel->publish(inputs));
  fs::remove_all(folder);
  const Reloaded next = reload(*channel, *running_config, running).value();
  EXPECT_EQ(next.config->port, 1);
  EXPECT_TRUE(next.security->passwords.contains("ann"));
  EXPECT_NE(next.security->hba.value().match({"127.0.0.1", true, "app", "ann", false}), nullptr);
}

TEST(ReloadChannelTest, an_attempt_in_progress_does_not_answer_a_later_request) {
  const auto channel = ReloadChannel::create().value();
  channel->begin_attempt();
  const auto awaited = channel->next_attempt();
  channel->end_attempt({});
  EXPECT_FALSE(channel->outcome_of(awaited).has_value());
  channel->begin_attempt();
  channel->end_attempt(fail(make_error("F0000", "broken")));
  EXPECT_EQ(channel->outcome_of(awaited).value().error().message, "broken");
}

} // namespace
} // namespace weir::security
