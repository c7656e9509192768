// HBA rules, auth_type and auth_query, with real servers, slapd and PAM.
#include <gtest/gtest.h>

#include <pwd.h>

#include "test/support/ini_fixture.h"
#include "test/support/ldap_server.h"
#include "test/support/login_fixture.h"
#include "test/support/pam_service.h"
#include "test/support/raw_client.h"
#include "test/support/tls_files.h"

namespace weir::test {
namespace {

struct AuthenticationTest : LoginFixture {
  void use_rules(const std::string& rules) const {
    weir->add_file("pool_hba.conf", rules + "\n");
    weir->reload();
  }
  void start_with_hba(Settings settings, const std::string& passwords = "ann:first\n") {
    settings.insert({{"enable_pool_hba", "on"}, {"auth_ident_file", "ident"}});
    start(settings, {{"pool_passwd", passwords},
                     {"ident", "staff laptop ann\nstaff " +
                                   std::string(::getpwuid(::geteuid())->pw_name) + " ann\n"},
                     {"pool_hba.conf", "host all all all trust\n"}});
  }
  int request_code(const std::string& user, const std::string& database = "app") const {
    RawClient client(weir->port());
    client.send(msg::startup({{"user", user}, {"database", database}}));
    const Message request = client.read().value_or(Message{});
    return request.tag == 'R' ? request.body.at(3) : -1;
  }
};

TEST_F(AuthenticationTest, the_first_matching_rule_wins) {
  start_with_hba({{"admin_users", "ann"}});
  use_rules(
      "host app2 ann all reject\nhostssl all all all trust\nhost all ann,bob 127.0.0.0/8 scram-sha-256");
  EXPECT_EQ(login(as_ann()), kAdmitted);
  EXPECT_TRUE(mentions(login(as_ann() + "dbname=app2"), "rejects connection"));
  EXPECT_TRUE(mentions(login(weir->conninfo()), "no pool_hba.conf entry"));
  EXPECT_TRUE(mentions(login(weir->socket_conninfo("ann")), "no pool_hba.conf entry"));
  EXPECT_TRUE(mentions(login(as_ann() + "replication=true"), "no pool_hba.conf entry"));
  Connection(as_ann() + "dbname=pgweir").must("SHOW POOLS");
  EXPECT_TRUE(mentions(login(as_ann("wrong") + "dbname=pgweir"), kWrongPassword));
  EXPECT_TRUE(mentions(login(as_ann() + "dbname=pgweir user=bob"), kWrongPassword));
}

TEST_F(AuthenticationTest, password_methods_treat_unknown_users_alike) {
  start_with_hba({});
  for (const std::string& secret : {std::string("first"), verifier()}) {
    weir->add_file("pool_passwd", "ann:" + secret + " \r\n");
    for (const std::string method : {"password", "md5", "scram-sha-256"}) {
      SCOPED_TRACE(method);
      use_rules("host all all all " + method);
      EXPECT_EQ(login(as_ann()), kAdmitted);
      EXPECT_TRUE(mentions(login(as_ann("wrong")), kWrongPassword));
      // The server trusts this role, so only pgweir's check stops it.
      EXPECT_TRUE(mentions(login(as_ann() + "user=weir_trust"), kWrongPassword));
      EXPECT_EQ(request_code("nobody"), request_code("ann"));
    }
  }
  EXPECT_EQ(admin.value("SELECT count(*) FROM pg_stat_activity WHERE usename = 'weir_trust'"), "0");
  EXPECT_FALSE(weir->logged(verifier()));
}

TEST_F(AuthenticationTest, certificates_peers_and_channel_binding) {
  TlsFiles files;
  start_with_hba(files.for_clients(
      {{"client_tls_sslmode", "prefer"}, {"client_tls_ca_file", files.quoted("ca.crt")}}));
  const std::string tls = as_ann("") + files.verifying();
  use_rules(
      "hostssl app all all cert\nhostssl app2 all all cert map=staff\nlocal app all peer\nlocal app2 all peer map=staff");
  EXPECT_EQ(login(tls + files.presenting(files.ca.issue("ann"))), kAdmitted);
  EXPECT_TRUE(mentions(login(tls), "certificate required"));
  const std::string laptop = tls + files.presenting(files.ca.issue("laptop"));
  EXPECT_TRUE(mentions(login(laptop), "name mismatch"));
  EXPECT_EQ(login(laptop + " dbname=app2"), kAdmitted);
  EXPECT_TRUE(mentions(login(weir->socket_conninfo("ann")), "Peer authentication failed"));
  EXPECT_EQ(login(weir->socket_conninfo("ann", "app2")), kAdmitted);
  const std::string named_in_dns = tls + files.presenting(files.ca.issue("bob", "DNS:ann"));
  EXPECT_TRUE(mentions(login(named_in_dns), "name mismatch"));
  use_rules("hostssl all all all scram-sha-256");
  EXPECT_EQ(login(tls + " password=first channel_binding=require"), kAdmitted);
}

TEST(CertificateNameTest, a_pgbouncer_ini_accepts_a_dns_name) {
  TlsFiles files;
  const IniPgweir weir(Cluster::shared(), "app = @0",
                       "auth_type = cert\nclient_tls_sslmode = verify-full"
                       "\nclient_tls_cert_file = " +
                           files.folder.path("proxy.crt") +
                           "\nclient_tls_key_file = " + files.folder.path("proxy.key") +
                           "\nclient_tls_ca_file = " + files.folder.path("ca.crt"));
  const auto admits = [&](const std::string& names) {
    return Connection(weir.conninfo() + " sslmode=require" +
                      files.presenting(files.ca.issue("bob", names)))
        .ok();
  };
  EXPECT_TRUE(admits("DNS:app"));
  EXPECT_FALSE(admits("DNS:other"));
}

TEST_F(AuthenticationTest, a_direct_withdrawal_stops_the_next_login) {
  const std::vector<std::array<std::string, 3>> withdrawals = {
      {"ALTER ROLE ann NOLOGIN", "ALTER ROLE ann LOGIN", "not permitted to log in"},
      {"ALTER ROLE ann VALID UNTIL '2000-01-01'", "ALTER ROLE ann VALID UNTIL 'infinity'",
       kWrongPassword},
      {"REVOKE CONNECT ON DATABASE app FROM PUBLIC", "GRANT CONNECT ON DATABASE app TO PUBLIC",
       "permission denied"}};
  start({{"auth_type", "scram-sha-256"}, {"login_cache_ttl", "1h"}});
  for (const auto& [withdraw, restore, error] : withdrawals) {
    Connection(as_ann()).must("SELECT txid_current()");
    admin.must(withdraw);
    for (int i = 0; i < 3; ++i) EXPECT_TRUE(mentions(login(as_ann()), error)) << withdraw;
    admin.must(restore);
  }
}

TEST_F(AuthenticationTest, pause_does_not_let_a_withdrawn_login_use_the_pool) {
  const std::vector<std::pair<std::string, std::string>> withdrawals = {
      {"ALTER ROLE ann PASSWORD 'second'", "ALTER ROLE ann PASSWORD 'first'"},
      {"REVOKE CONNECT ON DATABASE app FROM PUBLIC", "GRANT CONNECT ON DATABASE app TO PUBLIC"}};
  for (const auto& [withdraw, restore] : withdrawals) {
    start({{"auth_type", "scram-sha-256"},
           {"admin_users", "'boss'"},
           {"num_init_children", "1"},
           {"login_cache_ttl", "0"}},
          {{"pool_passwd", "ann:first\nboss:chief\n"}});
    const std::string console = weir->conninfo("boss", "pgweir") + " password=chief";
    Connection first(as_ann());
    first.must("BEGIN; SELECT txid_current()"); // keeps PAUSE from closing the connection
    admin.must(withdraw);
    Connection pausing(console);
    ASSERT_EQ(PQsendQuery(pausing.raw(), "PAUSE"), 1);
    expect_soon("the pause",
                [&] { return Connection(console).exec("SHOW STATE").rows.at(1).at(1) == "yes"; });
    Connection late(as_ann());
    ASSERT_TRUE(late.ok()) << late.error();
    Connection(console).must("RESUME");
    first.must("COMMIT");
    EXPECT_FALSE(late.exec("SELECT txid_current()").ok()) << withdraw;
    admin.must(restore);
    cluster.wait_replayed();
  }
}

TEST_F(AuthenticationTest, ldap_and_pam_run_off_the_event_loop) {
  const std::map<std::string, std::string> users{{"ann", "first"}};
  LdapServer ldap(users);
  const PamService pam(users);
  start_with_hba({{"num_init_children", "1"}}, "");
  use_rules("host app all all ldap " + ldap.search_options() +
            "\nhost app2 all all pam pamservice=" + pam.path());
  EXPECT_EQ(login(as_ann()), kAdmitted);
  EXPECT_TRUE(mentions(login(as_ann("wrong")), "LDAP authentication failed"));

  ldap.freeze();
  RawClient waiting(weir->port());
  waiting.send(msg::startup({{"user", "ann"}, {"database", "app"}}) + msg::password("first"));
  waiting.read_to('R');
  EXPECT_EQ(login(as_ann() + "dbname=app2"), kAdmitted);
  EXPECT_TRUE(mentions(login(as_ann("wrong") + "dbname=app2"), "PAM authentication failed"));
  EXPECT_TRUE(waiting.silent(std::chrono::milliseconds(1)));
  ldap.stop();
  EXPECT_EQ(outline(waiting.read_to_ready()), "E:28000");
}

TEST_F(AuthenticationTest, auth_query_needs_no_password_file) {
  start(with_auth_query({{"auto_promote", "off"}}), {});
  EXPECT_EQ(login(as_ann()), kAdmitted);
  write_file(weir->config_file(),
             read_file(weir->config_file()) +
                 "auth_type = scram-sha-256\n[users]\nann = pool_mode=session\n");
  weir->signal(SIGHUP);
  expect_soon("the reload", [&] { return weir->logged("reload: done"); });
  Connection client(as_ann());
  EXPECT_TRUE(weir->reaches_standby(client, "SELECT v FROM plain WHERE id = 1"));
  EXPECT_EQ(request_code("x' OR true --"), request_code("ann"));
  EXPECT_EQ(Connection(cluster.conninfo(0)).exec("SELECT pgweir_auth.lookup('ann')").sqlstate,
            "42501");

  admin.must("ALTER ROLE ann PASSWORD 'second'");
  EXPECT_TRUE(mentions(login(as_ann()), kWrongPassword));
  EXPECT_EQ(login(as_ann("second")), kAdmitted);
  cluster.wait_replayed();
  cluster.stop(0);
  EXPECT_EQ(Connection(as_ann("second")).error(), "") << "a standby answers the lookup";
}

TEST_F(AuthenticationTest, a_failed_auth_query_refuses_and_reveals_nothing) {
  start({{"auth_user", "postgres"}}, {});
  weir->set("auth_type", "md5");
  weir->reload();
  EXPECT_EQ(login(as_ann()), kAdmitted);
  EXPECT_EQ(request_code("ann", "no_such_database"), request_code("ann"));
  weir->set("auth_user", "weir_trust");
  weir->reload();
  EXPECT_TRUE(mentions(login(as_ann()), "could not look up"));
  EXPECT_TRUE(weir->logged("error in auth_query: permission denied"));
}

TEST_F(AuthenticationTest, silent_connections_lock_no_user_out) {
  start({{"num_init_children", "1"}, {"max_client_conn", "2"}, {"max_pending_logins", "4"}});
  std::vector<RawClient> silent(4);
  for (RawClient& client : silent) client = RawClient(weir->port());
  EXPECT_EQ(login(as_ann()), kAdmitted);
  EXPECT_EQ(outline(silent.front().read_to_ready()), "E:53300");
}

} // namespace
} // namespace weir::test
