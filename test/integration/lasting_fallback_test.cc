// A fallback ends with its cause (rule 57).
#include <csignal>
#include <future>
#include <thread>

#include "test/support/node_fixture.h"
#include "test/support/pending.h"

namespace weir::test {
namespace {

const char* const kRead = "SELECT v FROM plain WHERE id = 1";

class LastingFallbackTest : public NodeFixture {
protected:
  void start_pool(Settings settings = {}) {
    settings.insert({{"pool_mode", "transaction"}, {"num_init_children", "1"}});
    start(settings);
  }
  // Without a password, and with no startup parameter that pgweir would have to check.
  void add_user(const std::string& name) const {
    sql(0, "CREATE ROLE " + name + " LOGIN IN ROLE app");
    cluster_.wait_replayed();
  }
};

TEST_F(LastingFallbackTest, a_slow_first_login_keeps_its_split) {
  add_user("newcomer");
  start_pool();
  const pid_t postmaster =
      std::stoi(sql(0, "SELECT split_part(pg_read_file('postmaster.pid'), chr(10), 1)"));
  ::kill(postmaster, SIGSTOP);
  auto thaw = std::async(std::launch::async, [&] {
    std::this_thread::sleep_for(std::chrono::milliseconds(1200)); // the stall under test
    ::kill(postmaster, SIGCONT);
  });
  Connection client(weir_->conninfo("newcomer"));
  thaw.get();
  ASSERT_TRUE(client.ok()) << client.error();
  EXPECT_GT(weir_->node_of(client, "SELECT 1"), 0);
}

TEST_F(LastingFallbackTest, an_open_session_gets_the_defaults_once_they_can_be_read) {
  add_user("newcomer");
  const std::string right = " EXECUTE ON FUNCTION current_setting(text, boolean) ";
  sql(0, "REVOKE" + right + "FROM PUBLIC; GRANT" + right + "TO weir_check");
  start_pool();
  Connection client(weir_->conninfo("newcomer"));
  EXPECT_EQ(weir_->node_of(client, "SELECT 1"), 0);
  sql(0, "GRANT" + right + "TO PUBLIC");
  EXPECT_TRUE(weir_->reaches_standby(client, "SELECT 1"));
}

TEST_F(LastingFallbackTest, a_client_with_a_fixed_startup_parameter_gets_the_defaults) {
  start_pool();
  Connection client(weir_->conninfo("postgres") + " options='-c log_connections=on'");
  EXPECT_TRUE(weir_->reaches_standby(client, "SELECT 1"));
}

TEST_F(LastingFallbackTest, a_role_that_was_altered_on_the_server_returns_to_the_standbys) {
  add_user("altered");
  start_pool();
  Connection(weir_->conninfo("postgres")).must("ALTER ROLE altered SET work_mem = '5MB'");
  Connection client(weir_->conninfo("altered"));
  sql(0, "ALTER ROLE altered SET work_mem = '6MB'");
  cluster_.wait_replayed();
  EXPECT_TRUE(weir_->reaches_standby(client, kRead));
}

// The first connection to a standby is only used to compare the defaults of its login.
TEST_F(LastingFallbackTest, the_first_read_after_a_reconnect_runs_on_a_standby) {
  start_pool();
  Connection first(weir_->conninfo());
  ASSERT_TRUE(weir_->reaches_standby(first, kRead));
  for (const std::string begin : {"", "BEGIN", "BEGIN READ ONLY"}) {
    ASSERT_TRUE(console("RECONNECT").ok());
    Connection client(weir_->conninfo());
    client.exec(begin);
    EXPECT_GT(weir_->node_of(client, kRead), 0) << begin;
    client.exec("COMMIT");
  }
}

TEST_F(LastingFallbackTest, clients_share_their_connections_after_a_change_of_password) {
  start_pool({{"allow_clear_text_frontend_auth", "on"}, {"load_balance_mode", "off"}});
  const std::string login = weir_->conninfo("weir_scram") + " password='scram secret'";
  Connection holder(login);
  Connection client(login);
  holder.must("BEGIN; SELECT 1");
  sql(0, "ALTER ROLE weir_scram PASSWORD 'another'");
  const Pending read(client, "SELECT 2");
  expect_soon("the refusal",
              [&] { return !read.running() || weir_->logged("share the existing"); });
  holder.must("COMMIT");
  EXPECT_EQ(read.answer().value(), "2");
}

TEST_F(LastingFallbackTest, a_changed_timeout_of_the_server_is_noticed_without_a_login) {
  add_user("patient");
  configure(0, "idle_session_timeout", "8s");
  expect_soon("the reload", [&] { return sql(0, "SHOW idle_session_timeout") == "8s"; });
  start_pool();
  Connection client(weir_->conninfo("patient"));
  const std::string first = client.value("SELECT pg_backend_pid()");
  configure(0, "idle_session_timeout", "0");
  expect_soon("pgweir replaces the connections with the old default",
              [&] { return client.value("SELECT pg_backend_pid()") != first; });
}

} // namespace
} // namespace weir::test
