// A reload or a console command discards only what it has changed.
#include <gtest/gtest.h>

#include "test/support/cache_fixture.h"

namespace weir::test {
namespace {

constexpr const char* kCount = "SELECT count(*) FROM t";

struct ReloadEffectsTest : CacheFixture {
  void start(Settings settings = {}) {
    settings["num_init_children"] = "1"; // a client that moves finds another cache
    CacheFixture::start(settings);
  }
  Connection console() const { return Connection(weir_->conninfo("postgres", "pgweir")); }
  std::string first(const std::string& command, const std::string& name) const {
    const Answer answer = console().exec(command);
    const auto column = std::ranges::find(answer.columns, name) - answer.columns.begin();
    return answer.rows.at(0).at(static_cast<std::size_t>(column)).value_or("");
  }
  std::string primary_entry() const {
    return "host=127.0.0.1 port=" + std::to_string(cluster_.port(0));
  }
};

TEST_F(ReloadEffectsTest, unrelated_commands_keep_the_results) {
  start();
  Connection victim = connect();
  expect_soon("a suspended client", [&] { return first("SHOW POOL_PROCESSES", "asleep") == "1"; });
  Connection client = connect();
  cached(client, kCount);
  console().must("SET default_pool_size = 7");
  console().must("KILL_CLIENT " + std::to_string(PQbackendPID(victim.raw())));
  EXPECT_FALSE(victim.exec("SELECT 1").ok());
  EXPECT_TRUE(is_hit(client, kCount));
  weir_->reload();
  EXPECT_FALSE(is_hit(client, kCount));
}

TEST_F(ReloadEffectsTest, a_changed_entry_loses_its_results) {
  const std::string entry = "[databases]\nalias";
  start({{entry, primary_entry() + " dbname=app connect_query='SET search_path=qc'"}});
  Connection changed(weir_->conninfo("app", "alias"));
  EXPECT_EQ(cached(changed, "/*FORCE QUERY CACHE*/ SELECT current_setting('search_path')"), "qc");
  weir_->set(entry, primary_entry() + " dbname=app connect_query='SET search_path=qc2'");
  weir_->reload();
  EXPECT_EQ(changed.value("/*FORCE QUERY CACHE*/ SELECT current_setting('search_path')"), "qc2");
}

TEST_F(ReloadEffectsTest, a_new_idle_limit_reaches_a_suspended_client) {
  start();
  Connection client = connect();
  expect_soon("a suspended client", [&] { return first("SHOW POOL_PROCESSES", "asleep") == "1"; });
  console().must("SET client_idle_limit = 1");
  expect_soon("the disconnect", [&] { return PQconsumeInput(client.raw()) == 0; });
}

TEST_F(ReloadEffectsTest, a_listener_is_disconnected_when_its_database_moves) {
  start({{"shared_listen", "on"}});
  Connection client = connect();
  client.must("LISTEN moved");
  weir_->set("[databases]\napp", primary_entry() + " dbname=app2");
  weir_->reload();
  expect_soon("the disconnect", [&] { return PQconsumeInput(client.raw()) == 0; });
}

TEST_F(ReloadEffectsTest, a_session_pool_and_the_nodes_share_writes_and_ddl_by_table) {
  direct_.must("CREATE TABLE other (id int)");
  start({{"[databases]\nalias", primary_entry() + " dbname=app pool_mode=session"}});
  Connection on_host(weir_->conninfo("app", "alias") + " options='-c search_path=qc'");
  Connection on_nodes = connect();
  on_host.must("INSERT INTO other VALUES (2)");
  // The first use of a name counts as a write.
  for (Connection* client : {&on_host, &on_nodes, &on_host}) cached(*client, kCount);
  on_host.must("INSERT INTO other VALUES (3)");
  EXPECT_TRUE(is_hit(on_host, kCount));
  EXPECT_TRUE(is_hit(on_nodes, kCount));
  on_nodes.must("CREATE RULE copy AS ON INSERT TO other DO ALSO INSERT INTO qc.t VALUES (NEW.id)");
  cached(on_nodes, kCount);
  on_host.must("INSERT INTO other VALUES (4)");
  EXPECT_EQ(on_nodes.value(kCount), "2");
}

} // namespace
} // namespace weir::test
