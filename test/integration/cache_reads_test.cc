// Which reads the query cache answers, for whom, and how operators control it.
#include <fmt/format.h>

#include <deque>

#include "test/support/cache_fixture.h"
#include "test/support/raw_client.h"
#include "test/support/statement_total.h"

namespace weir::test {
namespace {

constexpr const char* kIds = "SELECT id FROM t";

using CacheReadsTest = CacheFixture;

std::string bytes_of(const std::vector<Message>& reply) {
  std::string bytes;
  for (const Message& message : reply) bytes += message.tag + message.body;
  return bytes;
}

TEST_F(CacheReadsTest, every_form_in_every_pool_mode_gets_the_server_s_bytes) {
  const std::string sql = "SELECT id, $1::text FROM qc.t";
  const std::string end = msg::execute("") + msg::sync();
  const std::string describe = msg::describe('P', "");
  const std::string reads[] = {msg::query("SELECT id FROM qc.t"),
                               msg::parse("", sql) + msg::bind("", "", {"a"}) + describe + end,
                               msg::bind("", "s", {"a"}) + describe + end,
                               msg::bind("", "s", {"b"}) + end,
                               msg::parse("", sql) + msg::bind("", "", {"b"}) + end};
  for (const std::string mode : {"session", "transaction", "statement"}) {
    start({{"pool_mode", mode}});
    RawClient client(weir_->port());
    RawClient server(cluster_.port(0));
    const auto expect_same = [&](const std::string& request) {
      EXPECT_EQ(bytes_of(client.ask(request)), bytes_of(server.ask(request))) << mode;
    };
    server_.must("GRANT USAGE ON SCHEMA qc TO weir_trust; GRANT SELECT ON qc.t TO weir_trust");
    cluster_.wait_replayed();
    client.login("weir_trust");
    server.login("weir_trust");
    expect_same(msg::parse("s", sql) + msg::sync());
    for (const std::string& read : reads)
      expect_soon("a hit", [&] { return is_hit([&] { expect_same(read); }); });
    expect_same(msg::bind("", "", {"no server has this Parse"}) + end);
    if (mode == "statement") continue;
    expect_same(msg::query("BEGIN"));
    for (const std::string& read : reads)
      expect_soon("a hit", [&] { return is_hit([&] { expect_same(read); }); });
    expect_same(msg::query("COMMIT"));
  }
}

TEST_F(CacheReadsTest, a_transaction_uses_it_until_it_writes_or_locks) {
  start({{"load_balance_mode", "off"}});
  Connection client = connect();
  cached(client, kIds); // a name that is not looked up yet counts as a write
  for (const char* statement : {"UPDATE t SET id = id WHERE false",
                                "SELECT pg_advisory_xact_lock(1)", "SELECT id FROM t FOR UPDATE"}) {
    client.must("BEGIN");
    cached(client, kIds);
    client.must(statement);
    for (int i = 0; i < 3; ++i) EXPECT_FALSE(is_hit(client, kIds)) << statement;
    client.must("ROLLBACK");
  }
  cached(client, kIds);
  client.must("BEGIN ISOLATION LEVEL REPEATABLE READ");
  EXPECT_FALSE(is_hit(client, kIds));
  client.must("ROLLBACK; BEGIN");
  EXPECT_EQ(client.exec("SELECT 1 / 0").sqlstate, "22012");
  EXPECT_EQ(client.exec(kIds).sqlstate, "25P02");
  client.must("ROLLBACK");
  client.must("CREATE TEMP TABLE t AS SELECT 7 AS id");
  EXPECT_EQ(client.value(kIds), "7");
}

TEST_F(CacheReadsTest, settings_and_roles_have_their_own_results) {
  server_.must("DROP ROLE IF EXISTS qc_role; CREATE ROLE qc_role; GRANT qc_role TO app");
  direct_.must(R"(
    CREATE TABLE qc2.t AS SELECT 2 AS id;
    CREATE TABLE times AS SELECT timestamptz '2020-01-02 00:00+00' AS at;
    CREATE TABLE owned (who text); INSERT INTO owned VALUES ('app'), ('qc_role'), ('a'), ('b');
    ALTER TABLE owned ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
    CREATE POLICY p ON owned USING (who = coalesce(nullif(current_setting('app.tenant', true), ''), current_user));
    GRANT USAGE ON SCHEMA qc TO qc_role; GRANT SELECT ON owned TO qc_role)");
  start({{"num_init_children", "1"}});
  Connection first = connect();
  verdict(first, "SELECT set_config('app.tenant', 'b', true)"); // has the name looked up
  const std::pair<const char*, const char*> cases[] = {
      {kIds, "SET search_path = qc2"},
      {"TABLE times", "SET TimeZone = 'Asia/Tokyo'"},
      {"TABLE times", "SET DateStyle = German"},
      {"TABLE owned", "SET ROLE qc_role"},
      {"TABLE owned", "SET app.tenant = 'a'"},
      {"TABLE owned", "BEGIN; SET LOCAL app.tenant = 'a'"},
      {"TABLE owned", "BEGIN; SET LOCAL app.tenant = 'b'"},
      {"TABLE owned", "BEGIN; SELECT set_config('app.tenant', 'b', true)"},
      {"TABLE owned", "BEGIN; SET LOCAL ROLE qc_role"},
      {"SELECT current_user FROM times, (SELECT 1) one", "SET ROLE NONE; SET app.tenant = 'c'"}};
  for (const auto& [read, change] : cases) {
    Connection client = connect();
    Connection server(cluster_.conninfo(0) + " options='-c search_path=qc'");
    const std::string before = cached(client, read);
    client.must(change);
    server.must(change);
    EXPECT_EQ(client.value(read), server.value(read)) << change;
    EXPECT_EQ(cached(client, read), server.value(read)) << change;
    client.must("COMMIT");
    EXPECT_EQ(connect().value(read), before) << change;
  }
  EXPECT_EQ(connect("weir_trust").exec("TABLE qc.times").sqlstate, "42501");
  server_.must("DROP OWNED BY qc_role; DROP ROLE qc_role");
}

TEST_F(CacheReadsTest, a_transaction_with_indirect_modes_or_settings_does_not_use_it) {
  direct_.must(
      "CREATE FUNCTION set_tenant(text) RETURNS text LANGUAGE sql AS $$SELECT set_config('app.tenant', $1, true)$$");
  start({{"num_init_children", "1"},
         {"load_balance_mode", "off"},
         {"read_only_function_list", "'set_tenant,set_config'"}});
  Connection client = connect();
  cached(client, kIds);
  verdict(client, "SELECT set_tenant('a')");
  for (const char* opening :
       {"BEGIN; BEGIN ISOLATION LEVEL REPEATABLE READ",
        "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; BEGIN",
        "SET LOCAL app.tenant = 'a'; BEGIN", "BEGIN; SELECT set_tenant('a')"}) {
    client.must(opening);
    for (int i = 0; i < 3; ++i) EXPECT_FALSE(is_hit(client, kIds)) << opening;
    client.must("COMMIT");
    cached(client, kIds);
  }
}

TEST_F(CacheReadsTest, results_that_may_vary_are_not_cached_and_show_route_says_why) {
  direct_.must(R"(
    CREATE VIEW dice AS SELECT random() FROM t;
    CREATE VIEW clock AS SELECT now() FROM t;
    CREATE VIEW sample AS SELECT id FROM t TABLESAMPLE BERNOULLI (50);
    CREATE VIEW moment AS SELECT 'now'::text::timestamptz FROM t;
    CREATE FUNCTION rolls() RETURNS float8 STABLE LANGUAGE sql AS 'SELECT random()';
    CREATE FUNCTION one() RETURNS int VOLATILE LANGUAGE sql AS 'SELECT 1';
    CREATE FUNCTION loud() RETURNS int STABLE LANGUAGE plpgsql AS $$BEGIN RAISE NOTICE 'x'; RETURN 1; END$$;
    CREATE SEQUENCE ids; CREATE UNLOGGED TABLE fast AS SELECT 1;
    CREATE TABLE unsafe AS SELECT 1; CREATE VIEW over_unsafe AS TABLE unsafe)");
  start({{"cache_unsafe_memqcache_table_list", "'uns.fe'"}, {"load_balance_mode", "off"}});
  Connection client = connect();
  const std::pair<const char*, const char*> cases[] = {
      {"SELECT random() FROM t", "random uses the clock, random numbers"},
      {"SELECT now() FROM t", "it uses the clock"},
      {"SELECT 'today'::date FROM t", "it uses the clock"},
      {"SELECT id FROM t TABLESAMPLE SYSTEM (50)", "system uses"},
      {"TABLE dice", "dice uses"},
      {"TABLE clock", "clock uses"},
      {"TABLE sample", "sample uses"},
      {"TABLE moment", "moment uses"},
      {"SELECT rolls() FROM t", "rolls uses"},
      {"SELECT one() FROM t", "one uses"},
      {"SELECT count(*) FROM pg_class", "pg_class may read system catalogs"},
      {"TABLE ids", "ids needs the primary"},
      {"TABLE fast", "fast needs the primary"},
      {"TABLE over_unsafe", "unsafe is in cache_unsafe"},
      {"SELECT 1", "it reads no table"},
      {"SELECT id FROM t FOR UPDATE", "not a single SELECT"},
      {"/*pgweir: primary*/ TABLE t", "routing hint"},
      {"/*No Query Cache*/ TABLE t", "NO QUERY CACHE"},
      {"SELECT loud() FROM t", "can be cached"}}; // but its reply has a notice
  for (const auto& [sql, reason] : cases) {
    EXPECT_PRED2(contains, verdict(client, sql), reason);
    for (int i = 0; i < 3; ++i) client.must(sql);
  }
  for (int i = 0; i < 3; ++i) client.exec_params("SELECT $1::timestamptz FROM t", {"now"});
  EXPECT_EQ(counter("num_cache_hits"), 0);
  cached(client, "/*FORCE QUERY CACHE*/ TABLE dice");
}

TEST_F(CacheReadsTest, the_hint_forces_caching_although_comments_are_not_allowed) {
  start({{"allow_sql_comments", "off"}});
  Connection client = connect();
  cached(client, "/*FORCE QUERY CACHE*/SELECT count(*) FROM t WHERE now() IS NOT NULL");
}

TEST_F(CacheReadsTest, a_listed_unlogged_table_is_cached_and_invalidated) {
  direct_.must("CREATE UNLOGGED TABLE fast AS SELECT 1 AS id");
  start({{"cache_safe_memqcache_table_list", "'fast'"}});
  Connection client = connect();
  cached(client, "TABLE fast");
  client.must("UPDATE fast SET id = 2");
  EXPECT_EQ(client.value("TABLE fast"), "2");
}

TEST_F(CacheReadsTest, a_hit_needs_no_connection_and_one_client_fetches_for_all) {
  start({{"load_balance_mode", "off"}, {"num_init_children", "1"}, {"default_pool_size", "1"}});
  Connection holder = connect();
  cached(holder, kIds);
  holder.must("BEGIN");
  holder.must("SELECT 1");
  std::deque<Connection> clients;
  for (int i = 0; i < 5; ++i) EXPECT_EQ(clients.emplace_back(connect()).value(kIds), "1");
  const long misses = counter("num_selects");
  for (Connection& client : clients) PQsendQuery(client.raw(), "SELECT id AS other FROM t");
  Connection console(weir_->conninfo("postgres", "pgweir"));
  expect_soon("all wait", [&] {
    const Answer shown = console.exec("SHOW CLIENTS");
    return std::ranges::count_if(shown.rows, [](const Row& row) {
             return std::ranges::count(row, "waiting") > 0;
           }) == 5;
  });
  holder.must("COMMIT");
  for (Connection& client : clients)
    EXPECT_EQ(to_answer(ResultPtr(PQgetResult(client.raw())).get()).value(), "1");
  EXPECT_EQ(counter("num_selects"), misses + 1);
  EXPECT_EQ(statement_total(*weir_, "cache_hits"), counter("num_cache_hits"));
}

TEST_F(CacheReadsTest, its_size_is_limited) {
  start({{"memqcache_total_size", "200kB"},
         {"memqcache_maxcache", "100kB"},
         {"num_init_children", "1"}});
  Connection client = connect();
  const auto padded = [](int size) { return fmt::format("SELECT repeat('x', {}) FROM t", size); };
  EXPECT_EQ(cached(client, padded(90'000)).size(), 90'000U);
  for (int i = 0; i < 3; ++i) EXPECT_FALSE(is_hit(client, padded(110'000)));
  for (int i = 0; i < 50; ++i) cached(client, padded(10'000 + i));
  EXPECT_LE(counter("used_cache_entries_size"), 200 * 1024);
  EXPECT_GT(counter("num_cache_entries"), 15);
}

TEST_F(CacheReadsTest, commands_remove_results) {
  start({{"num_init_children", "1"}}); // a client that moves finds another cache
  Connection client = connect();
  cached(client, kIds);
  cached(client, "TABLE t");
  Connection other = connect();
  other.must("PGPOOL SET CACHE DELETE 'TABLE t'");
  EXPECT_EQ(other.notices().size(), 1U);
  EXPECT_TRUE(is_hit(client, kIds));
  EXPECT_FALSE(is_hit(client, "TABLE t"));
  Connection console(weir_->conninfo("postgres", "pgweir"));
  console.must("RECONNECT");
  expect_soon("an empty cache", [&] { return counter("num_cache_entries") == 0; });
}

TEST_F(CacheReadsTest, can_be_set_for_a_database_or_user) {
  start(
      {{"memory_cache_enabled", "off"}},
      "[databases]\napp = memory_cache_enabled=on\n[users]\npostgres = memory_cache_enabled=off\n");
  Connection client = connect();
  Connection admin = connect("postgres");
  cached(client, kIds);
  for (int i = 0; i < 3; ++i) EXPECT_FALSE(is_hit(admin, kIds));
  EXPECT_EQ(verdict(admin, kIds), "");
}

} // namespace
} // namespace weir::test
