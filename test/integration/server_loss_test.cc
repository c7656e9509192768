// A lost server costs an application no more than on a direct connection.
#include <future>

#include "test/support/lost_work.h"
#include "test/support/node_fixture.h"
#include "test/support/raw_client.h"

namespace weir::test {
namespace {

const char* const kRead = "SELECT v FROM plain WHERE id = 1";
const char* const kWrite = "INSERT INTO written(v) VALUES ('counted')";

class ServerLossTest : public NodeFixture, public testing::WithParamInterface<const char*> {
protected:
  void start_pool(Settings settings = {}) {
    settings.insert({{"pool_mode", GetParam()}, {"auto_promote", "off"}, {"causal_reads", "off"}});
    start(settings);
    Connection client = connect();
    ASSERT_TRUE(weir_->reaches_standby(client, kCount));
    ASSERT_TRUE(weir_->reaches_standby(client, kRead));
  }
  Connection connect() const { return Connection(weir_->conninfo()); }
  // Each client writes, and `fault` strikes while all of them wait for a lock.
  std::vector<Answer> write_through(const std::vector<Connection*>& clients,
                                    const std::function<void()>& fault) const {
    std::vector<std::future<Answer>> running;
    running.reserve(clients.size());
    Connection locker(cluster_.conninfo(0));
    locker.must("BEGIN; LOCK written IN SHARE MODE");
    for (Connection* client : clients)
      running.push_back(
          std::async(std::launch::async, [client] { return client->exec_params(kWrite, {}); }));
    expect_soon("all wait", [&] {
      return sql(0, "SELECT count(*) FROM pg_locks WHERE NOT granted") ==
             std::to_string(clients.size());
    });
    fault();
    std::vector<Answer> answers;
    answers.reserve(clients.size());
    for (auto& one : running) answers.push_back(one.get());
    return answers;
  }
  // Frozen first, so that no writer gets the lock from a locker that dies before it. The processes
  // die one by one, so pgweir is stopped too, or it could use its one restart on the last of them.
  void crash() {
    cluster_.freeze(0);
    const std::vector<pid_t> children = weir_->processes_named("child");
    for (const pid_t pid : children) ::kill(pid, SIGSTOP);
    cluster_.kill_hard(0);
    for (const pid_t pid : children) ::kill(pid, SIGCONT);
    cluster_.start(0);
  }
};

INSTANTIATE_TEST_SUITE_P(Pooling, ServerLossTest, testing::Values("transaction", "session"),
                         [](const auto& one) { return std::string(one.param); });

TEST_P(ServerLossTest, only_the_first_statement_of_a_transaction_is_repeated) {
  start_pool();
  Connection first = connect();
  Connection serializable = connect();
  Connection second = connect();
  Connection autocommit = connect();
  Connection has_set = connect();
  has_set.must("SET app.tenant = 1; BEGIN"); // a repeated BEGIN would lack that setting
  first.must("BEGIN");
  serializable.must("BEGIN ISOLATION LEVEL SERIALIZABLE");
  serializable.must("SET LOCAL work_mem = '7MB'");
  second.must("BEGIN");
  second.must("UPDATE plain SET v = v WHERE id = 1");
  const std::vector<Answer> answers =
      write_through({&first, &serializable, &second, &autocommit, &has_set}, [&] { crash(); });
  EXPECT_EQ(answers[0].tag, "INSERT 0 1") << answers[0].text();
  EXPECT_EQ(answers[1].tag, "INSERT 0 1") << answers[1].text();
  EXPECT_EQ(loss_of(second), kNoEffect);
  EXPECT_EQ(loss_of(autocommit), kInDoubt);
  EXPECT_EQ(loss_of(has_set), kNoEffect);
  EXPECT_EQ(serializable.value(
                "SELECT current_setting('transaction_isolation') || current_setting('work_mem')"),
            "serializable7MB");
  EXPECT_EQ(sql(0, kCount), "0");
  first.must("COMMIT");
  serializable.must("ROLLBACK");
  EXPECT_EQ(sql(0, kCount), "1");
}

TEST_P(ServerLossTest, a_statement_with_an_effect_outside_is_not_repeated) {
  sql(0, "CREATE EXTENSION dblink; GRANT EXECUTE ON FUNCTION dblink_exec(text, text) TO PUBLIC; "
         "CREATE FUNCTION mirror() RETURNS trigger LANGUAGE plpgsql "
         "AS $$BEGIN PERFORM dblink_exec('elsewhere', 'SELECT') WHERE false; RETURN NULL; END$$; "
         "CREATE TRIGGER mirror AFTER INSERT ON written EXECUTE FUNCTION mirror()");
  start_pool({{"session_safe_function_list", "'dblink_exec,mirror'"}});
  Connection client = connect();
  client.must(kWrite);
  ASSERT_TRUE(weir_->reaches_standby(client, kRead));
  client.must("BEGIN");
  write_through({&client}, [&] { crash(); });
  EXPECT_EQ(loss_of(client), kNoEffect);
}

TEST_P(ServerLossTest, a_write_that_may_reach_a_foreign_table_is_not_repeated) {
  sql(0, "CREATE FOREIGN DATA WRAPPER absent; CREATE SERVER far FOREIGN DATA WRAPPER absent; "
         "CREATE FOREIGN TABLE copied (v text) SERVER far; "
         "CREATE FUNCTION mirror() RETURNS trigger LANGUAGE plpgsql "
         "AS $$BEGIN IF false THEN INSERT INTO copied VALUES (''); END IF; RETURN NULL; END$$; "
         "CREATE TRIGGER mirror AFTER INSERT ON written EXECUTE FUNCTION mirror()");
  start_pool();
  Connection client = connect();
  client.must(kWrite);
  ASSERT_TRUE(weir_->reaches_standby(client, kRead));
  client.must("BEGIN");
  write_through({&client}, [&] { crash(); });
  EXPECT_EQ(loss_of(client), kNoEffect);
}

// An unknown relation could list prepared statements, so pgweir first closes those of others.
TEST_P(ServerLossTest, a_query_behind_messages_of_pgweir_is_answered) {
  start({{"pool_mode", GetParam()},
         {"load_balance_mode", "off"},
         {"num_init_children", "1"},
         {"default_pool_size", "1"}});
  RawClient other(weir_->port());
  other.login("app", "app");
  other.ask(msg::parse("one", "SELECT 1") + msg::bind("", "one") + msg::execute("") + msg::sync());
  other.disconnect();
  RawClient client(weir_->port());
  client.login("app", "app");
  client.ask(msg::query("BEGIN; SELECT 2"));
  const std::string pid =
      sql(0, "SELECT pid FROM pg_stat_activity WHERE state = 'idle in transaction'");
  ::kill(std::stoi(pid), SIGSTOP);
  client.send(msg::query("TABLE missing"));
  expect_soon("it is sent", [&] { return weir_->logged("TABLE missing"); });
  sql(0, "SELECT pg_terminate_backend(" + pid + ")");
  ::kill(std::stoi(pid), SIGCONT);
  EXPECT_EQ(outline(client.read_to_ready()), "E:08006");
  EXPECT_TRUE(client.wait_closed());
}

TEST_P(ServerLossTest, a_begin_in_the_same_request_is_repeated_too) {
  start_pool();
  // This lock outlasts the restart.
  sql(0, "BEGIN; LOCK written IN SHARE MODE; PREPARE TRANSACTION 'lock'");
  RawClient client(weir_->port());
  client.login("app", "app");
  const auto run = [](const std::string& name, const std::string& text) {
    return msg::parse(name, text) + msg::bind("", name) + msg::execute("");
  };
  client.send(run("begin", "BEGIN") + run("write", kWrite) + msg::sync());
  expect_soon("it waits",
              [&] { return sql(0, "SELECT count(*) FROM pg_locks WHERE NOT granted") == "1"; });
  cluster_.stop(0); // the server sends the reply to BEGIN with its FATAL
  expect_soon("no primary", [&] { return is_down(*weir_, 0); });
  cluster_.start(0);
  sql(0, "ROLLBACK PREPARED 'lock'");
  EXPECT_EQ(outline(client.read_to_ready()), "1 2 C:BEGIN 1 2 C:INSERT 0 1 Z:T");
  EXPECT_EQ(outline(client.ask(msg::bind("", "write") + msg::execute("") + run("", "COMMIT") +
                               msg::sync())),
            "2 C:INSERT 0 1 1 2 C:COMMIT Z:I");
  EXPECT_EQ(sql(0, kCount), "2");
}

TEST_P(ServerLossTest, a_terminated_first_statement_is_not_repeated) {
  start_pool();
  Connection client = connect();
  client.must("BEGIN");
  const auto terminate = [&] {
    sql(0, "SELECT pg_terminate_backend(pid) FROM pg_locks WHERE NOT granted");
  };
  EXPECT_FALSE(write_through({&client}, terminate)[0].ok());
  EXPECT_FALSE(client.ok());
  EXPECT_EQ(sql(0, kCount), "0");
}

TEST_P(ServerLossTest, only_clients_that_have_lost_work_are_disconnected) {
  start_pool();
  Connection idle = connect();
  Connection in_transaction = connect();
  Connection has_read = connect();
  Connection autocommit = connect();
  idle.must(kWrite);
  has_read.must("BEGIN");
  EXPECT_GT(weir_->node_of(has_read, kRead), 0);
  in_transaction.must("BEGIN; UPDATE plain SET v = v WHERE id = 1");
  write_through({&autocommit}, [&] { crash(); });
  EXPECT_EQ(loss_of(autocommit), kInDoubt);
  for (Connection* client : {&in_transaction, &has_read}) {
    EXPECT_FALSE(client->exec(kWrite).ok());
    EXPECT_FALSE(client->ok());
  }
  idle.must(kWrite);
}

TEST_P(ServerLossTest, a_pool_that_only_reads_needs_no_primary) {
  start_pool({{"query_wait_timeout", "5"}});
  cluster_.stop(0);
  expect_soon("no primary", [&] { return is_down(*weir_, 0); });
  Connection client = connect();
  Connection direct(cluster_.conninfo(1));
  for (
      const char* text :
      {"SELECT pg_advisory_unlock_all();\nCLOSE ALL;\nUNLISTEN *;\nRESET ALL;", "DISCARD ALL",
       "DEALLOCATE ALL",
       "SET SESSION AUTHORIZATION DEFAULT;RESET ALL;CLOSE ALL;UNLISTEN *;SELECT pg_advisory_unlock_all();DISCARD SEQUENCES;DISCARD TEMP",
       "SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL REPEATABLE READ",
       "SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL READ COMMITTED",
       "SET SESSION CHARACTERISTICS AS TRANSACTION READ ONLY"}) {
    for (const char* one :
         {"SET work_mem = '7MB'", text, kRead, "SHOW work_mem", "SHOW TRANSACTION ISOLATION LEVEL"})
      ASSERT_EQ(client.exec(one).text(), direct.exec(one).text()) << one << " with " << text;
  }
  cluster_.start(0);
  expect_soon("a primary", [&] { return insert(); });
  EXPECT_EQ(client.exec(kWrite).sqlstate, "25006") << "the session is still READ ONLY";
}

} // namespace
} // namespace weir::test
