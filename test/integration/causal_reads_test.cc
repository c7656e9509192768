// causal_reads against standbys whose replay is paused or delayed.
#include <gtest/gtest.h>

#include <algorithm>

#include <atomic>
#include <csignal>
#include <thread>

#include "test/support/pgweir.h"
#include "test/support/replay.h"

namespace weir::test {
namespace {

const std::string kSum = "SELECT coalesce(sum(n), 0) FROM counted";
const std::string kInsert = "INSERT INTO counted VALUES (1)";
const std::string kOther = "SELECT v FROM plain WHERE id = 1";

constexpr const char* kObjects = R"(
CREATE TABLE counted (n int);
CREATE VIEW counted_view AS SELECT * FROM counted;
CREATE FUNCTION total() RETURNS bigint LANGUAGE sql AS 'SELECT coalesce(sum(n), 0) FROM counted';
CREATE FUNCTION other_total() RETURNS bigint LANGUAGE sql AS 'SELECT count(*) FROM wide';
CREATE FUNCTION add_one() RETURNS int LANGUAGE sql AS 'INSERT INTO counted VALUES (1) RETURNING n';
CREATE PROCEDURE commit_one() LANGUAGE plpgsql AS 'BEGIN INSERT INTO counted VALUES (1); COMMIT; END';
CREATE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS
  'BEGIN INSERT INTO counted VALUES (1); RETURN NULL; END';
CREATE TABLE triggering (id int);
CREATE TRIGGER fire AFTER INSERT ON triggering FOR EACH ROW EXECUTE FUNCTION fire();
CREATE TABLE owner (id int PRIMARY KEY);
ALTER TABLE counted ADD owner int REFERENCES owner ON DELETE CASCADE;
CREATE TABLE heir () INHERITS (counted);
INSERT INTO owner SELECT generate_series(1, 9);
INSERT INTO counted SELECT -1, generate_series(1, 9))";

class CausalTest : public testing::TestWithParam<const char*> {
protected:
  CausalTest() {
    direct_.must(kObjects);
    cluster_.wait_replayed();
  }
  static Settings with(const std::string& mode, Settings more = {}) {
    more.insert({{"causal_reads", mode}, {"pool_mode", GetParam()}});
    return more;
  }
  // Each of the writes adds 1 to the sum. The reader must see it although no standby does.
  void expect_every_kind_of_write(Pgweir& weir, Connection& writer, Connection& reader) {
    const auto check = [&](const std::string& name, const std::function<void()>& write) {
      ASSERT_TRUE(weir.reaches_standby(reader, kSum)) << name;
      const PausedReplay paused(cluster_);
      const int before = std::stoi(direct_.value(kSum));
      write();
      const std::string after = std::to_string(before + 1);
      EXPECT_EQ(reader.value(kSum), after) << name;
      EXPECT_EQ(reader.exec_params("SELECT sum(n) FROM counted_view", {}).value(), after) << name;
      EXPECT_EQ(reader.value("SELECT total()"), after) << name;
    };
    for (int round = 0; round < 2; ++round) { // with names unknown, then known
      for (const std::string& sql : std::vector<std::string>{
               kInsert, "BEGIN; " + kInsert + "; COMMIT", "SELECT add_one()", "CALL commit_one()",
               "INSERT INTO triggering VALUES (1)", "INSERT INTO heir VALUES (1)",
               "INSERT INTO counted_view VALUES (1)",
               "DELETE FROM owner WHERE id = (SELECT min(id) FROM owner)",
               "WITH w AS (" + kInsert + " RETURNING n) SELECT * FROM w",
               "EXPLAIN ANALYZE " + kInsert, "DO 'BEGIN " + kInsert + "; END'",
               "SET LOCAL synchronous_commit = off; " + kInsert})
        check(sql, [&] { writer.must(sql); });
    }
    check("extended", [&] { EXPECT_TRUE(writer.exec_params(kInsert, {}).ok()); });
    check("separate COMMIT", [&] {
      for (const std::string sql : {"BEGIN", kInsert.c_str(), "COMMIT"}) writer.must(sql);
    });
    check("EXECUTE", [&] {
      writer.must("PREPARE one AS " + kInsert);
      writer.must("EXECUTE one");
    });
    check("COPY", [&] {
      const ResultPtr started(PQexec(writer.raw(), "COPY counted (n) FROM STDIN"));
      PQputCopyData(writer.raw(), "1\n", 2);
      PQputCopyEnd(writer.raw(), nullptr);
      while (ResultPtr(PQgetResult(writer.raw())) != nullptr) {
      }
    });
    check("two-phase", [&] {
      direct_.must("BEGIN; " + kInsert + "; PREPARE TRANSACTION 'causal'");
      writer.must("COMMIT PREPARED 'causal'");
    });
    check("DDL", [&] {
      writer.must("CREATE TABLE late_heir (CHECK (true)) INHERITS (counted); "
                  "INSERT INTO late_heir VALUES (1)");
    });
  }

