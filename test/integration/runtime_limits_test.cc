// Limits that the console sets while clients work: nobody gets in past a limit that SET has
// answered, and who waits goes on at once when it is raised.
#include <gtest/gtest.h>
#include <poll.h>

#include <algorithm>
#include <memory>
#include <sstream>
#include <string>
#include <vector>

#include "test/support/load.h"
#include "test/support/pgweir.h"
#include "test/support/pooled_backends.h"

namespace weir::test {
namespace {

using Moment = std::chrono::steady_clock;
using std::chrono::milliseconds;
using std::chrono::seconds;

struct Way {
  const char* object;
  const char* key;
};
constexpr Way kWays[] = {{"USER app", "max_user_connections"},
                         {"DATABASE app", "max_db_connections"},
                         {"POOL app.app", "pool_size"}};

struct Mode {
  const char* pool_mode;
  int children;
};

class RuntimeLimitsTest : public testing::TestWithParam<Mode> {
protected:
  static Settings with(Settings more) {
    Settings settings{{"pool_mode", std::string("'") + GetParam().pool_mode + "'"},
                      {"num_init_children", std::to_string(GetParam().children)},
                      {"admin_users", "'postgres'"},
                      {"query_wait_timeout", "1"},
                      {"log_per_node_statement", "off"}};
    for (const auto& [name, value] : more) settings[name] = value;
    return settings;
  }
  static bool session() { return std::string_view(GetParam().pool_mode) == "session"; }
  static bool statement() { return std::string_view(GetParam().pool_mode) == "statement"; }
  static void set(Connection& console, const Way& way, int limit) {
    console.must(std::string("SET ") + way.object + " = '" + way.key + "=" + std::to_string(limit) +
                 "'");
  }
  static void send(Connection& client, const char* sql) {
    ASSERT_EQ(PQsendQuery(client.raw(), sql), 1);
    PQflush(client.raw());
  }
  static bool is_answered(const Connection& client, milliseconds patience) {
    pollfd what{client.socket(), POLLIN, 0};
    return ::poll(&what, 1, static_cast<int>(patience.count())) > 0;
  }
  static Answer collect(Connection& client) {
    Answer last;
    while (PGresult* raw = PQgetResult(client.raw())) {
      const ResultPtr result(raw);
      last = to_answer(result.get());
    }
    return last;
  }
  static std::vector<std::unique_ptr<Connection>> clients(const Pgweir& weir, int count,
                                                          const char* sql) {
    std::vector<std::unique_ptr<Connection>> all;
    for (int i = 0; i < count; ++i) {
      all.push_back(std::make_unique<Connection>(weir.conninfo()));
      all.back()->must(sql);
    }
    return all;
  }
  Connection console(const Pgweir& weir) { return Connection(weir.conninfo("postgres", "pgweir")); }
  // What counts against the limits on the node that has most, of "app" in "app". A connection that
  // is being opened is among it: no server tells of one before its login is over.
  static int leased(Connection& console) {
    const Answer pools = console.exec("SHOW POOLS");
    const auto column = [&](const char* name) {
      return static_cast<std::size_t>(std::find(pools.columns.begin(), pools.columns.end(), name) -
                                      pools.columns.begin());
    };
    int most = 0;
    for (const Row& row : pools.rows) {
      if (row.at(column("database")) != "app" || row.at(column("user")) != "app") continue;
      std::istringstream nodes(row.at(column("leased_by_node")).value_or(""));
      for (std::string one; nodes >> one;)
        most = std::max(most, std::stoi(one.substr(one.find(':') + 1)));
    }
    return most;
  }

