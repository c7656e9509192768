// route = split | primary | standby, and standby_port.
#include <future>
#include <set>

#include "test/support/lost_work.h"
#include "test/support/node_fixture.h"
#include "test/support/paths.h"
#include "test/support/pending.h"
#include "test/support/raw_client.h"

namespace weir::test {
namespace {

const char* const kRead = "SELECT v FROM plain WHERE id = 1";
const char* const kWrite = "INSERT INTO written(v) VALUES ('counted')";
const char* const kApp = "[users]\napp";

class RoutesTest : public NodeFixture, public testing::WithParamInterface<const char*> {
protected:
  void start_routes(Settings settings = {}) {
    settings.insert(
        {{"pool_mode", GetParam()}, {"standby_port", standby_port_}, {"causal_reads", "global"}});
    start(settings);
  }
  Connection reader(const std::string& more = {}) const {
    return Connection(weir_->conninfo() + " port=" + standby_port_ + " " + more);
  }
  int node_of(Connection& client) const {
    const std::string port = client.value("SHOW port");
    for (int node = 0; node < kNodes; ++node) {
      if (port == std::to_string(cluster_.port(node))) return node;
    }
    return -1;
  }
  void reload_with(const std::string& name, const std::string& value) const {
    weir_->set(name, value);
    weir_->reload();
  }
  void pause_replay(int node) const {
    sql(node, "SELECT pg_wal_replay_pause()");
    expect_soon("a pause",
                [&] { return sql(node, "SELECT pg_get_wal_replay_pause_state()") == "paused"; });
  }