  Cluster cluster_;
  Connection direct_{cluster_.conninfo(0)};
};

INSTANTIATE_TEST_SUITE_P(Pooling, CausalTest, testing::Values("session", "transaction"),
                         [](const auto& mode) { return std::string(mode.param); });

TEST_P(CausalTest, a_client_reads_its_own_writes) {
  Pgweir weir(cluster_, with("session"));
  Connection client(weir.conninfo());
  expect_every_kind_of_write(weir, client, client);

  Connection other(weir.conninfo());
  ASSERT_TRUE(weir.reaches_standby(other, kSum));
  const PausedReplay paused(cluster_, {1});
  client.must(kInsert);
  EXPECT_GT(weir.node_of(other, kSum), 0);
  EXPECT_TRUE(weir.reaches_standby(client, kSum));
  for (int i = 0; i < 10; ++i) EXPECT_EQ(weir.node_of(client, kSum), 2);
}

TEST_P(CausalTest, global_covers_other_clients_and_spares_other_tables) {
  Pgweir weir(cluster_, with("global"));
  Connection writer(weir.conninfo());
  Connection reader(weir.conninfo());
  expect_every_kind_of_write(weir, writer, reader);

  const std::vector<std::string> writes = {kInsert, "INSERT INTO triggering VALUES (1)",
                                           "SELECT add_one()", "DELETE FROM owner WHERE id = 9"};
  const std::vector<std::string> reads = {kOther, "SELECT count(*) FROM vw", "SELECT other_total()",
                                          "SELECT count(*) FROM parted"};
  for (const std::string& sql : writes) {
    writer.must(sql);
    ASSERT_TRUE(weir.reaches_standby(writer, kOther));
  }
  for (const std::string& sql : reads) ASSERT_TRUE(weir.reaches_standby(reader, sql));
  ASSERT_TRUE(weir.reaches_standby(reader, kSum));
  const PausedReplay paused(cluster_);
  for (const std::string& sql : writes) writer.must(sql);
  for (const std::string& sql : reads) EXPECT_GT(weir.node_of(reader, sql), 0) << sql;
}

TEST_P(CausalTest, a_transaction_on_a_standby_moves_to_see_a_later_write) {
  Pgweir weir(cluster_, with("global"));
  Connection writer(weir.conninfo());
  Connection reader(weir.conninfo());
  ASSERT_TRUE(weir.reaches_standby(reader, kSum));
  reader.must("BEGIN READ ONLY"); // only the primary could lock the table's children
  EXPECT_GT(weir.node_of(reader, kSum), 0);
  const PausedReplay paused(cluster_);
  writer.must(kInsert);
  EXPECT_EQ(reader.value(kSum), direct_.value(kSum));
  reader.must("COMMIT");
  EXPECT_EQ(reader.exec("SHOW ROUTE '" + kSum + "'").rows.at(0).at(2), "NotReplayed");
}

TEST_P(CausalTest, after_a_start_everything_counts_as_written) {
  const PausedReplay paused(cluster_);
  direct_.must(kInsert);
  Pgweir weir(cluster_, with("global"));
  Connection client(weir.conninfo());
  expect_soon("the table is known", [&] {
    return client.exec("SHOW ROUTE '" + kSum + "'").rows.at(0).at(2) != "CatalogPending";
  });
  EXPECT_EQ(client.value(kSum), direct_.value(kSum));
}

TEST_P(CausalTest, a_read_waits_up_to_the_timeout) {
  Pgweir weir(cluster_, with("session", {{"causal_reads_timeout", "'30s'"}}));
  Connection client(weir.conninfo());
  ASSERT_TRUE(weir.reaches_standby(client, kSum));
  client.must(kInsert);
  ASSERT_TRUE(weir.reaches_standby(client, kSum));
  for (const int node : {1, 2}) delay_replay(cluster_, node, "200ms");
  client.must(kInsert);
  EXPECT_GT(weir.node_of(client, kSum), 0);
  EXPECT_EQ(client.value(kSum), direct_.value(kSum));

  const PausedReplay paused(cluster_);
  client.must("PGPOOL SET causal_reads_timeout = 20");
  client.must(kInsert);
  EXPECT_EQ(weir.node_of(client, kSum), 0);
  EXPECT_TRUE(weir.logged("NotReplayed"));
}

TEST_P(CausalTest, a_position_is_carried_to_another_proxy) {
  Pgweir first(cluster_, with("off"));
  Pgweir second(cluster_, with("off"));
  Connection writer(first.conninfo());
  Connection reader(second.conninfo());
  EXPECT_EQ(writer.value("SHOW pgweir.last_lsn"), "0/0");
  ASSERT_TRUE(second.reaches_standby(reader, kSum));
  {
    const PausedReplay paused(cluster_);
    writer.must(kInsert);
    const std::string lsn = writer.exec_params("SHOW pgweir.last_lsn", {}).value();
    EXPECT_NE(reader.value(kSum), direct_.value(kSum));
    reader.must("SET pgweir.min_lsn = '" + lsn + "'");
    EXPECT_EQ(reader.value(kSum), direct_.value(kSum));
    EXPECT_EQ(reader.value("SHOW pgweir.last_lsn"), lsn);
    reader.must("RESET pgweir.min_lsn");
    EXPECT_GT(second.node_of(reader, kSum), 0);
    reader.must("SET pgweir.min_lsn = '" + lsn + "'");
  }
  EXPECT_TRUE(second.reaches_standby(reader, kSum));
}

TEST_P(CausalTest, large_object_functions_are_writes) {
  Pgweir weir(cluster_, with("session"));
  Connection client(weir.conninfo());
  const std::string count = "SELECT count(*) FROM pg_largeobject_metadata";
  client.must("SELECT lo_create(0)");
  ASSERT_TRUE(weir.reaches_standby(client, count));
  const PausedReplay paused(cluster_);
  client.must("SELECT lo_create(0)");
  EXPECT_EQ(client.value(count), direct_.value(count));
}

TEST_P(CausalTest, invalid_values_are_ordinary_errors) {
  Pgweir weir(cluster_, with("session"));
  Connection client(weir.conninfo());
  const std::string invalid = "SET pgweir.min_lsn = 'nonsense'";
  EXPECT_EQ(client.exec("PGPOOL SET causal_reads = sometimes").sqlstate, "22023");
  EXPECT_EQ(client.exec(invalid).sqlstate, "22023");
  EXPECT_EQ(client.exec_params(invalid, {}).sqlstate, "22023");
  EXPECT_EQ(client.exec("SET pgweir.last_lsn = '0/1'").sqlstate, "55P02");
  ASSERT_TRUE(weir.reaches_standby(client, kSum));
  for (const std::string& first : {std::string(";"), kSum, kInsert}) {
    client.must("BEGIN");
    client.exec(first);
    EXPECT_EQ(client.exec(invalid).sqlstate, "22023") << first;
    EXPECT_EQ(client.exec(kSum).sqlstate, "25P02") << first;
    EXPECT_EQ(client.exec("COMMIT").tag, "ROLLBACK") << first;
  }
  EXPECT_TRUE(weir.reaches_standby(client, kSum));
}

TEST_P(CausalTest, the_mode_is_set_by_database_user_and_session) {
  Pgweir weir(cluster_, with("off"));
  weir.add_file("pgweir.conf", read_file(weir.config_file()) +
                                   "[databases]\napp = causal_reads=global\n* =\n"
                                   "[users]\npostgres = causal_reads=session\n");
  weir.signal(SIGHUP);
  const auto mode = [&](const std::string& user, const std::string& database) {
    return Connection(weir.conninfo(user, database)).exec("PGPOOL SHOW causal_reads").value();
  };
  expect_soon("the reload", [&] { return mode("app", "app") == "global"; });
  expect_soon("the reload", [&] { return mode("postgres", "app") == "session"; });
  EXPECT_EQ(mode("app", "app2"), "off");
  Connection client(weir.conninfo());
  ASSERT_TRUE(weir.reaches_standby(client, kSum));
  const PausedReplay paused(cluster_);
  Connection(weir.conninfo("postgres")).must(kInsert);
  EXPECT_EQ(weir.node_of(client, kSum), 0);
  client.must("PGPOOL SET causal_reads = off");
  EXPECT_GT(weir.node_of(client, kSum), 0);
}

// The sample after the commit includes WAL that the primary has no reason to flush.
TEST_P(CausalTest, an_open_transaction_does_not_keep_reads_on_the_primary) {
  Pgweir weir(cluster_, with("off"));
  Connection client(weir.conninfo());
  ASSERT_TRUE(weir.reaches_standby(client, kSum));
  client.must(kInsert);
  direct_.must("BEGIN; " + kInsert);
  client.must("PGPOOL SET causal_reads = session");
  EXPECT_TRUE(wait_until([&] { return weir.node_of(client, kSum) > 0; }, std::chrono::seconds(8)));
}

TEST_P(CausalTest, the_guarantee_holds_across_a_failover) {
  Pgweir weir(cluster_, with("session"));
  Connection client(weir.conninfo());
  client.must(kInsert);
  ASSERT_TRUE(weir.reaches_standby(client, kSum));
  const PausedReplay paused(cluster_, {2});
  client.must(kInsert);
  const std::string sum = direct_.value(kSum);
  Connection survivor(cluster_.conninfo(1));
  expect_soon("node 1 has the row", [&] { return survivor.value(kSum) == sum; });
  cluster_.stop(0);
  cluster_.promote(1);
  for (int i = 0; i < 20; ++i) EXPECT_EQ(client.value(kSum), sum);
  expect_soon("a write succeeds", [&] { return client.exec(kInsert).ok(); });
  for (int i = 0; i < 20; ++i) EXPECT_EQ(client.value(kSum), survivor.value(kSum));
}

// Writers hand their last value to readers on other connections, while one standby is delayed and
// both are paused again and again.
TEST_P(CausalTest, no_stale_read_under_stress) {
  const char* const seconds = std::getenv("WEIR_SOAK_SECONDS");
  const auto end = std::chrono::steady_clock::now() +
                   std::chrono::seconds(seconds != nullptr ? std::stoi(seconds) : 3);
  const auto running = [end] { return std::chrono::steady_clock::now() < end; };
  Pgweir weir(cluster_, with("global", {{"log_per_node_statement", "off"}}));
  Connection bystander(weir.conninfo());
  std::atomic<int> stale{0};
  const auto write_and_read = [&](int id) {
    Connection writer(weir.conninfo());
    Connection reader(weir.conninfo());
    const std::string row = " WHERE id = " + std::to_string(id);
    writer.must(id % 2 == 0 ? "SET synchronous_commit = off" : "RESET ALL");
    for (int value = 1; running(); ++value) {
      writer.must("UPDATE wide SET v = '" + std::to_string(value) + "'" + row);
      stale += reader.value("SELECT v FROM wide" + row) != std::to_string(value) ? 1 : 0;
    }
  };
  const auto route = [&](const std::string& sql) {
    return bystander.exec("SHOW ROUTE '" + sql + "'").rows.at(0);
  };
  for (const std::string sql : {"UPDATE wide SET v = v WHERE id = 1", kOther.c_str()})
    expect_soon("names", [&] { return route(sql).at(6)->find("not known") == std::string::npos; });
  expect_soon("a standby", [&] { return route(kOther).at(2) == "PlainRead"; });
  delay_replay(cluster_, 1, "50ms");
  std::vector<std::jthread> writers;
  for (int id = 1; id <= 4; ++id) writers.emplace_back(write_and_read, id);
  int reads = 0;
  bystander.must("PGPOOL SET notice_per_node_statement = on");
  for (bool pause = false; running(); pause = !pause) {
    const PausedReplay paused(cluster_, pause ? std::vector{1, 2} : std::vector<int>{});
    for (int i = 0; i < 100; ++i, ++reads) bystander.must(kOther);
  }
  writers.clear();
  EXPECT_EQ(stale, 0);
  const auto on_standby = [](const std::string& notice) {
    return notice.find("node id: 1") != std::string::npos ||
           notice.find("node id: 2") != std::string::npos;
  };
  EXPECT_GE(std::ranges::count_if(bystander.notices(), on_standby) * 100, reads * 95);
}

} // namespace
} // namespace weir::test