  const Cluster& cluster_ = Cluster::shared();
};
class LentLimitsTest : public RuntimeLimitsTest {}; // where a client keeps no connection
// where there are transactions of several statements, and they end
class TransactionLimitsTest : public RuntimeLimitsTest {};

std::string name_of(const testing::TestParamInfo<Mode>& one) {
  return std::string(one.param.pool_mode) + std::to_string(one.param.children);
}

constexpr Mode kTransaction[] = {{"transaction", 1}, {"transaction", 2}};
constexpr Mode kLent[] = {
    {"transaction", 1}, {"transaction", 2}, {"statement", 1}, {"statement", 2}};
constexpr Mode kAll[] = {{"transaction", 1}, {"transaction", 2}, {"statement", 1},
                         {"statement", 2},   {"session", 1},     {"session", 2}};
INSTANTIATE_TEST_SUITE_P(modes, TransactionLimitsTest, testing::ValuesIn(kTransaction), name_of);
INSTANTIATE_TEST_SUITE_P(modes, LentLimitsTest, testing::ValuesIn(kLent), name_of);
INSTANTIATE_TEST_SUITE_P(modes, RuntimeLimitsTest, testing::ValuesIn(kAll), name_of);

const char* const kWork = "SELECT 1";
const char* const kWrite = "INSERT INTO written(v) VALUES ('runtime')";

// The very next question after SET waits, whatever lies idle; and -1 lets it go on before its time
// is over.
TEST_P(LentLimitsTest, zero_blocks_at_once) {
  Pgweir weir(cluster_, with({}));
  Connection admin = console(weir);
  const auto all = clients(weir, 4, kWork);
  for (int round = 0; round < 5; ++round)
    for (const Way& way : kWays) {
      for (const auto& client : all) client->must(kWork);
      set(admin, way, 0);
      for (const auto& client : all) send(*client, kWork);
      for (const auto& client : all)
        EXPECT_FALSE(is_answered(*client, milliseconds(round == 0 ? 100 : 5))) << way.object;
      const auto since = Moment::now();
      set(admin, way, -1);
      for (const auto& client : all) EXPECT_EQ(collect(*client).value(), "1") << way.object;
      EXPECT_LT(Moment::now() - since, milliseconds(900));
    }
  // Who waits for too long is told, by the limit that is in effect.
  set(admin, kWays[0], 0);
  const Answer late = all[0]->exec(kWork);
  EXPECT_EQ(late.sqlstate, "53300");
  EXPECT_EQ(late.detail.find("No server connections of user \"app\" on node 0 are allowed"), 0U)
      << late.text();
  set(admin, kWays[0], -1);
  EXPECT_EQ(all[0]->value(kWork), "1");
}

// Who is in a transaction ends it first, and is let in no more then.
TEST_P(TransactionLimitsTest, a_transaction_is_the_last_one) {
  Pgweir weir(cluster_, with({}));
  Connection admin = console(weir);
  for (const Way& way : kWays) {
    const auto inside = clients(weir, 2, "BEGIN");
    for (const auto& client : inside) client->must(kWrite);
    set(admin, way, 0);
    for (const auto& client : inside) client->must(kWrite);
    for (const auto& client : inside) {
      client->must("COMMIT");
      send(*client, kWrite);
    }
    for (const auto& client : inside)
      EXPECT_FALSE(is_answered(*client, milliseconds(100))) << way.object;
    set(admin, way, -1);
    for (const auto& client : inside) EXPECT_TRUE(collect(*client).ok()) << way.object;
  }
}

// Idle ones go first, then those whose transaction ends: nobody is cut who keeps within what is
// left.
TEST_P(TransactionLimitsTest, a_lowered_limit_takes_idle_ones_first) {
  Cluster cluster;
  Pgweir weir(cluster, with({{"query_wait_timeout", "30"}}));
  Connection admin = console(weir);
  Connection server(cluster.conninfo(0, "postgres", "postgres"));
  const auto there = [&] {
    return server.value(
        "SELECT count(*) FROM pg_stat_activity WHERE usename = 'app' AND datname = 'app' AND " +
        kIsNoService);
  };
  for (const Way& way : kWays) {
    const auto inside = clients(weir, 4, "BEGIN");
    for (const auto& client : inside) client->must(kWrite);
    inside[3]->must("COMMIT");
    ASSERT_EQ(there(), "4") << way.object;
    set(admin, way, 3);
    EXPECT_TRUE(expect_soon("the idle one is closed", [&] { return there() == "3"; }));
    set(admin, way, 1);
    inside[0]->must("COMMIT");
    EXPECT_TRUE(expect_soon("one has ended its transaction", [&] { return there() == "2"; }));
    inside[1]->must("COMMIT");
    EXPECT_TRUE(expect_soon("and one more", [&] { return there() == "1"; }));
    inside[2]->must(kWrite);
    inside[2]->must("COMMIT");
    Sampler sampler(cluster);
    const auto all_write = [&] {
      for (const auto& client : inside) client->must(kWrite);
      return sampler.samples() > 20 && sampler.most_of_pool() > 0;
    };
    expect_soon("they are seen", all_write);
    sampler.stop();
    EXPECT_EQ(sampler.most_of_pool(), 1) << way.object;
    set(admin, way, -1);
  }
}

// One whose login began before SET is not lent behind it.
TEST_P(LentLimitsTest, a_connection_that_is_being_opened_comes_too_late) {
  Pgweir weir(cluster_, with({{"load_balance_mode", "off"}, {"query_wait_timeout", "30"}}),
              Pgweir::Unstarted{});
  weir.add_file("pgweir.conf", read_file(weir.config_file()) +
                                   "[databases]\napp = connect_query='SELECT pg_sleep(0.7)'\n");
  weir.start();
  Connection admin = console(weir);
  Connection first(weir.conninfo());
  Connection second(weir.conninfo());
  Connection server(cluster_.conninfo(0, "postgres", "postgres"));
  const std::string mark = "of " + std::to_string(weir.port());
  for (const Way& way : kWays) {
    set(admin, way, 0);
    EXPECT_TRUE(expect_soon("none is left", [&] { return leased(admin) == 0; })) << way.object;
    set(admin, way, -1);
    // so that the second needs one of its own
    send(first, ("SELECT pg_sleep(1) /* " + mark + " */").c_str());
    ASSERT_TRUE(expect_soon("it runs", [&] {
      return server.value(
                 "SELECT count(*) FROM pg_stat_activity WHERE state = 'active' AND usename = 'app' AND query LIKE '%" +
                 mark + "%'") == "1";
    }));
    send(second, kWork);
    ASSERT_TRUE(expect_soon("one is being opened", [&] { return leased(admin) == 2; }));
    set(admin, way, 0);
    EXPECT_TRUE(collect(first).ok());
    EXPECT_FALSE(is_answered(second, milliseconds(500))) << way.object;
    EXPECT_TRUE(expect_soon("both are closed", [&] { return leased(admin) == 0; })) << way.object;
    set(admin, way, -1);
    EXPECT_EQ(collect(second).value(), "1") << way.object;
  }
}

// Also while everybody works: no sample shows more than the limit once what was too much has gone.
TEST_P(RuntimeLimitsTest, up_and_down_under_load) {
  Cluster cluster;
  Pgweir weir(cluster, with({{"query_wait_timeout", "60"}, {"default_pool_size", "8"}}));
  Connection admin = console(weir);
  std::vector<Connection> servers;
  for (int node = 0; node < kNodes; ++node)
    servers.emplace_back(cluster.conninfo(node, "postgres", "postgres"));
  const auto there = [&] { // on the node that has most
    int most = leased(admin);
    for (Connection& server : servers)
      most = std::max(
          most,
          std::stoi(server.value(
              "SELECT count(*) FROM pg_stat_activity WHERE usename = 'app' AND datname = 'app' AND " +
              kIsNoService)));
    return most;
  };
  Load load;
  load.may_break = session(); // those that are too many are cut
  if (statement()) load.statement = kWork;
  load.add(weir.conninfo(), 12);
  // Of sessions each step takes the time of grace.
  const std::vector<Way> ways =
      session() ? std::vector<Way>{kWays[0]} : std::vector<Way>(std::begin(kWays), std::end(kWays));
  const std::vector<int> sizes =
      session() ? std::vector<int>{3, 0, 2} : std::vector<int>{3, 1, 5, 0, 2};
  for (const Way& way : ways)
    for (const int size : sizes) {
      set(admin, way, size);
      ASSERT_TRUE(expect_soon("the surplus has gone", [&] { return there() <= size; }))
          << way.object << size;
      Sampler sampler(cluster);
      const int before = load.done(0, 12);
      const auto since = Moment::now();
      ASSERT_TRUE(expect_soon("work goes on",
                              [&] {
                                return Moment::now() - since > milliseconds(300) &&
                                       (size == 0 || load.done(0, 12) >= before + 20);
                              }))
          << way.object << size;
      sampler.stop();
      EXPECT_LE(sampler.most_of_pool(), size)
          << way.object << " " << sampler.samples() << " samples";
      if (size == 2) set(admin, way, -1);
    }
  load.stop();
  EXPECT_EQ(load.errors(), "");
}

} // namespace
} // namespace weir::test