  const std::string standby_port_ = std::to_string(reserve_port());
};

INSTANTIATE_TEST_SUITE_P(Pooling, RoutesTest, testing::Values("transaction", "session"),
                         [](const auto& one) { return std::string(one.param); });

TEST_P(RoutesTest, a_reload_changes_the_route_of_one_connected_user) {
  start_routes({{"route", "primary"}});
  Connection client(weir_->conninfo());
  Connection other(weir_->conninfo("postgres"));
  client.must("SET work_mem = '7MB'");
  ASSERT_TRUE(client.prepare("kept", kRead).ok());
  reload_with(kApp, "route=split");
  EXPECT_TRUE(weir_->reaches_standby(client, kRead));
  for (const std::string lead :
       {"", "/*pgweir: standby*/", "/*pgweir: node=1*/", "BEGIN READ ONLY;"})
    EXPECT_EQ(weir_->node_of(other, lead + kRead), 0) << lead;
  other.must("COMMIT");
  EXPECT_EQ(
      std::ranges::count(console("SHOW ROUTES").rows, Row{"app", "postgres", "primary", "off"}), 1);
  expect_soon("the status", [&] {
    return http_.replies("/api/v1/status", R"("user":"postgres","route":"primary")");
  });

  reload_with(kApp, "route=standby");
  expect_soon("a standby", [&] { return node_of(client) > 0; });
  EXPECT_EQ(client.parameter("in_hot_standby"), "on");
  EXPECT_EQ(client.exec(kWrite).sqlstate, "25006");
  EXPECT_EQ(client.value("SHOW work_mem"), "7MB");
  EXPECT_TRUE(client.exec_prepared("kept", {}).ok());

  reload_with(kApp, "route=primary");
  expect_soon("the primary", [&] { return weir_->node_of(client, kRead) == 0; });
  EXPECT_EQ(client.parameter("in_hot_standby"), "off");
  client.must(kWrite);
}

TEST_P(RoutesTest, the_standby_port_can_answer_while_replay_stalls_and_without_a_primary) {
  start_routes({{"auto_promote", "off"}});
  Connection client = reader();
  Connection writer(weir_->conninfo());
  client.must("SET statement_timeout = 300");
  EXPECT_EQ(client.value(kCount), "0");
  for (const int node : {1, 2}) pause_replay(node);
  writer.must(kWrite);
  const Answer late = client.exec(kCount);
  EXPECT_EQ(late.sqlstate, "57014") << late.text();

  reload_with("standby_port_causal_reads", "session");
  expect_soon("the reload", [&] { return client.exec(kCount).ok(); });
  EXPECT_EQ(client.value(kCount), "0");
  EXPECT_EQ(Connection(weir_->conninfo()).value(kCount), "1") << "the other port keeps its mode";
  cluster_.kill_hard(0);
  expect_logged("there is no primary");
  EXPECT_EQ(client.value(kCount), "0");
  EXPECT_EQ(reader().value(kCount), "0");
}

TEST_P(RoutesTest, the_standby_port_answers_as_a_standby_does) {
  start_routes({{"primary_weight", "1"}, {"shared_listen", "on"}, {"load_balance_mode", "off"}});
  Connection client = reader("target_session_attrs=standby");
  Connection direct(cluster_.conninfo(1));
  ASSERT_TRUE(client.ok()) << client.error();
  const std::string long_read =
      "SELECT pg_is_in_recovery(), length('" + std::string(100'000, 'x') + "')";
  for (const char* text : {kRead,
                           kWrite,
                           long_read.c_str(),
                           "/*pgweir: primary*/ SELECT pg_is_in_recovery()",
                           "SHOW transaction_read_only",
                           "SELECT * FROM plain FOR UPDATE",
                           "TABLE missing",
                           "SELEC",
                           "LISTEN news",
                           "NOTIFY news",
                           "CREATE TEMP TABLE t ()",
                           "BEGIN ISOLATION LEVEL SERIALIZABLE",
                           "ROLLBACK",
                           "BEGIN ISOLATION LEVEL REPEATABLE READ",
                           kRead,
                           "DECLARE c CURSOR WITH HOLD FOR SELECT generate_series(1, 3)",
                           "COMMIT",
                           "FETCH c",
                           "FETCH c",
                           "CLOSE c",
                           "BEGIN",
                           "SAVEPOINT s",
                           kWrite,
                           kRead,
                           "ROLLBACK TO s",
                           "SELECT now() IS NULL, pg_is_in_recovery()",
                           "COMMIT",
                           "DO $$BEGIN PERFORM set_config('app.x', 'y', false); END$$",
                           "SHOW app.x",
                           "PREPARE p AS SELECT 1",
                           "SET work_mem = 999",
                           "EXECUTE p",
                           "SELECT pg_advisory_lock(1), pg_advisory_unlock(1)",
                           "DISCARD ALL",
                           "EXECUTE p"}) {
    SCOPED_TRACE(std::string(text).substr(0, 80));
    EXPECT_EQ(client.exec(text).text(), direct.exec(text).text());
    EXPECT_EQ(client.transaction(), direct.transaction());
  }
  EXPECT_EQ(std::ranges::count(weir_->nodes_of(""), 0), 0);

  EXPECT_FALSE(reader("target_session_attrs=read-write").ok());
  EXPECT_FALSE(Connection(weir_->conninfo() + " target_session_attrs=standby").ok());
  EXPECT_TRUE(
      Connection(weir_->socket_conninfo() + " target_session_attrs=standby port=" + standby_port_)
          .ok());
}

TEST_P(RoutesTest, pool_nodes_marks_a_standby_before_the_first_read_on_the_standby_port) {
  start_routes({{"primary_weight", "100"}, {"exact_show_columns", "on"}});
  const Answer nodes = reader().exec("SHOW POOL_NODES");
  const auto column = static_cast<std::size_t>(
      std::ranges::find(nodes.columns, "load_balance_node") - nodes.columns.begin());
  ASSERT_EQ(nodes.rows.size(), 3U) << nodes.text();
  EXPECT_EQ(nodes.rows[0].at(column), "false");
  EXPECT_NE(nodes.rows[1].at(column), nodes.rows[2].at(column));
}

TEST_P(RoutesTest, jdbc_finds_each_target_server_type) {
  start_routes();
  const Output output = run(
      {.argv = {"/usr/bin/java", "-XX:TieredStopAtLevel=1", "-cp", "/usr/share/java/postgresql.jar",
                source_dir() + "/test/integration/clients/TargetServerType.java",
                std::to_string(weir_->port()), standby_port_},
       .as_server_user = false});
  EXPECT_EQ(output.out, "primary ff\nsecondary tt\npreferSecondary tt\n");
}

TEST_P(RoutesTest, a_pipeline_and_a_portal_stay_on_their_standby) {
  start_routes();
  RawClient client(std::stoi(standby_port_));
  RawClient direct(cluster_.port(1));
  client.login("app", "app");
  direct.login("app", "app");
  const std::string bind =
      msg::parse("", "SELECT pg_is_in_recovery() FROM generate_series(1, 3)") + msg::bind("", "");
  const std::string request = bind + msg::execute("", 1) + msg::flush() + msg::execute("") +
                              msg::sync() + msg::query("BEGIN") + msg::query(kWrite) +
                              msg::query("ROLLBACK") + bind + msg::execute("") + msg::sync();
  client.send(request);
  direct.send(request);
  for (int i = 0; i < 5; ++i)
    EXPECT_EQ(outline(client.read_to_ready()), outline(direct.read_to_ready()));
}

TEST_P(RoutesTest, a_standby_client_waits_for_what_it_must_see) {
  start_routes({{"[users]\npostgres", "query_wait_timeout=1"}});
  Connection client = reader();
  std::set<int> used;
  expect_soon("both standbys", [&] {
    Connection another = reader();
    used.insert(node_of(another));
    return used == std::set{1, 2};
  });
  Connection impatient = reader("user=postgres");
  Connection has_snapshot = reader("user=postgres");
  Connection has_failed = reader("user=postgres");
  has_snapshot.must("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1");
  has_failed.exec("BEGIN; SELECT 1 / 0");
  client.must("BEGIN");
  EXPECT_EQ(client.value(kCount), "0");
  for (const int node : {1, 2}) pause_replay(node);
  ASSERT_TRUE(insert());
  auto counted = std::async(std::launch::async, [&] { return client.value(kCount); });
  const std::string lags = "query_wait_timeout: the standby has not caught up";
  EXPECT_TRUE(is_closed_at(impatient, kCount, lags)) << impatient.error();
  for (Connection* in_transaction : {&has_snapshot, &has_failed})
    EXPECT_TRUE(is_closed_at(*in_transaction, std::string("ROLLBACK; ") + kCount, lags));
  Connection lax = reader("user=postgres");
  lax.must("PGPOOL SET causal_reads = off");
  EXPECT_EQ(lax.value(kCount), "0");
  const std::string position = sql(0, "SELECT pg_current_wal_lsn()");
  EXPECT_TRUE(is_closed_at(lax, "SET pgweir.min_lsn = '" + position + "'; " + kCount, lags));
  for (const int node : {1, 2}) sql(node, "SELECT pg_wal_replay_resume()");
  EXPECT_EQ(counted.get(), "1");
  client.must("COMMIT");

  pause_replay(node_of(client));
  ASSERT_TRUE(insert());
  EXPECT_EQ(client.value(kCount), "2") << "on the other standby";
}

TEST_P(RoutesTest, a_standby_client_gets_the_new_defaults_of_its_role) {
  start_routes();
  Connection(weir_->conninfo()).must("ALTER ROLE app SET work_mem = '7MB'");
  for (int i = 0; i < 4; ++i) EXPECT_EQ(reader().value("SHOW work_mem"), "7MB");
}

TEST_P(RoutesTest, only_standby_fallback_leads_to_the_primary) {
  start_routes({{"backend_weight2", "0"}, {"query_wait_timeout", "2"}});
  Connection client = reader();
  EXPECT_EQ(node_of(client), 1);
  cluster_.stop(1);
  expect_soon("a refusal", [&] {
    return reader().error().find("no standby is available") != std::string::npos;
  });
  EXPECT_TRUE(is_closed_at(client, kRead, "no standby is available")) << client.error();
  const Connection flexible =
      reader("target_session_attrs=prefer-standby host=127.0.0.1,127.0.0.1 port=" + standby_port_ +
             "," + std::to_string(weir_->port()));
  EXPECT_TRUE(flexible.ok()) << flexible.error();
  reload_with("standby_fallback", "on");
  Connection fallen_back = reader();
  EXPECT_EQ(node_of(fallen_back), 0);
  cluster_.start(1);
  expect_soon("its return", [&] { return node_of(fallen_back) == 1; });
}

TEST_P(RoutesTest, the_fallback_cannot_write_and_leaves_the_primary_writable) {
  start_routes({{"standby_fallback", "on"}, {"num_init_children", "1"}});
  for (const int node : {1, 2}) ASSERT_TRUE(console(fmt::format("DETACH NODE {}", node)).ok());
  Connection client = reader();
  expect_soon("the primary", [&] { return node_of(client) == 0; });
  const std::string write = "DELETE FROM written WHERE false";
  for (const std::string change :
       {"SELECT", "SET default_transaction_read_only = off", "RESET ALL", "DISCARD ALL",
        "SET SESSION CHARACTERISTICS AS TRANSACTION READ WRITE",
        "SELECT set_config('default_transaction_read_only', 'off', false)",
        "DO $$BEGIN EXECUTE 'SET default_transaction_read' || '_only = off'; END$$"}) {
    client.must(change);
    EXPECT_EQ(client.exec(write).sqlstate, "25006") << change;
    client.must(change);
    client.must("BEGIN");
    EXPECT_EQ(client.exec(write).sqlstate, "25006") << change;
    client.must("ROLLBACK");
    Connection(weir_->conninfo()).must(write);
  }
  for (const std::string lead :
       {"BEGIN READ WRITE; ", "SET TRANSACTION READ WRITE; ", "SET transaction_read_only = off; ",
        "SET default_transaction_read_only = off; COMMIT; ", "RESET ALL; COMMIT; "}) {
    EXPECT_EQ(client.exec(lead + write).sqlstate, "0A000") << lead;
    client.must("ROLLBACK");
  }
  client.must("BEGIN");
  EXPECT_EQ(client.exec("SET TRANSACTION READ WRITE").sqlstate, "0A000");
  EXPECT_EQ(client.transaction(), 'E');
  client.must("ROLLBACK");
  EXPECT_EQ(reader("options=-cdefault_transaction_read_only=off").exec(write).sqlstate, "25006");
}

TEST_P(RoutesTest, an_outside_promotion_never_lets_a_standby_client_write) {
  start_routes({{"standby_fallback", "on"}, {"backend_weight2", "0"}});
  Connection client = reader();
  ASSERT_EQ(node_of(client), 1);
  cluster_.promote(1);
  for (int i = 0; i < 20; ++i) EXPECT_FALSE(client.exec(kWrite).ok());
  EXPECT_EQ(reader().exec(kWrite).sqlstate, "25006");
}

TEST_P(RoutesTest, a_promotion_never_lets_a_standby_client_write) {
  start_routes({{"app_name_redirect_preference_list", "'report:1'"}});
  for (const int node : {1, 2}) expect_reads_on(node);
  Connection busy = reader("application_name=report");
  Connection open = reader("application_name=report");
  Connection pinned = reader("application_name=report");
  open.must("BEGIN");
  pinned.must("SELECT pg_advisory_lock(1)");
  for (Connection* client : {&busy, &open, &pinned}) ASSERT_EQ(node_of(*client), 1);
  auto switchover = std::async(std::launch::async, [&] { return console("SWITCHOVER TO 1"); });
  std::set<std::string> outcomes;
  while (switchover.wait_for(std::chrono::milliseconds(1)) != std::future_status::ready)
    outcomes.insert(busy.exec(kWrite).sqlstate);
  const Answer answer = switchover.get();
  ASSERT_TRUE(answer.ok()) << answer.text();
  EXPECT_EQ(outcomes, std::set<std::string>{"25006"});
  EXPECT_EQ(node_of(busy), 2);
  EXPECT_EQ(loss_at(open, kRead), kNoEffect);
  pinned.exec(kRead);
  EXPECT_FALSE(pinned.ok());
  EXPECT_EQ(sql(1, kCount), "0");
}

TEST_P(RoutesTest, a_failover_never_lets_a_standby_client_write) {
  start_routes({{"auto_promote", "on"},
                {"synchronous_mode", "off"},
                {"app_name_redirect_preference_list", "'one:1,two:2'"}});
  expect_soon("armed", [&] { return console("SHOW POOL_FAILOVER").value() == "armed"; });
  Connection clients[] = {reader("application_name=one"), reader("application_name=two")};
  ASSERT_EQ(node_of(clients[0]), 1);
  ASSERT_EQ(node_of(clients[1]), 2);
  // A write is repeated on another standby only if its table has been looked up.
  for (Connection& client : clients) ASSERT_EQ(client.exec(kWrite).sqlstate, "25006");
  for (const int node : {1, 2}) expect_reads_on(node);
  cluster_.kill_hard(0);
  std::set<std::string> outcomes;
  expect_soon("a new primary", [&] {
    const bool promoted =
        shown(*weir_, 1, "role") == "primary" || shown(*weir_, 2, "role") == "primary";
    for (Connection& client : clients) outcomes.insert(client.exec(kWrite).sqlstate);
    return promoted;
  });
  EXPECT_EQ(outcomes, std::set<std::string>{"25006"});
  for (const int node : {1, 2}) EXPECT_EQ(sql(node, kCount), "0");
}

TEST_P(RoutesTest, a_pinned_client_does_not_keep_a_standby_that_another_tool_has_promoted) {
  start_routes({{"backend_weight2", "0"}});
  Connection pinned = reader();
  pinned.must("SELECT pg_advisory_lock(1)");
  stop_streaming(1);
  ASSERT_TRUE(insert()); // so node 0 stays the primary
  cluster_.promote(1);
  expect_logged("is no longer available as a standby");
  EXPECT_FALSE(pinned.exec(kWrite).ok());
  EXPECT_EQ(sql(1, kCount), "0");
}

TEST_P(RoutesTest, a_snapshot_after_a_set_has_every_commit_without_a_check_user) {
  start_routes({{"sr_check_user", "''"}, {"health_check_user", "''"}, {"backend_weight2", "0"}});
  ASSERT_TRUE(insert());
  Connection client = reader();
  Connection locker = reader();
  client.must("BEGIN ISOLATION LEVEL REPEATABLE READ");
  client.must("SET LOCAL work_mem = '7MB'");
  EXPECT_EQ(node_of(client), 1);
  locker.must("BEGIN ISOLATION LEVEL REPEATABLE READ; LOCK written IN ACCESS SHARE MODE");
  pause_replay(1);
  ASSERT_TRUE(insert());
  const Pending counted(client, kCount);
  EXPECT_EQ(locker.exec(kCount).sqlstate, "0A000");
  EXPECT_TRUE(counted.running());
  sql(1, "SELECT pg_wal_replay_resume()");
  EXPECT_EQ(counted.answer().value(), "2");
  EXPECT_EQ(client.value("SHOW work_mem"), "7MB");
  ASSERT_TRUE(insert());
  EXPECT_EQ(client.value(kCount), "2");
  client.must("COMMIT AND CHAIN");
  EXPECT_EQ(client.value(kCount), "3");
  client.must("COMMIT");
  locker.must("ROLLBACK");
}

} // namespace
} // namespace weir::test
