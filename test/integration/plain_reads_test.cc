// Plain reads take a short way through a child while connections are lent by the transaction.
// Whatever stands before, behind or in the middle of them, a client must be told what a server
// tells it: random sequences on pgweir and on the primary itself, with another client on the same
// connection in between.
#include <gtest/gtest.h>

#include <random>
#include <string>
#include <vector>

#include "test/support/pgweir.h"
#include "test/support/raw_client.h"

namespace weir::test {
namespace {

using namespace msg;

struct Step {
  std::string name;
  std::string bytes;
  int ready = 1;
};

std::string batch(std::string_view sql, const std::vector<std::optional<std::string>>& values = {},
                  bool describe = true, int rows = 0) {
  return parse("", sql) + msg::bind("", "", values) +
         (describe ? msg::describe('P', "") : std::string()) + execute("", rows) + sync();
}

const std::vector<Step>& steps() {
  static const std::vector<Step> all = {
      {"query", query("SELECT x FROM plain_reads WHERE x = 3")},
      {"other query", query("SELECT count(*) FROM plain_reads")},
      {"no rows", query("SELECT x FROM plain_reads WHERE x = 300")},
      {"batch", batch("SELECT x FROM plain_reads WHERE x = $1", {"4"})},
      {"batch without Describe", batch("SELECT x FROM plain_reads WHERE x = $1", {"5"}, false)},
      {"batch of some rows", batch("SELECT x FROM plain_reads ORDER BY x", {}, true, 2)},
      {"fails with the first row", query("SELECT 1 / (x - 1) FROM plain_reads ORDER BY x")},
      {"fails between rows", query("SELECT 1 / (x - 7) FROM plain_reads ORDER BY x")},
      {"batch fails between rows", batch("SELECT 1 / (x - 7) FROM plain_reads ORDER BY x")},
      {"batch fails in Bind", batch("SELECT x FROM plain_reads WHERE x = $1", {"four"})},
      {"Bind of what was parsed before", msg::bind("", "", {"6"}) + execute("") + sync()},
      {"Describe of what was parsed before", msg::describe('S', "") + sync()},
      {"mistake", query("SELECT nothing FROM plain_reads")},
      {"long answer",
       query("SELECT repeat('x', 1000), x FROM plain_reads, generate_series(1, 20)")},
      {"long value", query("SELECT repeat('y', 200000)")},
      {"two queries at once", query("SELECT 1") + query("SELECT x FROM plain_reads WHERE x = 2"),
       2},
      {"batch and query at once",
       batch("SELECT x FROM plain_reads WHERE x = $1", {"1"}) + query("SELECT 2"), 2},
      {"SET", query("SET extra_float_digits = 1")},
      {"what was set", query("SELECT current_setting('extra_float_digits')")},
      {"float", query("SELECT x / 3.0::float8 FROM plain_reads ORDER BY x")},
      {"RESET", query("RESET extra_float_digits")},
      {"notice", query("SELECT plain_reads_notice()")},
      {"block", query("BEGIN") + query("SELECT x FROM plain_reads WHERE x = 1") + query("COMMIT"),
       3},
      {"write", query("UPDATE plain_reads SET y = y WHERE x = 1")},
      {"lock", query("SELECT x FROM plain_reads WHERE x = 1 FOR UPDATE")},
      {"nothing", query("")},
      {"two statements", query("SELECT 1; SELECT 2")},
      {"a name given twice, and used",
       parse("n", "SELECT 1") + parse("n", "SELECT 2") + sync() + msg::bind("", "n") + execute("") +
           sync() + msg::close('S', "n") + sync(),
       3},
      {"a name closed behind an error, and used",
       parse("m", "SELECT 1") + sync() + parse("", "SELECT 1 / 0") + msg::bind("", "") +
           execute("") + msg::close('S', "m") + sync() + msg::bind("", "m") + execute("") + sync() +
           msg::close('S', "m") + sync(),
       4},
      {"a mistake and what stands behind it",
       parse("", "SELEC") + sync() + parse("", "SELECT 3") + sync(), 2},
      {"named", parse("s", "SELECT x FROM plain_reads WHERE x = $1") + msg::bind("", "s", {"8"}) +
                    execute("") + msg::close('S', "s") + sync()},
  };
  return all;
}

// Errors tell where they are in the server's code, and what is said in passing may come a moment
// later.
std::vector<std::string> told(RawClient& client, const Step& step) {
  std::vector<std::string> all;
  client.send(step.bytes);
  for (int i = 0; i < step.ready; ++i) {
    for (const Message& message : client.read_to_ready()) {
      const bool error = message.tag == 'E' || message.tag == 'N';
      if (message.tag != 'S')
        all.push_back(message.tag +
                      (error ? message.field('C') + message.field('M') : message.body));
    }
  }
  return all;
}

void compare(const Settings& settings, unsigned seed, int rounds) {
  const Cluster& cluster = Cluster::shared();
  Pgweir weir(cluster, settings);
  RawClient direct(cluster.port(0));
  direct.login("app", "app");
  RawClient pooled(weir.port());
  pooled.login("app", "app");
  Connection other(weir.conninfo());
  std::mt19937 random(seed);
  std::string before = "the start";
  for (int i = 0; i < rounds; ++i) {
    const Step& step = steps()[random() % steps().size()];
    // Often the same again: that is when the short way is taken.
    const int times = 1 + static_cast<int>(random() % 3);
    for (int again = 0; again < times; ++again) {
      ASSERT_EQ(told(pooled, step), told(direct, step))
          << step.name << " behind " << before << ", step " << i << ", seed " << seed;
      before = step.name;
      if (random() % 4 == 0) other.must("SELECT x FROM plain_reads WHERE x = 9");
    }
  }
}

class PlainReadsTest : public testing::Test {
protected:
  static void SetUpTestSuite() {
    Connection direct(Cluster::shared().conninfo(0));
    direct.must(
        "DROP TABLE IF EXISTS plain_reads; CREATE TABLE plain_reads (x int PRIMARY KEY, y int);"
        "INSERT INTO plain_reads SELECT x, x FROM generate_series(1, 10) x; ANALYZE plain_reads;"
        "CREATE OR REPLACE FUNCTION plain_reads_notice() RETURNS int LANGUAGE plpgsql AS 'BEGIN RAISE NOTICE ''told''; RETURN 1; END'");
    Cluster::shared().wait_replayed();
  }
};

TEST_F(PlainReadsTest, one_node_answers_as_the_server_does) {
  compare({{"pool_mode", "'transaction'"},
           {"num_init_children", "1"},
           {"default_pool_size", "1"},
           {"load_balance_mode", "off"}},
          1, 400);
}

TEST_F(PlainReadsTest, three_nodes_answer_as_the_server_does) {
  compare({{"pool_mode", "'transaction'"},
           {"num_init_children", "1"},
           {"default_pool_size", "1"},
           {"statement_level_load_balance", "on"}},
          2, 400);
}

TEST_F(PlainReadsTest, session_pooling_answers_as_the_server_does) {
  compare({{"pool_mode", "'session'"}, {"statement_level_load_balance", "on"}}, 3, 400);
}

TEST_F(PlainReadsTest, are_counted_as_selects_in_both_protocols) {
  Pgweir weir(
      Cluster::shared(),
      {{"pool_mode", "'transaction'"}, {"num_init_children", "1"}, {"load_balance_mode", "off"}});
  RawClient client(weir.port());
  client.login("app", "app");
  Connection console(weir.conninfo());
  const auto selects = [&] {
    return std::stoi(console.exec("SHOW POOL_BACKEND_STATS").rows.at(0).at(5).value_or("0"));
  };
  const int before = selects();
  for (int i = 0; i < 200; ++i) {
    client.ask(batch("SELECT $1::text", {"4"}));
    client.ask(query("SELECT 3"));
  }
  EXPECT_EQ(selects() - before, 400);
}

} // namespace
} // namespace weir::test
