// A pin lasts as long as its state, and one that is only a precaution gives way (rules 35 and 36).
#include <gtest/gtest.h>

#include <memory>

#include "test/support/held_for.h"
#include "test/support/pgweir.h"
#include "test/support/session_objects.h"

namespace weir::test {
namespace {

const std::string kTenant = "SELECT coalesce(current_setting('app.tenant', true), '')";
const std::string kPrimary = "/*NO LOAD BALANCE*/ ";

int occurrences(const std::string& text, const std::string& part) {
  int count = 0;
  for (std::size_t at = text.find(part); at != std::string::npos; at = text.find(part, at + 1))
    ++count;
  return count;
}

class PinsEndTest : public testing::Test {
protected:
  static void SetUpTestSuite() { make_session_objects(Cluster::shared()); }

  static Settings one_connection(Settings changes = {}) {
    changes.insert({{"pool_mode", "transaction"},
                    {"num_init_children", "1"},
                    {"default_pool_size", "1"},
                    {"query_wait_timeout", "20"},
                    {"uncertain_pin_timeout", "20"},
                    {"admin_users", "'postgres'"}});
    return changes;
  }
  static bool has_no_pin(const Pgweir& weir) {
    return wait_until([&] { return held_for(weir) == "nothing"; });
  }

  const Cluster& cluster_ = Cluster::shared();
};

TEST_F(PinsEndTest, an_uncertain_pin_gives_way_and_keeps_the_visible_state) {
  const Pgweir weir(cluster_, one_connection());
  Connection owner(weir.conninfo());
  Connection other(weir.conninfo());
  for (int i = 0; i < 2; ++i) {
    owner.must("SELECT state_runs('SET app.tenant = ''seven''; SET work_mem = ''3MB''')");
    EXPECT_EQ(owner.value(kTenant), "seven") << "no client waits";
    EXPECT_EQ(other.value(kPrimary + kTenant), "");
    EXPECT_EQ(other.value("SHOW work_mem"), "4MB");
    EXPECT_EQ(owner.value("SHOW work_mem"), "3MB");
  }
  EXPECT_EQ(occurrences(weir.log(), "cannot determine how function \"state_runs\" changes"), 1);
}

TEST_F(PinsEndTest, clients_of_all_children_are_served) {
  const Pgweir weir(cluster_, one_connection({{"num_init_children", "3"}}));
  std::vector<std::unique_ptr<Connection>> clients;
  for (int i = 0; i < 8; ++i) {
    Connection& client = *clients.emplace_back(std::make_unique<Connection>(weir.conninfo()));
    EXPECT_EQ(client.value(kPrimary + kTenant), "");
    client.must("SELECT state_names('app.tenant', 'seven')");
  }
}

TEST_F(PinsEndTest, certain_state_does_not_give_way) {
  const Pgweir weir(cluster_, one_connection());
  Connection owner(weir.conninfo());
  Connection other(weir.conninfo());
  owner.must("SELECT state_runs('CREATE TEMP TABLE kept (x int); SET app.tenant = ''seven''')");
  ASSERT_EQ(PQsendQuery(other.raw(), (kPrimary + kTenant).c_str()), 1);
  EXPECT_TRUE(wait_until([&] { return held_for(weir) == "temporary objects may exist"; }));
  EXPECT_EQ(owner.value(kTenant), "seven");
  owner.must("DROP TABLE kept");
  const ResultPtr result(PQgetResult(other.raw()));
  EXPECT_EQ(to_answer(result.get()).value(), "");
}

TEST_F(PinsEndTest, a_statement_that_code_has_prepared_survives_a_later_probe) {
  const Pgweir weir(cluster_, one_connection());
  Connection owner(weir.conninfo());
  owner.must("DO $$BEGIN PREPARE own AS SELECT 'private'; END$$");
  owner.must("CREATE TEMP TABLE gone ()");
  owner.must("DROP TABLE gone");
  EXPECT_TRUE(wait_until([&] { return held_for(weir).find("PREPARE") != std::string::npos; }))
      << held_for(weir);
  EXPECT_EQ(owner.value("EXECUTE own"), "private");
}

TEST_F(PinsEndTest, a_seed_and_a_timeout_of_zero_keep_the_connection) {
  for (const auto& [timeout, sql] : {std::pair("20", "SELECT setseed(0.5)"),
                                     {"0", "SELECT state_names('app.tenant', 'seven')"}}) {
    const Pgweir weir(cluster_, one_connection({{"uncertain_pin_timeout", timeout},
                                                {"query_wait_timeout", "1"}}));
    Connection owner(weir.conninfo());
    Connection other(weir.conninfo());
    owner.must(sql);
    EXPECT_EQ(other.exec(kPrimary + "SELECT 1").sqlstate, "53300") << sql;
  }
}

TEST_F(PinsEndTest, code_of_a_known_kind_neither_pins_nor_leaks) {
  const Pgweir weir(cluster_, one_connection({{"uncertain_pin_timeout", "0"}}));
  Connection owner(weir.conninfo());
  Connection other(weir.conninfo());
  const auto executes = [](const std::string& expression) {
    return "DO $$BEGIN EXECUTE " + expression + "; END$$";
  };
  for (const std::string& sql : std::vector<std::string>{
           executes("'EXPLAIN ' || lower('SELECT 1')"),
           executes("'EXPLAIN ' || reverse('''neves'' = tnanet.ppa TES ;1 TCELES')"),
           executes("format('DROP TABLE IF EXISTS old_%s', md5('x'))"),
           executes("replace('DROP TABLE IF EXISTS x', 'x', 'pins_end_none')"),
           "SELECT array_in('{1}', 23, -1) IS NULL",
           "CREATE TABLE moved (); SELECT state_runs('SET app.tenant = 7'); DROP TABLE moved"}) {
    SCOPED_TRACE(sql);
    owner.must(sql);
    ASSERT_TRUE(has_no_pin(weir)) << held_for(weir);
    EXPECT_EQ(other.value(kPrimary + kTenant), "");
  }
}

TEST_F(PinsEndTest, a_temporary_function_that_is_dropped_at_once_does_not_pin) {
  Pgweir weir(cluster_, one_connection({{"uncertain_pin_timeout", "0"}}));
  Connection owner(weir.conninfo());
  Connection other(weir.conninfo());
  owner.must("CREATE OR REPLACE FUNCTION pg_temp.once(OUT response text) AS $$BEGIN "
             "response := set_config('app.tenant', 'seven', false); END$$ LANGUAGE plpgsql;"
             "SELECT * FROM pg_temp.once(); DROP FUNCTION IF EXISTS pg_temp.once()");
  ASSERT_TRUE(has_no_pin(weir)) << held_for(weir);
  EXPECT_EQ(other.value(kPrimary + kTenant), "");
  EXPECT_EQ(owner.value(kTenant), "seven");
  EXPECT_TRUE(weir.reaches_standby(owner, "SELECT v FROM plain WHERE id = 1"));
}

TEST_F(PinsEndTest, an_unreadable_catalog_still_pools_and_is_logged_once) {
  Connection super(cluster_.conninfo(0, "postgres"));
  super.exec("DROP DATABASE IF EXISTS unreadable WITH (FORCE)");
  super.must("CREATE DATABASE unreadable");
  Connection(cluster_.conninfo(0, "postgres", "unreadable"))
      .must("CREATE TABLE t (x int); GRANT ALL ON t TO app; REVOKE SELECT ON pg_proc FROM PUBLIC");
  {
    const Pgweir weir(cluster_, one_connection({{"sr_check_user", "app"}}));
    std::vector<std::unique_ptr<Connection>> clients;
    for (int i = 0; i < 3; ++i) {
      clients.push_back(std::make_unique<Connection>(weir.conninfo("app", "unreadable")));
      clients.back()->must("INSERT INTO t VALUES (1)");
      EXPECT_EQ(clients.back()->value("SELECT count(*) FROM t"), std::to_string(i + 1));
    }
    EXPECT_EQ(occurrences(weir.log(), "cannot look up the code that the session has run"), 1);
    EXPECT_TRUE(weir.logged("permission denied for table pg_proc"));
  }
  super.must("DROP DATABASE unreadable WITH (FORCE)");
}

} // namespace
} // namespace weir::test
