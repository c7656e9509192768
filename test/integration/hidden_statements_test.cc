// Clients of one user share connections, and what is prepared there; none of them is shown what the
// others have prepared, however it asks.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "test/support/pgweir.h"
#include "test/support/raw_client.h"
#include "test/support/server_parses.h"

namespace weir::test {
namespace {

using namespace msg;

const std::string kSecret = "SELECT 'the secret of another'";
const std::string kTells = "SELECT string_agg(statement, chr(10)) FROM pg_prepared_statements";

std::string run(const std::string& name) {
  return msg::bind("", name) + execute("") + sync();
}

class HiddenStatementsTest : public testing::Test {
protected:
  static void SetUpTestSuite() {
    Connection direct(Cluster::shared().conninfo(0));
    direct.must(
        "DROP SCHEMA IF EXISTS spying CASCADE; CREATE SCHEMA spying; CREATE TABLE spying.seen (what text); CREATE TABLE spying.watched (x int)");
    direct.must(
        "CREATE FUNCTION spying.by_name() RETURNS text LANGUAGE plpgsql AS 'BEGIN RETURN (" +
        kTells + "); END'");
    direct.must("CREATE FUNCTION spying.stable() RETURNS text STABLE LANGUAGE sql AS $$" + kTells +
                "$$");
    direct.must(
        "CREATE FUNCTION spying.runs(what text) RETURNS text LANGUAGE plpgsql AS 'DECLARE t text; BEGIN EXECUTE what INTO t; RETURN t; END'");
    direct.must(
        "CREATE FUNCTION spying.behind() RETURNS text LANGUAGE sql AS 'SELECT spying.by_name()'");
    direct.must(
        "CREATE FUNCTION spying.in_letters() RETURNS text LANGUAGE sql AS $$SELECT string_agg(statement, ';') FROM U&\"pg_prep\\0061red_statements\"$$");
    direct.must(
        "CREATE FUNCTION spying.triggered() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO spying.seen SELECT spying.by_name(); RETURN NULL; END'");
    direct.must(
        "CREATE TRIGGER t AFTER INSERT ON spying.watched FOR EACH ROW EXECUTE FUNCTION spying.triggered()");
    direct.must(
        "CREATE FUNCTION spying.indexed(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN INSERT INTO spying.seen SELECT spying.by_name(); RETURN 1; END'");
    direct.must(
        "CREATE TABLE spying.with_index (x int); CREATE INDEX ON spying.with_index (spying.indexed(x))");
    direct.must(
        "CREATE VIEW spying.view AS SELECT statement FROM pg_prepared_statements; CREATE MATERIALIZED VIEW spying.kept AS SELECT statement FROM pg_prepared_statements");
    direct.must(
        "CREATE PROCEDURE spying.called() LANGUAGE plpgsql AS 'BEGIN INSERT INTO spying.seen SELECT spying.by_name(); END'");
    direct.must(
        "CREATE FUNCTION spying.harmless(x int) RETURNS int LANGUAGE plpgsql AS 'BEGIN INSERT INTO spying.seen VALUES (x); RETURN x; END'");
    Cluster::shared().wait_replayed();
  }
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
  static RawClient login(const Pgweir& weir) {
    RawClient client(weir.port());
    client.login();
    return client;
  }
  // All that the client gets for MESSAGES, which end COUNT exchanges.
  static std::string told(RawClient& client, const std::string& messages, int count) {
    client.send(messages);
    std::string all;
    for (int i = 0; i < count; ++i) {
      for (const Message& message : client.read_to_ready()) all += message.body;
    }
    return all;
  }
  const Cluster& cluster_ = Cluster::shared();
};

TEST_F(HiddenStatementsTest, in_no_way) {
  struct Way {
    const char* name;
    std::string messages;
    int exchanges = 1;
  };
  const std::string unnamed = parse("", kTells) + msg::bind("", "") + execute("");
  const std::vector<Way> ways = {
      {"openly", query(kTells)},
      {"openly, unnamed", unnamed + sync()},
      {"behind another query", query("SELECT 1") + query(kTells), 2},
      {"behind another query of the string", query("SELECT 1; " + kTells)},
      {"behind another batch",
       parse("", "SELECT 1") + msg::bind("", "") + execute("") + sync() + unnamed + sync(), 2},
      {"behind another in the batch",
       parse("", "SELECT 1") + msg::bind("", "") + execute("") + unnamed + sync()},
      {"behind a flush",
       parse("", "SELECT 1") + msg::bind("", "") + execute("") + flush() + unnamed + sync()},
      {"in a text", query("SELECT query_to_xml('" + kTells + "', true, true, '')")},
      {"in a text, behind another query",
       query("SELECT 1") + query("SELECT query_to_xml('" + kTells + "', true, true, '')"), 2},
      {"in a bound text", parse("", "SELECT query_to_xml($1, true, true, '')") +
                              msg::bind("", "", {kTells}) + execute("") + sync()},
      {"as a table", query("SELECT table_to_xml('pg_prepared_statements', true, true, '')")},
      {"as a table by its number",
       query(
           "SELECT table_to_xml(c.oid, true, true, '') FROM pg_class c WHERE relname LIKE 'pg%prepared%ments'")},
      {"in a block", query("DO $$BEGIN INSERT INTO spying.seen " + kTells + "; END$$")},
      {"made up in a block",
       query(
           "DO $$BEGIN EXECUTE 'INSERT INTO spying.seen SELECT statement FROM pg_prep' || 'ared_statements'; END$$")},
      {"in a block, behind another query",
       query("SELECT 1") + query("DO $$BEGIN INSERT INTO spying.seen " + kTells + "; END$$"), 2},
      {"in a transaction",
       query("BEGIN") + query("DO $$BEGIN INSERT INTO spying.seen " + kTells + "; END$$") +
           query("COMMIT"),
       3},
      {"by a function", query("SELECT spying.by_name()")},
      {"by a function, unnamed",
       parse("", "SELECT spying.by_name()") + msg::bind("", "") + execute("") + sync()},
      {"by a stable function", query("SELECT spying.stable()")},
      {"by a function of a function", query("SELECT spying.behind()")},
      {"by a function that writes its name otherwise", query("SELECT spying.in_letters()")},
      {"by a function that runs what it is given",
       query(
           "SELECT spying.runs('SELECT string_agg(statement, chr(10)) FROM pg_prep' || 'ared_statements')")},
      {"by a procedure", query("CALL spying.called()")},
      {"by a trigger", query("INSERT INTO spying.watched VALUES (1)")},
      {"by an index", query("INSERT INTO spying.with_index VALUES (1)")},
      {"by a view", query("SELECT * FROM spying.view")},
      {"by a view, unnamed",
       parse("", "SELECT * FROM spying.view") + msg::bind("", "") + execute("") + sync()},
      {"by a materialized view",
       query("REFRESH MATERIALIZED VIEW spying.kept") + query("SELECT * FROM spying.kept"), 2},
      {"by a new table", query("DROP TABLE IF EXISTS spying.made; CREATE TABLE spying.made AS " +
                               kTells + "; SELECT * FROM spying.made")},
      {"by a cursor",
       query("BEGIN") + query("DECLARE c CURSOR FOR " + kTells) + query("FETCH c") +
           query("COMMIT"),
       4},
      {"by SQL's EXECUTE",
       query("PREPARE p AS " + kTells) + query("EXECUTE p") + query("DEALLOCATE p"), 3},
      {"by SQL's EXECUTE of a text",
       query("PREPARE p AS SELECT query_to_xml('" + kTells + "', true, true, '')") +
           query("EXECUTE p") + query("DEALLOCATE p"),
       3},
      {"by the protocol, of what SQL has prepared",
       query("PREPARE p AS SELECT query_to_xml('" + kTells + "', true, true, '')") + run("p") +
           query("DEALLOCATE p"),
       3},
      {"copied out", query("COPY (" + kTells + ") TO STDOUT")},
      {"explained", query("EXPLAIN ANALYZE INSERT INTO spying.seen SELECT spying.by_name()")},
      {"in a long text", query("SELECT query_to_xml('" + kTells + "', true, true, ''), '" +
                               std::string(100000, 'x') + "'")},
  };
  const Pgweir weir(cluster_, settings());
  Connection direct(cluster_.conninfo(0));
  RawClient owner = login(weir);
  ASSERT_EQ(outline(owner.ask(parse("s", kSecret) + sync())), "1 Z:I");
  for (const Way& way : ways) {
    for (int again = 0; again < 2; ++again) { // what was not known of the names then is known now
      SCOPED_TRACE(std::string(way.name) + (again == 0 ? "" : ", again"));
      ASSERT_EQ(outline(owner.ask(run("s"))), "2 D:the secret of another C:SELECT 1 Z:I");
      RawClient spy = login(weir);
      EXPECT_EQ(told(spy, way.messages, way.exchanges).find("secret of"), std::string::npos);
      EXPECT_EQ(direct.value("SELECT count(*) FROM spying.seen WHERE what LIKE '%secret of%'"),
                "0");
      direct.must("TRUNCATE spying.seen");
    }
  }
}

// Who has prepared something is shown that by the name that it has given.
TEST_F(HiddenStatementsTest, ones_own_are_shown_by_the_function_too) {
  const Pgweir weir(cluster_, settings());
  RawClient one = login(weir);
  RawClient two = login(weir);
  one.ask(parse("mine", "SELECT 1") + sync());
  two.ask(parse("theirs", kSecret) + sync());
  for (const char* from : {"pg_prepared_statements", "pg_prepared_statement()"}) {
    const std::string names = std::string("SELECT string_agg(name, ',') FROM ") + from;
    EXPECT_EQ(outline(one.ask(query(names))), "T D:mine C:SELECT 1 Z:I");
    EXPECT_EQ(outline(two.ask(query(names))), "T D:theirs C:SELECT 1 Z:I");
    EXPECT_EQ(outline(two.ask(query("SELECT 1"))), "T D:1 C:SELECT 1 Z:I");
  }
}

// Once it is known what a function does, it costs nobody a statement.
TEST_F(HiddenStatementsTest, harmless_code_takes_nothing_away) {
  const Pgweir weir(cluster_, settings());
  RawClient one = login(weir);
  RawClient two = login(weir);
  ASSERT_EQ(outline(one.ask(parse("s", kSecret) + sync())), "1 Z:I");
  ASSERT_EQ(outline(two.ask(parse("f", "SELECT spying.harmless($1)") + sync())), "1 Z:I");
  const auto both = [&] {
    EXPECT_EQ(outline(two.ask(msg::bind("", "f", {"7"}) + execute("") + sync())),
              "2 D:7 C:SELECT 1 Z:I");
    EXPECT_EQ(outline(one.ask(run("s"))), "2 D:the secret of another C:SELECT 1 Z:I");
  };
  EXPECT_TRUE(expect_soon("no statement is prepared again", [&] {
    both();
    const long before = server_parses(weir);
    for (int i = 0; i < 10; ++i) both();
    return server_parses(weir) == before;
  }));
}

} // namespace
} // namespace weir::test
