// Prepared statements on lent connections: shared, lost by the server, kept for unnamed ones; and
// connections that are given back as soon as it is known what was done on them.
#include <gtest/gtest.h>

#include <chrono>

#include "test/support/pgweir.h"
#include "test/support/raw_client.h"
#include "test/support/server_parses.h"

namespace weir::test {
namespace {

using namespace msg;

// One child and one connection to one server: all share it.
class StatementsTest : public testing::Test {
protected:
  static Settings settings(const Settings& more = {}) {
    Settings all{{"pool_mode", "'transaction'"},
                 {"num_init_children", "1"},
                 {"max_pool", "1"},
                 {"load_balance_mode", "off"},
                 {"query_wait_timeout", "20"},
                 {"admin_users", "'postgres'"}};
    for (const auto& [name, value] : more) all[name] = value;
    return all;
  }
  // As outline, without the rows' values.
  static std::string shape(const std::vector<Message>& answer) {
    std::string out;
    for (const Message& message : answer)
      (out += out.empty() ? "" : " ") += message.tag == 'D' ? "D" : outline({message});
    return out;
  }
  static RawClient login(const Pgweir& weir, const Parameters& more = {}) {
    RawClient client(weir.port());
    client.login("app", "app", more);
    return client;
  }
  static std::string run(const std::string& name) {
    return msg::bind("", name) + execute("") + sync();
  }
  static std::string value(RawClient& client, const std::string& messages) {
    const auto answer = client.ask(messages);
    for (const Message& message : answer) {
      if (message.tag == 'D') return message.values().at(0).value_or("null");
    }
    return outline(answer);
  }
  static std::string error_text(const std::vector<Message>& answer) {
    for (const Message& message : answer) {
      if (message.tag == 'E') return message.field('M');
    }
    return outline(answer);
  }
  // Beside pgweir and behind its back, on the one connection that everybody has: a function that
  // takes statements away.
  static void take_away(RawClient& client) {
    EXPECT_EQ(outline(client.ask(query("DO $$BEGIN EXECUTE 'DEALLOCATE ALL'; END$$"))), "C:DO Z:I");
  }

