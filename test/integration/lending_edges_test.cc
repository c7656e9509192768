// What keeps no lent connection, what must not run although it was sent, and who is meant by a
// cancel request: cases that outsiders found. One child, one connection to the primary, and BEGIN
// is the server's.
#include <gtest/gtest.h>

#include <algorithm>
#include <thread>
#include <vector>

#include "test/support/pgweir.h"
#include "test/support/pipelined.h"
#include "test/support/raw_client.h"

namespace weir::test {
namespace {

using namespace msg;

class LendingEdgesTest : public testing::Test {
protected:
  static Settings settings() {
    return {{"pool_mode", "'transaction'"},
            {"num_init_children", "1"},
            {"max_pool", "1"},
            {"load_balance_mode", "off"},
            {"query_wait_timeout", "2"}};
  }
  // Somebody else is served, so nobody keeps the connection.
  void expect_free(const std::string& behind) {
    Connection other(weir_.conninfo());
    EXPECT_TRUE(expect_soon("the connection is free behind " + behind,
                            [&] { return other.exec("SELECT 1").ok(); }));
  }

  const Cluster& cluster_ = Cluster::shared();
  Pgweir weir_{cluster_, settings()};
};

TEST_F(LendingEdgesTest, taking_startup_values_back_keeps_no_connection) {
  for (const std::string reset :
       {"RESET ALL", "RESET application_name", "SET application_name TO DEFAULT", "DISCARD ALL"}) {
    Connection idle(weir_.conninfo() + " application_name=mine");
    idle.must("SET application_name = 'other'");
    idle.must(reset);
    expect_free(reset);
    EXPECT_EQ(idle.value("SHOW application_name"), "mine");
  }
}

TEST_F(LendingEdgesTest, a_mistake_in_a_block_keeps_no_connection) {
  Connection idle(weir_.conninfo());
  for (const std::string typo : {"SELECT * FROM nobody_has_this", "SELECT nobody_has_this()",
                                 "INSERT INTO nobody_has_this VALUES (1)"}) {
    idle.must("BEGIN");
    EXPECT_FALSE(idle.exec(typo).ok());
    idle.must("ROLLBACK");
    expect_free(typo);
    idle.must("BEGIN");
    EXPECT_FALSE(idle.exec_params(typo, {}).ok());
    idle.must("ROLLBACK");
    expect_free(typo);
  }
}

// The client has sent all of it at once: what stands behind a BEGIN that was refused must not be
// committed by itself.
TEST_F(LendingEdgesTest, behind_a_refused_begin_nothing_runs) {
  Connection direct(cluster_.conninfo(0));
  direct.must("DROP TABLE IF EXISTS behind_begin; CREATE TABLE behind_begin (x int)");
  Connection owner(weir_.conninfo());
  owner.must("BEGIN");
  owner.must("SELECT 1");
  RawClient client(weir_.port());
  client.login();
  client.send(query("BEGIN") + query("INSERT INTO behind_begin VALUES (1)") + query("COMMIT"));
  const std::vector<Message> refused = client.read_to_ready();
  ASSERT_FALSE(refused.empty());
  EXPECT_EQ(outline(refused), "E:53300 Z:E");
  owner.must("COMMIT");
  EXPECT_EQ(outline(client.read_to_ready()), "E:25P02 Z:E");
  EXPECT_EQ(outline(client.read_to_ready()), "C:ROLLBACK Z:I");
  EXPECT_EQ(outline(client.ask(query("SELECT 1"))), "T D:1 C:SELECT 1 Z:I");
  EXPECT_EQ(direct.value("SELECT count(*) FROM behind_begin"), "0");
}

// What pgweir prepares in front of a batch has failed, and with it the BEGIN that the server has
// never seen.
TEST_F(LendingEdgesTest, a_begin_behind_a_failed_preparation_is_no_autocommit) {
  Connection direct(cluster_.conninfo(0));
  direct.must("DROP TABLE IF EXISTS behind_begin; CREATE TABLE behind_begin (x int)");
  RawClient client(weir_.port());
  client.login();
  client.ask(parse("b", "SELECT 1") + sync());
  client.send(parse("", "BEGIN") + bind("", "") + execute("") +
              parse("b", "SELECT * FROM nobody_has_this") + bind("", "b") + execute("") + sync() +
              parse("", "INSERT INTO behind_begin VALUES (1)") + bind("", "") + execute("") +
              sync() + query("COMMIT"));
  for (int i = 0; i < 2; ++i) {
    const std::vector<Message> answer = client.read_to_ready();
    ASSERT_FALSE(answer.empty());
    EXPECT_EQ(answer.back().body, "E") << outline(answer);
  }
  EXPECT_EQ(outline(client.read_to_ready()), "C:ROLLBACK Z:I");
  EXPECT_EQ(direct.value("SELECT count(*) FROM behind_begin"), "0");
}

TEST_F(LendingEdgesTest, a_failed_parse_ends_the_unnamed_statement) {
  RawClient client(weir_.port());
  client.login();
  const std::string use = bind("", "", {"7"}) + execute("") + sync();
  EXPECT_EQ(outline(client.ask(parse("", "SELECT $1::int") + use)), "1 2 D:7 C:SELECT 1 Z:I");
  EXPECT_EQ(outline(client.ask(parse("", "SELEC") + sync())), "E:42601 Z:I");
  EXPECT_EQ(outline(client.ask(use)), "E:26000 Z:I");
}

TEST_F(LendingEdgesTest, errors_tell_the_name_of_a_statement_that_was_skipped) {
  RawClient client(weir_.port());
  client.login();
  client.send(execute("no_portal") + parse("p1", "SELECT 1") + sync() + describe('S', "p1") +
              sync());
  EXPECT_EQ(outline(client.read_to_ready()), "E:34000 Z:I");
  const std::vector<Message> answer = client.read_to_ready();
  ASSERT_EQ(outline(answer), "E:26000 Z:I");
  EXPECT_NE(answer.front().field('M').find("\"p1\""), std::string::npos)
      << answer.front().field('M');
}

// Each request but the first comes while the connection of the one before it is still open. One
// that overtakes its query does nothing, as with PostgreSQL, so a few may miss; every other one did
// when they were lost.
TEST_F(LendingEdgesTest, several_cancel_requests_in_a_row_hit) {
  constexpr int kRounds = 16;
  Connection client(weir_.conninfo());
  int hits = 0;
  for (int i = 0; i < kRounds; ++i) {
    ASSERT_EQ(PQsendQuery(client.raw(), "SELECT pg_sleep(1)"), 1);
    PQflush(client.raw());
    // the query is to arrive first: there is nothing to wait for
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
    PGcancel* request = PQgetCancel(client.raw());
    char error[256];
    ASSERT_EQ(PQcancel(request, error, sizeof error), 1) << error;
    PQfreeCancel(request);
    Answer last;
    while (PGresult* raw = PQgetResult(client.raw())) last = to_answer(ResultPtr(raw).get());
    hits += last.sqlstate == "57014" ? 1 : 0;
  }
  EXPECT_GT(hits, kRounds * 5 / 8);
}

// It is documented to be a SET.
TEST_F(LendingEdgesTest, an_update_of_pg_settings_stays_with_its_client) {
  Connection first(weir_.conninfo());
  for (int i = 0; i < 5; ++i) { // also once the catalogue has told of the names
    auto owner = std::make_unique<Connection>(weir_.conninfo());
    owner->must("UPDATE pg_settings SET setting = '3333' WHERE name = 'work_mem'");
    EXPECT_EQ(owner->value("SHOW work_mem"), "3333kB");
    owner.reset();
    EXPECT_EQ(first.value("SHOW work_mem"), "4MB");
  }
}

// Modes of a transaction can be given until its first query, and pgweir's own are none of the
// client's.
TEST_F(LendingEdgesTest, modes_may_follow_a_reset) {
  for (const std::string reset : {"RESET timezone", "SET timezone TO DEFAULT", "RESET ALL"}) {
    RawClient client(weir_.port());
    client.login("app", "app", {{"TimeZone", "Asia/Tokyo"}});
    client.ask(query("SET timezone = 'UTC'"));
    client.ask(query("BEGIN"));
    client.ask(query(reset));
    EXPECT_EQ(outline(client.ask(query("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ"))),
              "C:SET Z:T")
        << reset;
    const std::vector<Message> answer = client.ask(query("SHOW timezone"));
    ASSERT_GE(answer.size(), 2U);
    EXPECT_EQ(answer.at(1).values().front(), "Asia/Tokyo");
    client.ask(query("COMMIT"));
  }
}

// A value that names the style alone leaves the order: the session's own, and nobody else's.
TEST_F(LendingEdgesTest, half_a_date_style_is_not_completed_by_another_clients) {
  const std::string date = "SELECT '01/02/2020'::date";
  Connection by_startup(weir_.conninfo() + " options='-c DateStyle=ISO'");
  Connection by_set(weir_.conninfo());
  by_set.must("SET datestyle = 'ISO'");
  Connection twice(weir_.conninfo());
  twice.must("SET datestyle = 'SQL, DMY'");
  twice.must("SET datestyle = 'ISO'");
  Connection other(weir_.conninfo());
  for (const std::string style : {"German", "SQL, DMY", "Postgres, YMD", "ISO"}) {
    other.must("SET datestyle = '" + style + "'");
    EXPECT_EQ(by_startup.value(date), "2020-01-02") << style;
    other.must("SELECT 1");
    EXPECT_EQ(by_set.value(date), "2020-01-02") << style;
    other.must("SELECT 1");
    EXPECT_EQ(twice.value(date), "2020-02-01") << style;
  }
}

// Its role is gone: the session cannot be made what it was anywhere, and that is its own trouble.
TEST_F(LendingEdgesTest, a_setting_that_cannot_be_set_again_blocks_nobody) {
  Connection direct(cluster_.conninfo(0, "postgres", "app"));
  direct.must("DROP ROLE IF EXISTS passing; CREATE ROLE passing; GRANT passing TO app");
  Connection owner(weir_.conninfo());
  owner.must("SET ROLE passing");
  Connection other(weir_.conninfo());
  other.must("SELECT 1");
  direct.must("DROP ROLE passing");
  EXPECT_EQ(owner.exec("SELECT 1").sqlstate, "22023");
  expect_free("a role that is gone");
}

// The block begins on a standby, and moves at its write.
TEST(MovedBlockTest, the_client_knows_the_settings_that_are_in_effect) {
  const Cluster& cluster = Cluster::shared();
  Connection(cluster.conninfo(0)).must("CREATE TABLE IF NOT EXISTS moved_settings (x int)");
  for (const char* mode : {"'session'", "'transaction'"}) {
    Pgweir weir(cluster, {{"pool_mode", mode}, {"num_init_children", "1"}});
    Connection client(weir.conninfo() + " client_encoding=LATIN1");
    client.must("SELECT 1");
    client.must("BEGIN");
    client.must("SET client_encoding = 'UTF8'");
    client.must("SELECT 1");
    client.must("INSERT INTO moved_settings VALUES (1)");
    EXPECT_EQ(client.parameter("client_encoding"), "UTF8") << mode;
    EXPECT_EQ(client.value("SHOW client_encoding"), "UTF8");
    client.must("ROLLBACK");
    EXPECT_EQ(client.parameter("client_encoding"), "LATIN1") << mode;
    EXPECT_EQ(client.value("SHOW client_encoding"), "LATIN1");
  }
}

// Nobody waits in the place of a client that has gone, and what it has asked for is not done later.
TEST_F(LendingEdgesTest, who_leaves_while_waiting_leaves_the_line) {
  Pgweir weir(cluster_, {{"pool_mode", "'transaction'"},
                         {"num_init_children", "1"},
                         {"max_pool", "1"},
                         {"load_balance_mode", "off"},
                         {"query_wait_timeout", "60"},
                         {"admin_users", "'postgres'"}});
  Connection owner(weir.conninfo());
  owner.must("BEGIN");
  owner.must("SELECT v FROM plain WHERE id = 1");
  Connection console(weir.conninfo("postgres", "pgweir"));
  const auto waiting = [&] {
    const Answer pools = console.exec("SHOW POOLS");
    const auto at =
        std::find(pools.columns.begin(), pools.columns.end(), "cl_waiting") - pools.columns.begin();
    int sum = 0;
    for (const Row& row : pools.rows)
      sum += std::stoi(row.at(static_cast<std::size_t>(at)).value_or("0"));
    return sum;
  };
  {
    std::vector<RawClient> clients;
    for (int i = 0; i < 5; ++i) {
      clients.emplace_back(weir.port());
      clients.back().login();
      clients.back().send(query("INSERT INTO written(v) VALUES ('a ghost')") +
                          (i % 2 == 0 ? terminate() : ""));
    }
    expect_soon("they wait", [&] { return waiting() == 5; });
  }
  expect_soon("nobody waits", [&] { return waiting() == 0; });
  owner.must("COMMIT");
  EXPECT_EQ(owner.value("SELECT count(*) FROM written WHERE v = 'a ghost'"), "0");
}

// As asyncpg's fetchval() does.
TEST_F(LendingEdgesTest, set_config_counts_with_its_row) {
  RawClient client(weir_.port());
  client.login();
  const std::string first_row = parse("", "SELECT set_config('work_mem', '3MB', false)") +
                                msg::bind("p", "") + execute("p", 1);
  EXPECT_EQ(outline(client.ask(first_row + sync())), "1 2 D:3MB s Z:I");
  EXPECT_EQ(Connection(weir_.conninfo()).value("SHOW work_mem"), "4MB");
  EXPECT_EQ(outline(client.ask(query("SHOW work_mem"))), "T D:3MB C:SHOW Z:I");
  client.ask(first_row + parse("", "SET work_mem = '5MB'") + msg::bind("", "") + execute("") +
             execute("p", 1) + sync());
  expect_free("the rest of the portal");
  EXPECT_EQ(outline(client.ask(query("SHOW work_mem"))), "T D:5MB C:SHOW Z:I");
}

TEST_F(LendingEdgesTest, what_is_parsed_behind_a_set_is_not_for_others) {
  const std::string prepare = "p=SELECT extract(epoch FROM timestamptz '1970-01-01')::int";
  Connection first(weir_.conninfo() + " options=-cTimeZone=UTC");
  Connection second(weir_.conninfo() + " options=-cTimeZone=UTC");
  EXPECT_TRUE(run_pipelined(first, {"SET TimeZone TO 'Asia/Tokyo'", prepare, "p!"}, Syncs::One)
                  .ends_with(";-32400;"));
  EXPECT_TRUE(run_pipelined(second, {prepare, "p!"}, Syncs::One).ends_with(";0;"));
}

TEST_F(LendingEdgesTest, is_prepared_again_behind_what_it_needs) {
  Connection client(weir_.conninfo());
  const std::string make = "CREATE TEMP TABLE passing ON COMMIT DROP AS SELECT 7";
  EXPECT_TRUE(run_pipelined(client, {make, "p=TABLE passing", "p!"}, Syncs::One).ends_with(";7;"));
  Connection(weir_.conninfo()).must("DISCARD ALL");
  EXPECT_TRUE(run_pipelined(client, {make, "p!"}, Syncs::One).ends_with(";7;"));
}

TEST_F(LendingEdgesTest, large_objects_keep_no_connection) {
  Connection client(weir_.conninfo());
  EXPECT_EQ(lo_unlink(client.raw(), lo_create(client.raw(), 0)), 1);
  expect_free("calls of their functions");
}

TEST_F(LendingEdgesTest, the_rest_of_a_batch_is_not_told_what_others_have_drawn) {
  RawClient client(weir_.port());
  client.login();
  Connection other(weir_.conninfo());
  other.must("BEGIN; INSERT INTO written(v) VALUES ('drawn'); ROLLBACK");
  client.send(parse("", "SELECT 1") + msg::bind("", "") + execute("") + flush());
  client.read_to('C');
  EXPECT_EQ(
      outline(client.ask(parse("", "SELECT lastval()") + msg::bind("", "") + execute("") + sync())),
      "1 2 E:55000 Z:I");
}

TEST_F(LendingEdgesTest, silence_before_the_sync_is_an_idle_transaction) {
  const Pgweir weir(cluster_, {{"pool_mode", "transaction"}, {"idle_transaction_timeout", "1"}});
  RawClient client(weir.port());
  client.login();
  EXPECT_EQ(client.ask(parse("", "SELECT 1") + msg::bind("", "") + execute("") + flush())
                .back()
                .field('C'),
            "25P03");
}

TEST_F(LendingEdgesTest, nobody_undoes_connect_query_for_others) {
  Pgweir weir(cluster_, settings(), Pgweir::Unstarted{});
  weir.add_file("pgweir.conf", read_file(weir.config_file()) +
                                   "[databases]\napp = connect_query='SET work_mem = 777'\n");
  weir.start();
  Connection other(weir.conninfo());
  for (const char* sql : {"SET work_mem = 888", "RESET work_mem", "RESET ALL", "DISCARD ALL"}) {
    Connection(weir.conninfo()).must(sql);
    EXPECT_EQ(other.value("SHOW work_mem"), "777kB") << sql;
  }
}

} // namespace
} // namespace weir::test
