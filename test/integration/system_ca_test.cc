// Which CAs verify a server when the configuration names none, or "system".
#include <gtest/gtest.h>

#include "test/support/ini_fixture.h"
#include "test/support/managed_service.h"

namespace weir::test {
namespace {

void launch_in(Pgweir& weir, std::map<std::string, std::string> environment) {
  SpawnOptions how;
  how.environment = std::move(environment);
  weir.launch({}, how);
}

TEST(SystemCaTest, servers_are_verified_by_the_rules_of_each_dialect) {
  const ManagedService service;
  service.files.write("other.crt", CertificateAuthority("other CA").certificate());
  const auto settings = [](Settings changes) {
    changes.insert({{"sr_check_user", "boss"},
                    {"sr_check_password", "'boss secret'"},
                    {"health_check_user", ""},
                    {"allow_clear_text_frontend_auth", "on"}});
    return changes;
  };

  for (const Settings& tls : {Settings{{"server_tls_sslmode", "verify-full"}},
                              Settings{{"server_tls_ca_file", "system"}}}) {
    SCOPED_TRACE(tls.begin()->first);
    Pgweir weir(service.cluster, settings(tls), Pgweir::Unstarted{});
    launch_in(weir, service.trusting());
    ASSERT_TRUE(weir.wait_ready());
    Connection client(weir.conninfo() + " password='app secret'");
    ASSERT_TRUE(client.ok()) << client.error();
    EXPECT_TRUE(weir.reaches_standby(client, "SELECT v FROM plain WHERE id = 1"));
  }

  Pgweir distrusting(service.cluster, settings({{"server_tls_sslmode", "verify-full"}}),
                     Pgweir::Unstarted{});
  launch_in(distrusting, service.trusting("other.crt"));
  expect_soon("a refusal", [&] { return distrusting.logged("certificate verify failed"); });

  const std::string entry = "app = @0";
  const std::string wrong_ca = "\nserver_tls_ca_file = " + service.files.folder.path("other.crt");
  const IniPgweir bouncer(service.cluster, entry, "server_tls_sslmode = require" + wrong_ca);
  EXPECT_TRUE(Connection(bouncer.conninfo()).exec("SELECT 1").ok());
  EXPECT_TRUE(bouncer.logged("server_tls_ca_file: not used"));
  EXPECT_TRUE(bouncer.logged("certificates are not verified"));
  for (const std::string& ca : {wrong_ca, std::string()}) {
    const IniPgweir verifying(service.cluster, entry,
                              "client_login_timeout = 1\nserver_tls_sslmode = verify-ca" + ca);
    const Connection refused(verifying.conninfo() + " connect_timeout=3");
    expect_soon("a refusal", [&] { return verifying.logged("certificate verify failed"); });
    EXPECT_FALSE(refused.ok());
  }
}

TEST(SystemCaTest, an_empty_store_stops_the_start_with_advice) {
  Pgweir weir(Cluster::shared(), {{"server_tls_sslmode", "verify-full"}}, Pgweir::Unstarted{});
  launch_in(weir, {{"SSL_CERT_FILE", weir.folder() + "/none"}, {"SSL_CERT_DIR", weir.folder()}});
  EXPECT_FALSE(weir.wait_ready());
  EXPECT_TRUE(weir.logged("install ca-certificates"));
}

} // namespace
} // namespace weir::test