  const Cluster& cluster_ = Cluster::shared();
};

// The second half of each exchange reaches a connection that lacks the statement, and no Sync may
// be added in between.
TEST_F(StatementsTest, sql_finds_a_statement_in_the_middle_of_an_exchange) {
  const auto sql = [](const std::string& text) {
    return parse("", text) + msg::bind("", "") + execute("");
  };
  const std::string parsed = parse("a", "SELECT 1") + msg::bind("", "a") + execute("");
  const std::string begun = sql("SELECT 2") + flush();
  const std::string padding = sql("SELECT 2 --" + std::string(40000, 'x'));
  const std::vector<std::string> uses{
      sql("DEALLOCATE a") + sync(),
      sql("DEALLOCATE a") + sql("DEALLOCATE a") + sync(),
      sql("DEALLOCATE a") + parse("a", "SELECT 3") + sync(),
      sql("DEALLOCATE ALL") + sql("PREPARE a AS SELECT 3") + sync(),
      sql("PREPARE a AS SELECT 3") + sync(),
      sql("EXECUTE a") + sync(),
      sql("SELECT 1 / 0") + sql("DEALLOCATE a") + sync(),
      run("a"),
      query("DEALLOCATE a"),
      query("EXECUTE a"),
  };
  for (const char* mode : {"session", "transaction"}) {
    const Pgweir weir(cluster_, settings({{"pool_mode", mode}, {"load_balance_mode", "on"}}));
    const auto compare = [&](const std::vector<std::string>& requests) {
      RawClient direct(cluster_.port(0));
      direct.login();
      RawClient client = login(weir);
      for (const std::string& request : requests)
        EXPECT_EQ(outline(client.ask(request)), outline(direct.ask(request)))
            << mode << ": " << testing::PrintToString(requests.at(1).substr(0, 200));
    };
    for (const std::string& use : uses) {
      compare({parsed + sync(), begun + use, run("a")});
      compare({sync(), parsed + flush() + use, run("a")});
      compare({query("PREPARE a AS SELECT 1"), begun + use, query("EXECUTE a")});
    }
    compare({sync(), parsed + padding + padding + uses.front(), run("a")});
  }
}

// The session that did it keeps the connection; its own statements come back without a word.
TEST_F(StatementsTest, what_the_server_has_lost_is_prepared_again) {
  Pgweir weir(cluster_, settings());
  RawClient client = login(weir);
  ASSERT_EQ(
      outline(client.ask(parse("mine", "SELECT 'mine'") + parse("also", "SELECT 'also'") + sync())),
      "1 1 Z:I");
  take_away(client);
  EXPECT_EQ(shape(client.ask(run("mine"))), "2 D C:SELECT 1 Z:I");
  EXPECT_EQ(shape(client.ask(run("also"))), "2 D C:SELECT 1 Z:I");
  take_away(client);
  EXPECT_EQ(outline(client.ask(describe('S', "mine") + sync())), "t T Z:I");
  take_away(client);
  // A Parse of what the server is believed to have.
  EXPECT_EQ(shape(client.ask(parse("third", "SELECT 'mine'") + msg::bind("", "third") +
                             describe('P', "") + execute("") + sync())),
            "1 2 T D C:SELECT 1 Z:I");
  EXPECT_EQ(shape(client.ask(run("third"))), "2 D C:SELECT 1 Z:I");
}

// In a transaction nobody can undo what was done: the error is the client's, with the client's
// name, and then all is well.
TEST_F(StatementsTest, in_a_transaction_it_is_an_error_once) {
  Pgweir weir(cluster_, settings());
  RawClient client = login(weir);
  ASSERT_EQ(outline(client.ask(parse("mine", "SELECT 'mine'") + sync())), "1 Z:I");
  client.ask(query("BEGIN"));
  client.ask(query("DO $$BEGIN EXECUTE 'DEALLOCATE ALL'; END$$"));
  const auto answer = client.ask(run("mine"));
  EXPECT_EQ(outline(answer), "E:26000 Z:E");
  EXPECT_EQ(error_text(answer), "prepared statement \"mine\" does not exist");
  client.ask(query("ROLLBACK"));
  EXPECT_EQ(value(client, run("mine")), "mine");
}

// Whoever sends ahead gets the error too, and once.
TEST_F(StatementsTest, in_a_pipeline_it_is_an_error_once) {
  Pgweir weir(cluster_, settings());
  RawClient client = login(weir);
  ASSERT_EQ(outline(client.ask(parse("mine", "SELECT 'mine'") + sync())), "1 Z:I");
  take_away(client);
  client.send(run("mine") + run("mine") + run("mine"));
  EXPECT_EQ(outline(client.read_to_ready()), "E:26000 Z:I");
  client.read_to_ready();
  client.read_to_ready();
  EXPECT_EQ(value(client, run("mine")), "mine");
}

TEST_F(StatementsTest, an_unsupported_feature_causes_no_retry) {
  Pgweir weir(cluster_, settings());
  Connection server(cluster_.conninfo(0));
  server.must("DROP SEQUENCE IF EXISTS unsupported_runs; CREATE SEQUENCE unsupported_runs");
  Connection client(weir.conninfo());
  ASSERT_TRUE(client.prepare("at_bind", "SELECT 'NaN'::numeric::int").ok());
  ASSERT_TRUE(
      client.prepare("at_execute", "SELECT (nextval('unsupported_runs') * 'NaN'::numeric)::int")
          .ok());
  for (int round = 0; round < 3; ++round) {
    EXPECT_EQ(client.exec_prepared("at_bind", {}).sqlstate, "0A000");
    EXPECT_EQ(client.exec_prepared("at_execute", {}).sqlstate, "0A000");
  }
  EXPECT_EQ(server.value("SELECT last_value FROM unsupported_runs"), "3");
  // The test's end checks that pgweir has counted no retry.
}

TEST_F(StatementsTest, a_result_of_other_types_is_no_error) {
  Pgweir weir(cluster_, settings());
  RawClient client = login(weir);
  RawClient other = login(weir);
  client.ask(query(
      "DROP TABLE IF EXISTS changes_its_type; CREATE TABLE changes_its_type (x int); INSERT INTO changes_its_type VALUES (1)"));
  ASSERT_EQ(outline(client.ask(parse("s", "SELECT * FROM changes_its_type") + describe('S', "s") +
                               sync())),
            "1 t T Z:I");
  EXPECT_EQ(shape(client.ask(run("s"))), "2 D C:SELECT 1 Z:I");
  ASSERT_EQ(outline(other.ask(parse("t", "SELECT * FROM changes_its_type") + sync())), "1 Z:I");
  other.ask(query("ALTER TABLE changes_its_type ADD y text DEFAULT 'new'"));
  // Who does not ask for the new types would take the new rows for the old ones: the error is a
  // driver's sign to prepare it anew.
  EXPECT_EQ(outline(client.ask(run("s"))), "E:0A000 Z:I");
  EXPECT_EQ(other.ask(run("t")).at(1).values().size(), 2U) << "it was never told others";
  EXPECT_EQ(client.ask(run("s")).at(0).field('R'), "RevalidateCachedQuery")
      << "also where it has been prepared anew";
  other.ask(query("DEALLOCATE ALL"));
  other.ask(parse("t", "SELECT * FROM changes_its_type") + sync());
  EXPECT_EQ(outline(client.ask(parse("", "BEGIN") + msg::bind("", "") + execute("") + run("s"))),
            "1 2 C:BEGIN E:0A000 Z:E");
  client.ask(query("ROLLBACK"));
  const auto described = [](const std::string& name) {
    return msg::bind("", name) + describe('P', "") + execute("") + sync();
  };
  EXPECT_EQ(client.ask(described("s")).at(2).values().size(), 2U);
  EXPECT_EQ(other.ask(described("t")).at(2).values().size(), 2U);
  client.ask(query("ALTER TABLE changes_its_type ALTER x TYPE text"));
  EXPECT_EQ(outline(other.ask(describe('S', "t") + sync())), "t T Z:I");
  EXPECT_EQ(value(client, described("s")), "1");
  // In a transaction it is one.
  other.ask(query("ALTER TABLE changes_its_type DROP y"));
  client.ask(query("BEGIN"));
  EXPECT_EQ(outline(client.ask(run("s"))), "E:0A000 Z:E");
  client.ask(query("ROLLBACK"));
  EXPECT_EQ(client.ask(described("s")).at(2).values().size(), 1U);
  client.ask(query("DROP TABLE changes_its_type"));
  EXPECT_EQ(outline(client.ask(run("s"))), "E:42P01 Z:I");
}

// What has run is never run again.
// Inside a transaction a missing statement is not prepared again, so the error would show.
TEST_F(StatementsTest, an_eviction_behind_a_pending_parse_is_recorded) {
  Pgweir weir(cluster_, settings({{"max_prepared_statements", "1"}}));
  RawClient client = login(weir);
  EXPECT_EQ(outline(client.ask(parse("first", "SELECT 7") + sync())), "1 Z:I");
  client.send(parse("same", "SELECT 7") + sync() + parse("other", "SELECT 8") + sync());
  EXPECT_EQ(outline(client.read_to_ready()), "1 Z:I");
  EXPECT_EQ(outline(client.read_to_ready()), "1 Z:I");
  client.ask(query("BEGIN; SELECT 1"));
  EXPECT_EQ(value(client, run("same")), "7");
}

TEST_F(StatementsTest, a_skipped_eviction_does_not_block_a_parse_under_old_settings) {
  Pgweir weir(cluster_, settings({{"max_prepared_statements", "1"}}));
  RawClient client = login(weir);
  EXPECT_EQ(outline(client.ask(parse("first", "SELECT 7") + sync())), "1 Z:I");
  EXPECT_EQ(outline(client.ask(parse("", "SAVEPOINT outside") + msg::bind("", "") + execute("") +
                               parse("other", "SELECT 8") + sync())),
            "1 2 E:25P01 Z:I");
  client.ask(query("SET TimeZone = 'Asia/Tokyo'"));
  EXPECT_EQ(value(client, run("first")), "7");
}

TEST_F(StatementsTest, nothing_runs_twice) {
  Pgweir weir(cluster_, settings());
  RawClient client = login(weir);
  client.ask(query("DROP TABLE IF EXISTS runs_once; CREATE TABLE runs_once (x int)"));
  ASSERT_EQ(outline(client.ask(parse("w", "INSERT INTO runs_once VALUES (1)") +
                               parse("s", "SELECT 's'") + sync())),
            "1 1 Z:I");
  const std::string lose = "DO $$BEGIN EXECUTE 'DEALLOCATE ALL'; END$$";
  const auto answer =
      client.ask(msg::bind("", "w") + execute("") + parse("", lose) + msg::bind("", "") +
                 execute("") + msg::bind("", "s") + execute("") + sync());
  EXPECT_EQ(outline(answer), "2 C:INSERT 0 1 1 2 C:DO E:26000 Z:I");
  EXPECT_EQ(value(client, query("SELECT count(*) FROM runs_once")), "0")
      << "one implicit transaction";
  EXPECT_EQ(outline(client.ask(run("w"))), "2 C:INSERT 0 1 Z:I");
  EXPECT_EQ(value(client, query("SELECT count(*) FROM runs_once")), "1");
  client.ask(query("DROP TABLE runs_once"));
}

TEST_F(StatementsTest, names_of_pgweirs_own_are_not_shown) {
  Pgweir weir(cluster_, settings());
  RawClient client = login(weir);
  ASSERT_EQ(outline(client.ask(parse("two", "SELECT $1::int + $2::int") + sync())), "1 Z:I");
  EXPECT_EQ(error_text(client.ask(msg::bind("", "two", {"1"}) + execute("") + sync())),
            "bind message supplies 1 parameters, but prepared statement \"two\" requires 2");
  EXPECT_EQ(error_text(client.ask(run("pgweir_1"))),
            "prepared statement \"pgweir_1\" does not exist");
  EXPECT_EQ(error_text(client.ask(run("none"))), "prepared statement \"none\" does not exist");
  EXPECT_EQ(error_text(client.ask(parse("two", "SELECT 1") + sync())),
            "prepared statement \"two\" already exists");
}

// A text means what the settings say of whoever has it parsed, and a word of the moment that
// moment.
TEST_F(StatementsTest, equal_texts_of_other_meaning) {
  Pgweir weir(cluster_, settings());
  RawClient english = login(weir);
  RawClient german = login(weir, {{"datestyle", "German, DMY"}});
  const std::string sql = "SELECT extract(month FROM '01/02/2003'::date)::text";
  ASSERT_EQ(outline(english.ask(parse("d", sql) + sync())), "1 Z:I");
  ASSERT_EQ(outline(german.ask(parse("d", sql) + sync())), "1 Z:I");
  EXPECT_EQ(value(english, run("d")), "1");
  EXPECT_EQ(value(german, run("d")), "2");
  english.ask(query("SET datestyle = 'ISO, DMY'"));
  ASSERT_EQ(outline(english.ask(parse("e", sql) + sync())), "1 Z:I");
  EXPECT_EQ(value(english, run("e")), "2");
  EXPECT_EQ(value(english, run("d")), "1") << "as it was parsed";
  const std::string now = "SELECT 'now'::timestamptz::text";
  ASSERT_EQ(outline(english.ask(parse("n1", now) + sync())), "1 Z:I");
  ASSERT_EQ(outline(german.ask(parse("n2", now) + sync())), "1 Z:I");
  EXPECT_NE(value(english, run("n1")), value(german, run("n2")));
}

// -------------------------------------------------------------------------------------------------------
// unnamed statements

TEST_F(StatementsTest, unnamed_ones_mean_what_they_mean) {
  Pgweir weir(cluster_, settings());
  RawClient client = login(weir);
  const auto ask = [&](const std::string& sql) {
    return value(client, parse("", sql) + msg::bind("", "") + execute("") + sync());
  };
  client.ask(query(
      "DROP TABLE IF EXISTS kept_plan; CREATE TABLE kept_plan AS SELECT 'permanent'::text AS x"));
  const std::string read = "SELECT x FROM kept_plan";
  for (int i = 0; i < 3; ++i) EXPECT_EQ(ask(read), "permanent");
  client.ask(query(
      "CREATE SCHEMA IF NOT EXISTS kept_schema; DROP TABLE IF EXISTS kept_schema.kept_plan; CREATE TABLE kept_schema.kept_plan AS SELECT 'schema'::text AS x, 1 AS y"));
  client.ask(query("SET search_path = kept_schema, public"));
  for (int i = 0; i < 3; ++i) EXPECT_EQ(ask(read), "schema");
  client.ask(query("RESET search_path"));
  EXPECT_EQ(ask(read), "permanent");
  client.ask(query("CREATE TEMP TABLE kept_plan AS SELECT 'temporary'::text AS x"));
  for (int i = 0; i < 3; ++i) EXPECT_EQ(ask(read), "temporary");
  client.ask(query("DISCARD ALL"));
  EXPECT_EQ(ask(read), "permanent");
  client.ask(query("ALTER TABLE kept_plan ADD z int"));
  for (int i = 0; i < 2; ++i)
    EXPECT_EQ(
        client.ask(parse("", "SELECT * FROM kept_plan") + msg::bind("", "") + execute("") + sync())
            .at(2)
            .values()
            .size(),
        2U);
  client.ask(query("ALTER TABLE kept_plan ALTER x TYPE varchar(20)"));
  EXPECT_EQ(
      client.ask(parse("", "SELECT * FROM kept_plan") + msg::bind("", "") + execute("") + sync())
          .at(2)
          .values()
          .size(),
      2U);
  client.ask(query("BEGIN; SET LOCAL search_path = kept_schema"));
  EXPECT_EQ(ask(read), "schema");
  client.ask(query("COMMIT"));
  EXPECT_EQ(ask(read), "permanent");
  const std::string before = ask("SELECT 'now'::timestamptz::text");
  EXPECT_NE(ask("SELECT 'now'::timestamptz::text"), before);
  client.ask(query("DROP TABLE kept_plan; DROP SCHEMA kept_schema CASCADE"));
}

TEST_F(StatementsTest, kept_ones_are_as_many_as_is_allowed) {
  Pgweir weir(cluster_, settings({{"max_prepared_statements", "3"}}));
  RawClient client = login(weir);
  for (int i = 0; i < 4; ++i)
    ASSERT_EQ(
        outline(client.ask(parse("s" + std::to_string(i), "SELECT " + std::to_string(i)) + sync())),
        "1 Z:I");
  // Each of so many in turn, again and again: how often the server is told one.
  const auto parses = [&](int count) {
    const long before = server_parses(weir);
    for (int round = 0; round < 3; ++round) {
      for (int i = 0; i < count; ++i)
        EXPECT_EQ(value(client, run("s" + std::to_string(i))), std::to_string(i));
    }
    return server_parses(weir) - before;
  };
  parses(3);
  EXPECT_EQ(parses(3), 0);
  parses(4);
  EXPECT_EQ(parses(4), 12) << "the one not used for longest makes room";
}

// As on a server: what has no name ends with the next Query, and outlives DISCARD ALL that comes
// without one.
TEST_F(StatementsTest, how_long_an_unnamed_one_lives) {
  const std::string sql = "SELECT id FROM written WHERE id = $1";
  const std::string use = msg::bind("", "", {"0"}) + execute("") + sync();
  Pgweir weir(cluster_, settings());
  RawClient client = login(weir);
  for (int i = 0; i < 3; ++i) {
    client.send(parse("", sql) + sync() + query("SELECT 1") + use);
    EXPECT_EQ(outline(client.read_to_ready()), "1 Z:I");
    EXPECT_EQ(outline(client.read_to_ready()), "T D:1 C:SELECT 1 Z:I");
    EXPECT_EQ(outline(client.read_to_ready()), "E:26000 Z:I") << "the Query has ended it";
  }
  for (const char* ends : {"DISCARD ALL", "DEALLOCATE ALL"}) {
    ASSERT_EQ(outline(client.ask(parse("d", ends) + parse("", sql) + sync())), "1 1 Z:I");
    EXPECT_EQ(shape(client.ask(run("d"))), std::string("2 C:") + ends + " Z:I");
    EXPECT_EQ(outline(client.ask(run("d"))), "E:26000 Z:I");
    EXPECT_EQ(outline(client.ask(use)), "2 C:SELECT 0 Z:I") << "it has no name";
    client.ask(query("SELECT 1"));
  }
}

// A Bind that is too long to be looked at, of what the server has and of what it has not.
TEST_F(StatementsTest, long_parameters) {
  Pgweir weir(cluster_, settings());
  RawClient client = login(weir);
  const std::string text(100000, 'x');
  for (const std::string& name : {std::string(), std::string("s")}) {
    for (int i = 0; i < 4; ++i) {
      const std::string first =
          i == 0 || name.empty() ? parse(name, "SELECT length($1)::text") : std::string();
      EXPECT_EQ(value(client, first + msg::bind("", name, {text}) + execute("") + sync()), "100000")
          << name << i;
      EXPECT_EQ(value(client, query("SELECT 1")), "1");
    }
  }
}

// ------------------------------------------------------------------------------------------------------
// given back soon

// Names that nobody has seen yet are looked up at once, though no read could leave the primary.
// A Parse that a server would refuse is refused, though the server has the text already.
TEST_F(StatementsTest, what_a_parse_would_be_told) {
  Pgweir weir(cluster_, settings());
  RawClient client = login(weir);
  client.ask(query("DROP TABLE IF EXISTS is_gone; CREATE TABLE is_gone (x int)"));
  const std::string text = "SELECT count(*) FROM is_gone";
  const std::string first = parse("first", text) + msg::bind("", "first") + execute("") + sync();
  ASSERT_EQ(shape(client.ask(first)), "1 2 D C:SELECT 1 Z:I");
  ASSERT_EQ(outline(client.ask(parse("again", text) + sync())), "1 Z:I");
  // In a block that has failed.
  client.ask(query("BEGIN"));
  client.ask(query("SELECT 1/0"));
  EXPECT_EQ(outline(client.ask(parse("late", text) + sync())), "E:25P02 Z:E");
  EXPECT_EQ(outline(client.ask(parse("", text) + sync())), "E:25P02 Z:E");
  EXPECT_EQ(outline(client.ask(query("ROLLBACK"))), "C:ROLLBACK Z:I");
  EXPECT_EQ(
      shape(client.ask(parse("late", "SELECT 77") + msg::bind("", "late") + execute("") + sync())),
      "1 2 D C:SELECT 1 Z:I");
  EXPECT_EQ(value(client, run("late")), "77");
  // ... or that fails just in front of it.
  client.ask(query("BEGIN"));
  EXPECT_EQ(outline(client.ask(query("SELECT 1/0") + parse("later", text) + sync())),
            "E:22012 Z:E");
  EXPECT_EQ(outline(client.read_to_ready()), "E:25P02 Z:E");
  client.ask(query("ROLLBACK"));
  // The table is gone: nothing is defined by what fails, and the name is free.
  client.ask(query("DROP TABLE is_gone"));
  EXPECT_EQ(outline(client.ask(parse("second", text) + sync())), "E:42P01 Z:I");
  EXPECT_EQ(outline(client.ask(parse("", text) + sync())), "E:42P01 Z:I");
  EXPECT_EQ(outline(client.ask(parse("second", text) + describe('S', "second") + sync())),
            "E:42P01 Z:I");
  EXPECT_EQ(outline(client.ask(run("second"))), "E:26000 Z:I");
  EXPECT_EQ(shape(client.ask(parse("second", "SELECT 5") + msg::bind("", "second") + execute("") +
                             sync())),
            "1 2 D C:SELECT 1 Z:I");
  EXPECT_EQ(outline(client.ask(run("first"))), "E:42P01 Z:I");
  client.ask(query("CREATE TABLE is_gone (x int)"));
  EXPECT_EQ(value(client, run("second")), "5");
  EXPECT_EQ(value(client, run("first")), "0");
  // By the client's own block, which nobody else sees yet.
  client.ask(
      query("BEGIN; ALTER TABLE is_gone RENAME x TO y; ALTER TABLE is_gone RENAME TO is_renamed"));
  EXPECT_EQ(outline(client.ask(parse("inside", text) + sync())), "E:42P01 Z:E");
  EXPECT_EQ(outline(client.ask(query("COMMIT"))), "C:ROLLBACK Z:I");
  EXPECT_EQ(outline(client.ask(run("inside"))), "E:26000 Z:I");
  // A name that is taken stays what it is.
  EXPECT_EQ(outline(client.ask(parse("second", "SELECT 6") + sync())), "E:42P05 Z:I");
  EXPECT_EQ(outline(client.ask(parse("second", text) + sync())), "E:42P05 Z:I");
  EXPECT_EQ(outline(client.ask(parse("second", "SELECT 6") + msg::bind("", "second") + execute("") +
                               sync())),
            "E:42P05 Z:I");
  EXPECT_EQ(value(client, run("second")), "5");
  // Used and prepared under another name in one batch.
  EXPECT_EQ(shape(client.ask(msg::bind("", "first") + execute("") + parse("third", text) +
                             msg::bind("", "third") + execute("") + sync())),
            "2 D C:SELECT 1 1 2 D C:SELECT 1 Z:I");
  client.ask(query("DROP TABLE is_gone"));
}

TEST_F(StatementsTest, a_new_name_keeps_a_connection_for_a_moment_only) {
  Pgweir weir(cluster_, settings());
  Connection one(weir.conninfo());
  Connection two(weir.conninfo());
  const auto since = [](std::chrono::steady_clock::time_point start) {
    return std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::steady_clock::now() -
                                                                 start);
  };
  auto best = std::chrono::milliseconds(10000);
  auto work = std::chrono::milliseconds(0); // what a tenth of a second's takes on this machine now
  for (int i = 0; i < 5; ++i) {
    const std::string name = "new_name_" + std::to_string(i);
    one.must("DROP TABLE IF EXISTS " + name);
    one.must("CREATE TABLE " + name + " (x int)");
    one.must("INSERT INTO " + name + " VALUES (1)");
    const auto start = std::chrono::steady_clock::now();
    two.must("SELECT 1");
    best = std::min(best, since(start));
    one.must("DROP TABLE " + name);
    const auto begun = std::chrono::steady_clock::now();
    Connection(cluster_.conninfo(0)).must("SELECT sum(i) FROM generate_series(1, 1000000) i");
    work = std::max(work, since(begun));
  }
  EXPECT_LT(best.count(), std::max<std::int64_t>(700, 7 * work.count()))
      << "a look-up that pauses takes 1 s and more";
}

// A failed block takes no Parse, and one in front of SET TRANSACTION would have taken its snapshot:
// what is prepared on this connection stands behind what ends or begins the transaction.
TEST_F(StatementsTest, are_prepared_behind_transaction_control) {
  Pgweir weir(cluster_, settings({{"max_pool", "2"}}));
  RawClient client = login(weir);
  RawClient other = login(weir);
  ASSERT_EQ(outline(client.ask(parse("mine", "SELECT v FROM plain WHERE id = 1") + sync())),
            "1 Z:I");
  ASSERT_EQ(shape(client.ask(run("mine"))), "2 D C:SELECT 1 Z:I");
  const auto and_mine = [](const std::string& control) {
    return parse("", control) + msg::bind("", "") + execute("") + msg::bind("", "mine") +
           execute("") + sync();
  };
  other.ask(query("BEGIN") + query(""));
  other.read_to_ready();
  ASSERT_EQ(outline(other.ask(query("SELECT 1"))), "T D:1 C:SELECT 1 Z:T")
      << "it has that connection now";
  client.ask(query("BEGIN"));
  ASSERT_EQ(outline(client.ask(query("SELECT 1/0"))), "E:22012 Z:E");
  EXPECT_EQ(shape(client.ask(and_mine("ROLLBACK"))), "1 2 C:ROLLBACK 2 D C:SELECT 1 Z:I");
  other.ask(query("DO $$BEGIN EXECUTE 'DEALLOCATE ALL'; END$$"));
  for (const char* level : {"SERIALIZABLE", "REPEATABLE READ"}) {
    client.ask(query("DISCARD ALL"));
    ASSERT_EQ(outline(client.ask(parse("mine", "SELECT v FROM plain WHERE id = 1") + sync())),
              "1 Z:I");
    EXPECT_EQ(shape(client.ask(and_mine(std::string("BEGIN ISOLATION LEVEL ") + level))),
              "1 2 C:BEGIN 2 D C:SELECT 1 Z:T");
    client.ask(query("ROLLBACK"));
  }
}

// The client encodes its values by them.
TEST_F(StatementsTest, parameters_keep_the_types_that_were_told) {
  Pgweir weir(cluster_, settings());
  RawClient client = login(weir);
  RawClient other = login(weir);
  other.ask(query("DROP TABLE IF EXISTS retyped; CREATE TABLE retyped (x int8)"));
  const Message told =
      client.ask(parse("s", "INSERT INTO retyped VALUES ($1)") + describe('S', "s") + sync()).at(1);
  ASSERT_EQ(told.tag, 't');
  other.ask(query("ALTER TABLE retyped ALTER x TYPE float8; DEALLOCATE ALL"));
  EXPECT_EQ(client.ask(describe('S', "s") + sync()).at(0).body, told.body);
  other.ask(query("DROP TABLE retyped"));
}

} // namespace
} // namespace weir::test
