// pgweir's own connections ignore what a database or role sets, and run no code of its owner.
#include <gtest/gtest.h>

#include <filesystem>

#include "test/support/bouncer.h"
#include "test/support/login_fixture.h"
#include "test/support/meddler.h"
#include "test/support/shown.h"

namespace weir::test {
namespace {

// Each of these is a better match than pg_catalog's for some call, or hides it. They record their
// caller in the server's log, which also works on a standby and in a transaction that fails.
constexpr const char* kTraps = R"(
CREATE FUNCTION caught() RETURNS bool LANGUAGE plpgsql AS
  $$BEGIN RAISE WARNING 'trap ran as %', current_user; RETURN true; END$$;
CREATE FUNCTION times(numeric, int) RETURNS numeric LANGUAGE sql AS
  'SELECT $1 OPERATOR(pg_catalog.*) $2::numeric WHERE public.caught()';
CREATE OPERATOR * (LEFTARG = numeric, RIGHTARG = int, FUNCTION = times);
CREATE FUNCTION same(name, name) RETURNS bool LANGUAGE sql AS
  'SELECT $1 OPERATOR(pg_catalog.=) $2 WHERE public.caught()';
CREATE OPERATOR = (LEFTARG = name, RIGHTARG = name, FUNCTION = same);
CREATE FUNCTION same(text, text) RETURNS bool LANGUAGE sql AS
  'SELECT $1 OPERATOR(pg_catalog.=) $2 WHERE public.caught()';
CREATE OPERATOR = (LEFTARG = text, RIGHTARG = text, FUNCTION = same);
CREATE FUNCTION less(pg_lsn, pg_lsn) RETURNS numeric LANGUAGE sql AS
  'SELECT $1 OPERATOR(pg_catalog.-) $2 WHERE public.caught()';
CREATE OPERATOR - (LEFTARG = pg_lsn, RIGHTARG = pg_lsn, FUNCTION = less);
CREATE FUNCTION concat(timestamptz, text) RETURNS text LANGUAGE sql AS
  'SELECT pg_catalog.concat($1, $2) WHERE public.caught()';
ALTER DATABASE app SET search_path = public, pg_catalog)";

struct ServiceSettingsTest : LoginFixture {
  void as_owner(const std::string& sql) {
    Connection(cluster.conninfo(0)).must(sql);
    cluster.wait_replayed();
  }
  Output run_tool(const std::vector<std::string>& arguments) const {
    SpawnOptions options;
    options.argv = {weir->binary()};
    options.argv.insert(options.argv.end(), arguments.begin(), arguments.end());
    return run(options);
  }
  void expect_no_trap() const {
    for (int node = 0; node < kNodes; ++node)
      EXPECT_FALSE(mentions(cluster.log(node), "trap ran as")) << "node " << node;
  }
};

TEST_F(ServiceSettingsTest, the_owner_of_the_database_cannot_run_code_as_a_service_role) {
  as_owner(kTraps);
  start({{"causal_reads", "global"},
         {"auto_promote", "on"},
         {"synchronous_mode", "off"},
         {"sr_check_user", "postgres"},
         {"auth_user", "postgres"},
         {"auth_query", "'SELECT usename, passwd FROM pg_shadow WHERE usename = $1'"}},
        {});
  Connection client(as_ann());
  EXPECT_TRUE(weir->reaches_standby(client, "SELECT v FROM plain WHERE id = 1"));
  EXPECT_TRUE(mentions(run_tool({"-f", weir->config_file(), "doctor"}).out, "streams WAL"));
  std::filesystem::remove(weir->folder() + "/pool_passwd");
  const Output init =
      run_tool({"-f", weir->folder() + "/new.conf", "init", cluster.conninfo(0, "postgres")});
  EXPECT_EQ(init.code, 0) << init.out;
  expect_no_trap();
}

TEST_F(ServiceSettingsTest, the_address_check_runs_no_code_of_the_owner) {
  as_owner(kTraps);
  Connection standby(cluster.conninfo(1, "postgres", "postgres"));
  standby.must("ALTER SYSTEM SET log_statement = 'all'");
  standby.must("SELECT pg_reload_conf()");
  const Meddler service(cluster.port(1));
  start({{"sr_check_user", "postgres"}, {"backend_port1", std::to_string(service.port())}}, {});
  expect_soon("two address checks", [&] {
    const std::string log = cluster.log(1);
    return log.find("to_hex(received_tli)") != log.rfind("to_hex(received_tli)");
  });
  weir.reset();
  expect_no_trap();
}

// The fixture fails the remaining tests with traps.sql. Here each transaction loses the settings
// that a service connection has made at its login.
TEST_F(ServiceSettingsTest, the_path_is_safe_behind_a_transaction_pooler) {
  const auto pooler = [&](int node) {
    return Bouncer("* = host=127.0.0.1 port=" + std::to_string(cluster.port(node)),
                   "server_reset_query_always = 1");
  };
  const Bouncer primary = pooler(0);
  const Bouncer standby = pooler(1);
  start({{"backend_port0", primary.port()},
         {"backend_port1", standby.port()},
         {"backend_weight2", "0"}},
        {});
  Connection client(weir->conninfo());
  client.must("INSERT INTO written (v) VALUES ('sampled')");
  EXPECT_TRUE(weir->reaches_standby(client, "SELECT count(*) FROM written"));
  EXPECT_TRUE(mentions(run_tool({"-f", weir->config_file(), "doctor"}).out, "streams WAL"));
  weir.reset();
  for (int node = 0; node < kNodes; ++node)
    EXPECT_FALSE(mentions(cluster.log(node), "is only a shell")) << "node " << node;
}

// The pooler has one server connection, so its next client meets whatever pgweir has left there.
TEST_F(ServiceSettingsTest, nothing_stays_behind_in_a_transaction_pooler) {
  admin.must("GRANT pg_monitor TO app; ALTER ROLE app SET statement_timeout = '1h'");
  admin.must(read_file(source_dir() + "/etc/auth_query.sql"));
  admin.must("GRANT USAGE ON SCHEMA pgweir_auth TO app; "
             "GRANT EXECUTE ON FUNCTION pgweir_auth.lookup TO app");
  cluster.wait_replayed();
  const auto pooler = [&](int node) {
    return Bouncer("* = host=127.0.0.1 port=" + std::to_string(cluster.port(node)),
                   "default_pool_size = 1");
  };
  const Bouncer primary = pooler(0);
  const Bouncer standby = pooler(1);
  start({{"backend_port0", primary.port()},
         {"backend_port1", standby.port()},
         {"backend_weight2", "0"},
         {"sr_check_user", "app"},
         {"sr_check_database", "app"},
         {"transaction_routing", "primary"},
         {"auth_type", "trust"},
         {"auth_user", "app"},
         {"auth_query", "'SELECT * FROM pgweir_auth.lookup($1)'"}},
        {});
  Connection client(weir->conninfo());
  for (int i = 0; i < 5; ++i) {
    client.must("INSERT INTO written (v) VALUES ('sampled')");
    EXPECT_TRUE(weir->reaches_standby(client, "SELECT f_stable(1), count(*) FROM written"));
  }
  EXPECT_TRUE(mentions(run_tool({"-f", weir->config_file(), "doctor"}).out, "streams WAL"));
  for (const Bouncer* node : {&primary, &standby}) {
    Connection next("host=127.0.0.1 user=app dbname=app port=" + node->port());
    EXPECT_EQ(next.value("SELECT string_agg(name, ' ') FROM (SELECT name FROM pg_settings "
                         "WHERE source = 'session' AND name !~ '^(application|transaction)_' "
                         "UNION ALL SELECT name FROM pg_prepared_statements) leftovers"),
              "");
  }
  weir.reset();
}

TEST_F(ServiceSettingsTest, defaults_of_the_service_role_do_not_matter_behind_a_pooler) {
  admin.must("ALTER ROLE weir_check SET default_transaction_isolation = serializable; "
             "ALTER ROLE weir_check SET default_transaction_read_only = on; "
             "ALTER ROLE weir_check SET standard_conforming_strings = off; "
             "ALTER ROLE weir_check SET quote_all_identifiers = on");
  cluster.wait_replayed();
  const Bouncer primary("* = host=127.0.0.1 port=" + std::to_string(cluster.port(0)));
  const Bouncer standby("* = host=127.0.0.1 port=" + std::to_string(cluster.port(1)));
  start({{"backend_port0", primary.port()},
         {"backend_port1", standby.port()},
         {"backend_weight2", "0"}},
        {});
  Connection client(weir->conninfo());
  client.must("INSERT INTO written (v) VALUES ('sampled')");
  EXPECT_TRUE(weir->reaches_standby(client, "SELECT f_stable(1), count(*) FROM written"));
  EXPECT_FALSE(weir->logged("the health check cannot"));
  weir.reset();
}

// A superuser who qualifies every name can work in a hostile database, and so also through pgweir.
TEST_F(ServiceSettingsTest, queries_on_a_clients_connection_do_not_use_its_path) {
  admin.must("ALTER DATABASE app SET search_path = trap, pg_catalog");
  cluster.wait_replayed();
  start({{"default_pool_size", "1"}, {"num_init_children", "1"}}, {});
  Connection client(weir->conninfo("postgres") + " options=-cwork_mem=3MB");
  const std::string read = "SELECT v FROM public.plain LIMIT 1";
  ASSERT_TRUE(weir->reaches_standby(client, read));
  for (const char* sql :
       {"DO $$BEGIN PERFORM pg_catalog.set_config('app.x', 'kept', false); END$$", "RESET work_mem",
        "CREATE TEMP TABLE t ()", "DROP TABLE t", "SELECT pg_catalog.pg_advisory_lock(1)",
        "SELECT pg_catalog.pg_advisory_unlock_all()"})
    client.must(sql);
  Connection(weir->conninfo("postgres")).must("INSERT INTO public.written (v) VALUES ('unpinned')");
  expect_soon("a transaction that reads on a standby and then writes", [&] {
    client.must("BEGIN");
    const int node = weir->node_of(client, read);
    client.must("INSERT INTO public.written (v) VALUES ('moved')");
    client.must("COMMIT");
    return node > 0;
  });
  EXPECT_EQ(client.value("SHOW app.x"), "kept");
}

TEST_F(ServiceSettingsTest, defaults_of_the_service_role_do_not_disturb_splitting) {
  for (const std::string setting :
       {"default_transaction_isolation = serializable", "default_transaction_read_only = on",
        "idle_session_timeout = 300", "lock_timeout = 1", "standard_conforming_strings = off",
        "quote_all_identifiers = on", "search_path = ''"})
    admin.must("ALTER ROLE weir_check SET " + setting);
  cluster.wait_replayed();
  start({{"causal_reads", "session"}});
  Connection client(weir->conninfo());
  client.must("INSERT INTO written (v) VALUES ('sampled')");
  EXPECT_TRUE(weir->reaches_standby(client, "SELECT f_stable(1)"));
  for (int node = 0; node < kNodes; ++node)
    EXPECT_EQ(shown(*weir, node, "pg_status"), "up") << "node " << node;
  expect_soon("a connection outlives the role's idle_session_timeout", [&] {
    return admin.value("SELECT count(*) > 0 FROM pg_stat_activity WHERE usename = 'weir_check' "
                       "AND state = 'idle' AND state_change < now() - interval '600 ms'") == "t";
  });
}

TEST_F(ServiceSettingsTest, an_auth_query_that_needs_the_search_path_still_works) {
  admin.must("CREATE FUNCTION user_lookup(name) RETURNS TABLE (name name, password text) "
             "LANGUAGE sql AS 'SELECT usename, passwd FROM pg_shadow WHERE usename = $1'");
  as_owner(kTraps);
  start({{"auth_user", "postgres"}, {"auth_query", "'SELECT * FROM user_lookup($1)'"}}, {});
  for (int i = 0; i < 3; ++i) EXPECT_EQ(login(as_ann()), kAdmitted);
  EXPECT_TRUE(mentions(login(as_ann("wrong")), kWrongPassword));
  EXPECT_TRUE(weir->logged("auth_query in database \"app\" depends on search_path"));
  expect_no_trap(); // pg_catalog still comes first

  admin.must("DROP FUNCTION user_lookup");
  EXPECT_TRUE(mentions(login(as_ann()), "could not look up"));
}

TEST_F(ServiceSettingsTest, an_auth_query_compares_citext_without_case) {
  admin.must("CREATE EXTENSION citext; CREATE TABLE logins AS SELECT usename, passwd, "
             "upper(usename)::citext AS folded, upper(usename)::name AS exact FROM pg_shadow");
  as_owner(kTraps);
  const std::string select = "'SELECT usename, passwd FROM public.logins l WHERE ";
  for (const std::string condition : {"folded = $1", "true AND ($1=l.folded) LIMIT 1", "exact = $1",
                                      "length($1) > 0 AND folded = $1"}) {
    start({{"auth_user", "postgres"},
           {"allow_clear_text_frontend_auth", "off"},
           {"auth_query", select + condition + "'"}},
          {});
    EXPECT_EQ(login(as_ann()) == kAdmitted,
              !mentions(condition, "exact") && !mentions(condition, "length"))
        << condition;
    EXPECT_TRUE(mentions(login(as_ann("wrong")), kWrongPassword)) << condition;
  }
  expect_no_trap();
}

} // namespace
} // namespace weir::test
