// Kinds of bad login input that have caused security fixes in other poolers.
#include <gtest/gtest.h>

#include "test/support/ini_fixture.h"
#include "test/support/login_fixture.h"
#include "test/support/raw_client.h"
#include "test/support/tls_files.h"

namespace weir::test {
namespace {

struct BadLoginTest : LoginFixture {
  void start_with_scram(Settings settings = {}) {
    settings.insert({{"auth_type", "scram-sha-256"}, {"num_init_children", "1"}});
    start(settings);
    EXPECT_EQ(login(as_ann()), kAdmitted);
    children = weir->processes_named("child");
  }
  void TearDown() override {
    if (children.empty()) return;
    EXPECT_EQ(login(as_ann()), kAdmitted);
    EXPECT_EQ(weir->processes_named("child"), children);
  }
  // Has received the list of SASL mechanisms.
  RawClient connect(const std::string& user, const std::string& database = "app") const {
    RawClient client(weir->port());
    client.send(msg::startup({{"user", user}, {"database", database}}));
    EXPECT_EQ(client.read().value_or(Message{}).body.substr(0, 4), msg::int32(10));
    return client;
  }
  static std::string scram_first(std::int64_t length = std::ssize(kFirst)) {
    return msg::tagged('p',
                       msg::cstring("SCRAM-SHA-256") + msg::int32(length) + std::string(kFirst));
  }
  static void send_scram_first(RawClient& client) {
    client.send(scram_first());
    EXPECT_EQ(client.read().value_or(Message{}).body.substr(0, 4), msg::int32(11));
  }
  static void expect_refused(RawClient& client, const std::string& bytes) {
    const std::string answer = outline(client.ask(bytes));
    EXPECT_TRUE(answer.starts_with("E:")) << answer;
    EXPECT_TRUE(client.closed()) << answer;
  }

  static constexpr std::string_view kFirst = "n,,n=,r=nonce";
  std::vector<pid_t> children;
};

TEST_F(BadLoginTest, a_second_startup_packet_does_not_change_the_user) {
  start_with_scram();
  const std::string other = msg::startup({{"user", "postgres"}, {"database", "app"}});
  for (const char* database : {"app", "missing", "pgweir"}) {
    SCOPED_TRACE(database);
    RawClient before_scram = connect("ann", database);
    expect_refused(before_scram, other);
    RawClient during_scram = connect("ann", database);
    send_scram_first(during_scram);
    expect_refused(during_scram, other);
  }
}

TEST_F(BadLoginTest, malformed_scram_messages) {
  start_with_scram();
  const std::string proof = std::string(43, 'A') + "=";
  for (const char* user : {"ann", "nobody"}) {
    SCOPED_TRACE(user);
    for (const std::string& last : {"c=biws,p=" + proof, "p=" + proof, "c=biws,r=,p=" + proof}) {
      RawClient client = connect(user);
      send_scram_first(client);
      expect_refused(client, msg::tagged('p', last));
    }
    for (const std::int64_t length : {0x7fffffffLL, 0x80000000LL, 0xfffffff0LL, 0xffffffffLL}) {
      RawClient inner = connect(user);
      expect_refused(inner, scram_first(length));
      RawClient outer = connect(user);
      expect_refused(outer, "p" + msg::int32(length) + "SCRAM");
    }
  }
}

TEST_F(BadLoginTest, a_zero_byte_in_a_certificates_name_matches_no_user) {
  TlsFiles files;
  start(files.for_clients({{"client_tls_sslmode", "prefer"},
                           {"client_tls_ca_file", files.quoted("ca.crt")},
                           {"auth_type", "cert"}}));
  const std::string tls = as_ann("") + files.verifying();
  EXPECT_EQ(login(tls + files.presenting(files.ca.issue("ann"))), kAdmitted);
  EXPECT_TRUE(
      mentions(login(tls + files.presenting(files.ca.issue(std::string("ann\0.other", 10)))),
               "certificate authentication failed"));
}

TEST_F(BadLoginTest, a_null_user_from_auth_query_is_an_unknown_user) {
  start(with_auth_query(
            {{"auth_type", "scram-sha-256"},
             {"auth_query", "'SELECT NULL::text, ''first'' WHERE $1::text IS NOT NULL'"}}),
        {});
  EXPECT_TRUE(mentions(login(as_ann()), kWrongPassword));
}

TEST(BadLogin, an_empty_option_name_is_an_error) {
  const IniPgweir weir(Cluster::shared(), "app = @0",
                       "ignore_startup_parameters = extra_float_digits");
  for (const char* options : {"-c=", "-c =", "-c =1", "--=", "-c", "--"}) {
    RawClient client(weir.port());
    const std::string answer = outline(
        client.ask(msg::startup({{"user", "app"}, {"database", "app"}, {"options", options}})));
    EXPECT_TRUE(client.closed() && contains(answer, "E:")) << options << ": " << answer;
  }
  EXPECT_EQ(Connection(weir.conninfo()).value("SELECT 1"), "1");
}

TEST(BadLogin, a_user_of_stats_users_cannot_kill_clients) {
  const IniPgweir weir(Cluster::shared(), "app = @0");
  Connection victim(weir.conninfo());
  const std::string command = "KILL_CLIENT " + weir.cell("CLIENTS", "database", "app", "id");
  EXPECT_FALSE(Connection(weir.conninfo("app", "pgbouncer")).exec(command).ok());
  EXPECT_EQ(victim.value("SELECT 1"), "1");
  weir.must(command);
}

} // namespace
} // namespace weir::test
