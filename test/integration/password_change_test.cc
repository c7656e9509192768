// An application's pool recovers from a changed password, although it logs in again only when a
// connection has been closed (rule 62).
#include <gtest/gtest.h>

#include <future>

#include "test/support/login_fixture.h"

namespace weir::test {
namespace {

constexpr const char* kOnPrimary = "SELECT txid_current()";

struct PasswordChangeTest : LoginFixture {
  void change_password(const std::string& password) {
    admin.must("ALTER ROLE ann PASSWORD '" + password + "'");
    cluster.wait_replayed();
  }
  void end_server_connections() const {
    for (int node = 0; node < kNodes; ++node) {
      Connection(cluster.conninfo(node, "postgres"))
          .must(
              "SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity WHERE usename = 'ann'");
    }
  }
  // The same password gets a new salt.
  void expect_recovery(const std::string& password, const std::string& sql = kOnPrimary) {
    Connection first(as_ann());
    Connection second(as_ann());
    first.must(sql);
    second.must(sql);
    change_password(password);
    end_server_connections();

    EXPECT_FALSE(first.exec(sql).ok());
    EXPECT_FALSE(first.ok()) << "the application would keep this connection";
    Connection replacement(as_ann(password));
    ASSERT_TRUE(replacement.ok()) << replacement.error();
    replacement.must(sql);
    second.must(sql);
  }
};

TEST_F(PasswordChangeTest, the_reader_port_does_not_wait_for_a_cached_login_to_expire) {
  const std::string port = std::to_string(reserve_port());
  start(with_auth_query(
            {{"standby_port", port}, {"login_cache_ttl", "1h"}, {"num_init_children", "1"}}),
        {});
  Connection first(as_ann() + " port=" + port);
  Connection second(as_ann() + " port=" + port);
  first.must("SELECT 1");
  change_password("second");
  end_server_connections();
  for (Connection* client : {&first, &second}) {
    EXPECT_FALSE(client->exec("SELECT 1").ok());
    EXPECT_TRUE(client->error().contains("If the password has changed")) << client->error();
  }
  Connection(as_ann("second") + " port=" + port).must("SELECT 1");
}

TEST_F(PasswordChangeTest, with_scram_keys) {
  for (const char* mode : {"transaction", "session"}) {
    start(with_auth_query({{"pool_mode", mode}}), {});
    expect_recovery("first");
    admin.must("DROP SCHEMA pgweir_auth CASCADE; DROP ROLE pgweir_auth");
  }
}

TEST_F(PasswordChangeTest, with_md5_hashes) {
  admin.must("SET password_encryption = 'md5'");
  change_password("first");
  server_method("md5");
  start(with_auth_query({{"auth_type", "md5"}}), {});
  expect_recovery("second");
}

TEST_F(PasswordChangeTest, with_clear_text) {
  start({}, {});
  expect_recovery("second");
}

TEST_F(PasswordChangeTest, on_the_standby_route) {
  start(with_auth_query({{"[users]\nann", "route=standby"}, {"login_cache_ttl", "0"}}), {});
  expect_recovery("first", "SELECT v FROM plain WHERE id = 1");
}

TEST_F(PasswordChangeTest, when_the_server_begins_to_ask_for_one) {
  server_method("trust");
  start({}, {});
  Connection client(weir->conninfo("ann"));
  client.must(kOnPrimary);
  server_method("scram-sha-256");
  end_server_connections();
  EXPECT_FALSE(client.exec(kOnPrimary).ok());
  EXPECT_FALSE(client.ok());
  EXPECT_EQ(login(as_ann()), kAdmitted);
}

TEST_F(PasswordChangeTest, a_pool_that_has_become_too_small_grows_again) {
  start(with_auth_query({{"num_init_children", "1"}}), {});
  Connection holder(as_ann());
  Connection other(as_ann());
  Connection later(as_ann());
  holder.must("BEGIN");
  holder.must(kOnPrimary);
  change_password("first");

  // Each reconnects if it is disconnected. The first that does so repairs the other.
  const auto run = [this](Connection& client) {
    if (client.exec(kOnPrimary).ok()) return 0;
    EXPECT_TRUE(mentions(client.error(), "SCRAM verifier"));
    EXPECT_FALSE(client.ok());
    EXPECT_EQ(login(as_ann()), kAdmitted);
    return 1;
  };
  auto first = std::async(std::launch::async, run, std::ref(other));
  const int second = run(later);
  EXPECT_EQ(first.get() + second, 1);
  holder.must("COMMIT");
}

TEST_F(PasswordChangeTest, a_listener_with_the_clients_login_does_not_stay_deaf) {
  start(with_host_entry(cluster,
                        with_auth_query({{"shared_listen", "on"}, {"auth_type", "scram-sha-256"}})),
        {});
  Connection listener(as_ann());
  listener.must("LISTEN news");
  change_password("first");
  end_server_connections();
  expect_soon("the client is disconnected", [&] { return PQconsumeInput(listener.raw()) == 0; });
  EXPECT_EQ(login(as_ann()), kAdmitted);
}

} // namespace
} // namespace weir::test
