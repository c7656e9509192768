// Whatever changes a result must invalidate it (rule 40).
#include <fmt/format.h>

#include <csignal>

#include "test/support/cache_fixture.h"
#include "test/support/replay.h"

namespace weir::test {
namespace {

constexpr const char* kCount = "SELECT count(*) FROM t";
// The shared cluster would make the commit wait for the standbys.
constexpr const char* kUnreplicatedInsert =
    "BEGIN; SET LOCAL synchronous_commit = local; INSERT INTO t VALUES (2); COMMIT";

class CacheWritesTest : public CacheFixture {
protected:
  void expect_change(Connection& reader, Connection& writer, const std::string& read,
                     const std::string& write) {
    const std::string before = cached(reader, read);
    writer.must(write);
    const std::string after = direct_.exec(read).text();
    EXPECT_EQ(reader.exec(read).text(), after) << write;
    EXPECT_NE(direct_.exec(read).value(), before) << write;
  }
  void wait_for_sleeper() {
    expect_soon("the write runs", [&] {
      return server_.value("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'") ==
             "1";
    });
  }
  // The cache must have no older result once the server has the new one.
  void expect_count_follows_server(Connection& reader, const std::string& count) {
    expect_soon("the commit", [&] { return direct_.value(kCount) == count; });
    EXPECT_EQ(reader.value(kCount), count);
  }
};

TEST_F(CacheWritesTest, every_path_of_a_write) {
  direct_.must(R"(
    CREATE SEQUENCE ids START 2;
    CREATE TABLE inbox (id int);
    CREATE FUNCTION add() RETURNS void LANGUAGE sql AS $$INSERT INTO t VALUES (nextval('ids'))$$;
    CREATE FUNCTION deliver() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM add(); RETURN NEW; END';
    CREATE TRIGGER deliver BEFORE INSERT ON inbox FOR EACH ROW EXECUTE FUNCTION deliver();
    CREATE PROCEDURE add_and_commit() LANGUAGE plpgsql AS 'BEGIN PERFORM add(); COMMIT; END';
    CREATE FUNCTION total() RETURNS bigint STABLE LANGUAGE sql AS 'SELECT count(*) FROM t';
    CREATE TABLE child (id int REFERENCES t ON DELETE CASCADE); INSERT INTO child VALUES (1);
    CREATE VIEW v AS SELECT id FROM t;
    CREATE MATERIALIZED VIEW m AS SELECT id FROM t;
    CREATE TABLE p (id int) PARTITION BY LIST (id); CREATE TABLE p1 PARTITION OF p DEFAULT)");
  start({{"load_balance_mode", "off"}});
  Connection reader = connect();
  Connection writer = connect();
  const std::string insert = "INSERT INTO t VALUES (nextval('ids'))";
  const std::pair<std::string, std::string> cases[] = {
      {kCount, insert},
      {kCount, "INSERT INTO inbox VALUES (0)"},
      {kCount, "INSERT INTO v VALUES (nextval('ids'))"},
      {kCount, "SELECT add()"},
      {kCount, "DO 'BEGIN PERFORM add(); END'"},
      {kCount, "DO $$BEGIN EXECUTE 'SELECT ad' || chr(100) || '()'; END$$"},
      {kCount, "CALL add_and_commit()"},
      {kCount, "SELECT 1; " + insert},
      {kCount, "BEGIN; " + insert + "; COMMIT"},
      {kCount, "WITH w AS (" + insert + ") SELECT 1"},
      {kCount, "EXPLAIN ANALYZE " + insert},
      {kCount, "PREPARE w AS " + insert + "; EXECUTE w"},
      {kCount,
       "MERGE INTO t USING (SELECT -1) s (id) ON s.id = t.id WHEN NOT MATCHED THEN INSERT VALUES (s.id)"},
      {"SELECT count(*) FROM v", insert},
      {"SELECT total()", insert},
      {"SELECT count(*) FROM child", "DELETE FROM t WHERE id = 1"},
      {"SELECT count(*) FROM p", "INSERT INTO p1 VALUES (1)"},
      {"SELECT count(*) FROM p1", "INSERT INTO p VALUES (1)"},
      {"SELECT count(*) FROM m", "REFRESH MATERIALIZED VIEW m"},
      {"SELECT count(*) FROM p", "TRUNCATE p1"},
      {"SELECT count(*) FROM v", "CREATE OR REPLACE VIEW v AS SELECT id FROM t WHERE false"},
  };
  const bool has_merge = PQserverVersion(writer.raw()) >= 150000;
  for (const auto& [read, write] : cases) {
    if (has_merge || !write.starts_with("MERGE")) expect_change(reader, writer, read, write);
  }
}

TEST_F(CacheWritesTest, a_write_to_another_table_keeps_the_result) {
  direct_.must("CREATE TABLE other (id int)");
  start({{"num_init_children", "1"}}); // a client that moves finds another cache
  Connection client = connect();
  cached(client, "SELECT count(*) FROM other");
  cached(client, kCount);
  client.must("INSERT INTO other VALUES (1)");
  EXPECT_TRUE(is_hit(client, kCount));
}

TEST_F(CacheWritesTest, ddl_counts_at_a_chained_commit) {
  direct_.must("CREATE TABLE other (id int); CREATE VIEW v AS SELECT id FROM other");
  start({{"load_balance_mode", "off"}, {"catalog_check_period", "0"}});
  Connection reader = connect();
  Connection admin = connect();
  cached(reader, kCount);
  cached(reader, "SELECT count(*) FROM v");
  admin.must("BEGIN; CREATE OR REPLACE VIEW v AS SELECT id FROM t; COMMIT AND CHAIN");
  expect_change(reader, reader, "SELECT count(*) FROM v", "INSERT INTO t VALUES (2)");
}

TEST_F(CacheWritesTest, revoke_and_role_changes) {
  server_.must("DROP ROLE IF EXISTS qc_readers; CREATE ROLE qc_readers; GRANT qc_readers TO app; "
               "CREATE TABLE qc.secret AS SELECT 1; GRANT SELECT ON qc.secret TO qc_readers");
  start({{"pool_mode", "session"}});
  Connection reader = connect();
  Connection admin = connect("postgres");
  Connection elsewhere(weir_->conninfo("postgres", "postgres"));
  cached(reader, "TABLE secret");
  admin.must("REVOKE SELECT ON secret FROM qc_readers");
  EXPECT_EQ(reader.exec("TABLE secret").sqlstate, "42501");
  admin.must("GRANT SELECT ON secret TO qc_readers");
  cached(reader, "TABLE secret");
  elsewhere.must("REVOKE qc_readers FROM app");
  EXPECT_EQ(reader.exec("TABLE secret").sqlstate, "42501");
  server_.must("DROP TABLE qc.secret; DROP ROLE qc_readers");
}

TEST_F(CacheWritesTest, a_commit_counts_before_its_reply) {
  direct_.must("CREATE PROCEDURE slow() LANGUAGE plpgsql AS "
               "'BEGIN INSERT INTO t VALUES (2); COMMIT; PERFORM pg_sleep(60); END'");
  start({{"load_balance_mode", "off"}});
  Connection reader = connect();
  Connection writer = connect();
  verdict(writer, "SELECT 1");
  cached(reader, kCount);
  PQsendQuery(writer.raw(), "CALL slow()");
  expect_count_follows_server(reader, "2");
  EXPECT_FALSE(is_hit(reader, kCount));
  server_.must("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE query = 'CALL slow()'");
  EXPECT_EQ(cached(reader, kCount), "2");
}

TEST_F(CacheWritesTest, a_commit_whose_client_or_child_has_gone) {
  start({{"load_balance_mode", "off"}, {"num_init_children", "2"}});
  const auto start_write = [&](Connection& writer, int id) {
    writer.must("BEGIN");
    writer.must(fmt::format("INSERT INTO t VALUES ({})", id));
    PQsendQuery(writer.raw(), "SELECT pg_sleep(0.5); COMMIT");
    wait_for_sleeper();
  };
  {
    Connection reader = connect();
    cached(reader, kCount);
    {
      Connection writer = connect();
      start_write(writer, 2);
    }
    for (int i = 0; i < 3; ++i) reader.must(kCount);
    expect_count_follows_server(reader, "2");
  }
  Connection writer = connect();
  cached(writer, kCount);
  start_write(writer, 3);
  weir_->allow_crashes();
  const std::vector<pid_t> children = weir_->processes_named("child");
  for (const pid_t child : children) ::kill(child, SIGKILL);
  expect_soon("a new child", [&] { return connect().exec(kCount).ok(); });
  Connection reader = connect();
  for (int i = 0; i < 3; ++i) reader.must(kCount);
  expect_count_follows_server(reader, "3");
}

TEST_F(CacheWritesTest, an_outside_write_is_missed_only_briefly) {
  constexpr std::chrono::milliseconds kLimit{300};
  start({{"memqcache_max_staleness", "300"}, {"primary_weight", "1"}});
  Connection reader = connect();
  cached(reader, kCount);
  direct_.must("INSERT INTO t VALUES (2)");
  const auto committed = std::chrono::steady_clock::now();
  cluster_.wait_replayed();
  expect_soon("the new row", [&] {
    const auto asked = std::chrono::steady_clock::now();
    const bool is_new = reader.value(kCount) == "2";
    EXPECT_TRUE(is_new || asked - committed <= kLimit);
    return is_new;
  });
}

TEST_F(CacheWritesTest, a_result_outlives_the_limit_while_no_transaction_ends) {
  start({{"memqcache_max_staleness", "400"}, {"load_balance_mode", "off"}});
  Connection reader = connect();
  cached(reader, kCount);
  auto missed_at = std::chrono::steady_clock::now();
  expect_soon("only hits for twice the limit", [&] {
    if (!is_hit(reader, kCount)) missed_at = std::chrono::steady_clock::now();
    return std::chrono::steady_clock::now() - missed_at > std::chrono::milliseconds(800);
  });
}

TEST_F(CacheWritesTest, a_lagging_standby_supplies_no_result) {
  start({{"causal_reads", "off"}, {"backend_weight2", "0"}});
  Connection client = connect();
  cached(client, kCount);
  std::optional<PausedReplay> paused(cluster_);
  client.must(kUnreplicatedInsert);
  for (int i = 0; i < 20; ++i) EXPECT_FALSE(is_hit(client, kCount));
  EXPECT_EQ(client.value(kCount), "1");
  paused.reset();
  EXPECT_EQ(cached(client, kCount), "2");
}

TEST_F(CacheWritesTest, a_later_read_on_a_standby_is_not_older_than_a_cached_one) {
  start({{"causal_reads", "session"}, {"backend_weight2", "0"}, {"num_init_children", "1"}});
  Connection writer = connect();
  Connection reader = connect();
  cached(reader, kCount);
  std::optional<PausedReplay> paused(cluster_);
  writer.must(kUnreplicatedInsert);
  EXPECT_EQ(cached(writer, kCount), "2");
  EXPECT_EQ(reader.value(kCount), "2");
  EXPECT_EQ(reader.value("SELECT max(id) FROM t"), "2");
}

TEST_F(CacheWritesTest, an_entry_with_its_own_host_and_the_nodes_see_each_other_s_writes) {
  start({},
        fmt::format("[databases]\nown = host=127.0.0.1 port={} dbname=app\n", cluster_.port(0)));
  Connection nodes = connect();
  Connection own(weir_->conninfo("app", "own") + " options='-c search_path=qc'");
  expect_change(own, nodes, kCount, "INSERT INTO t VALUES (2)");
  expect_change(nodes, own, kCount, "INSERT INTO t VALUES (3)");
  expect_change(own, own, kCount, "INSERT INTO t VALUES (4)");
}

TEST_F(CacheWritesTest, strict_reads_and_min_lsn_bypass_it) {
  start({{"num_init_children", "1"}});
  Connection reader = connect();
  Connection strict = connect();
  Connection after = connect();
  strict.must("PGPOOL SET causal_reads = strict");
  cached(reader, kCount);
  direct_.must("INSERT INTO t VALUES (2)");
  EXPECT_EQ(strict.value(kCount), "2");
  after.must("SET pgweir.min_lsn = '" + server_.value("SELECT pg_current_wal_insert_lsn()") + "'");
  EXPECT_EQ(after.value(kCount), "2");
  EXPECT_FALSE(is_hit(after, kCount));
}

} // namespace
} // namespace weir::test
