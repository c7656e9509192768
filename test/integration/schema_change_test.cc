// A prepared statement has the types that its own client was told, whichever connection runs it.
#include <gtest/gtest.h>

#include "test/support/paths.h"
#include "test/support/raw_client.h"
#include "test/support/tenant_fixture.h"

namespace weir::test {
namespace {

// The parameter says where the DDL runs.
class SchemaChangeTest : public TenantFixture, public testing::WithParamInterface<const char*> {
protected:
  int ddl_port() const {
    return std::string_view(GetParam()) == "server" ? cluster_.port(0) : weir_->port();
  }
  static RawClient log_in(int port) {
    RawClient client(port);
    client.login("app", "app", {{"search_path", "qc"}});
    return client;
  }
  void change_to(const std::string& type) const {
    ASSERT_EQ(outline(log_in(ddl_port()).ask(msg::query("ALTER TABLE t ALTER id TYPE " + type))),
              "C:ALTER TABLE Z:I");
  }
  static std::string ask(RawClient& client, const std::string& messages) {
    return outline(client.ask(messages + msg::sync()));
  }
  static std::string prepare(const std::string& name, const std::string& sql) {
    return msg::parse(name, sql) + msg::describe('S', name);
  }
  static std::string call(const std::string& name, const Row& values = {}) {
    return msg::bind("", name, values) + msg::execute("");
  }
  void deploy(std::vector<std::string> command) const {
    SpawnOptions options;
    command.back().insert(0, source_dir() + "/test/integration/clients/");
    command.insert(command.end(), {std::to_string(weir_->port()), std::to_string(ddl_port())});
    options.argv = std::move(command);
    options.environment = {{"PGTZ", "UTC"}};
    options.as_server_user = false;
    const Output output = run(options);
    EXPECT_EQ(output.code, 0) << output.out;
  }
};

TEST_P(SchemaChangeTest, a_rolling_deployment_with_psycopg_and_asyncpg) {
  start_pool({{"default_pool_size", "3"}, {"memory_cache_enabled", "on"}});
  deploy({"/usr/bin/python3", "rolling_deployment.py"});
}

TEST_P(SchemaChangeTest, a_rolling_deployment_with_jdbc) {
  start_pool({{"default_pool_size", "3"}});
  deploy({"/usr/bin/java", "-cp", "/usr/share/java/postgresql.jar", "RollingDeployment.java"});
}

TEST_P(SchemaChangeTest, the_cache_keeps_rows_of_different_types_apart) {
  start_pool({{"memory_cache_enabled", "on"}, {"catalog_check_period", "0"}});
  RawClient old_client = log_in(weir_->port());
  RawClient new_client = log_in(weir_->port());
  ask(old_client, prepare("s", "TABLE t"));
  change_to("numeric(9, 1)");
  ask(new_client, prepare("s", "TABLE t"));
  expect_soon("a hit", [&] { return is_hit([&] { ask(new_client, call("s")); }); });
  EXPECT_EQ(ask(old_client, call("s")), "E:0A000 Z:I");
  EXPECT_EQ(ask(new_client, call("s")), "2 D:1.0 C:SELECT 1 Z:I");
}

TEST_P(SchemaChangeTest, a_pipeline_fails_at_the_changed_statement_and_goes_on) {
  start_pool({{"max_prepared_statements", "1"}, {"load_balance_mode", "off"}});
  RawClient client = log_in(weir_->port());
  ask(client, prepare("write", "INSERT INTO t VALUES (2) RETURNING id"));
  ask(client, prepare("count", "SELECT count(*) FROM t"));
  ask(client, prepare("other", "SELECT 1"));
  change_to("real");
  client.send(msg::query("SELECT 1 / 0") + call("count") + msg::flush() + call("write") +
              call("other") + msg::sync() + call("count") + msg::sync());
  EXPECT_EQ(outline(client.read_to_ready()), "E:22012 Z:I");
  EXPECT_EQ(outline(client.read_to_ready()), "2 D:1 C:SELECT 1 E:0A000 Z:I");
  EXPECT_EQ(outline(client.read_to_ready()), "2 D:1 C:SELECT 1 Z:I");
}

TEST_P(SchemaChangeTest, the_unnamed_statement_keeps_its_types_between_two_requests) {
  start_pool();
  RawClient writer = log_in(weir_->port());
  RawClient reader = log_in(weir_->port());
  ask(writer, prepare("", "UPDATE t SET id = $1"));
  ask(reader, prepare("", "TABLE t"));
  RawClient again = log_in(weir_->port());
  ask(again, prepare("", "TABLE t"));
  change_to("real");
  ask(again, msg::parse("", "TABLE t"));
  EXPECT_EQ(ask(again, call("")), "2 D:1 C:SELECT 1 Z:I");
  EXPECT_EQ(ask(writer, call("", {"1.5"})), "E:22P02 Z:I");
  EXPECT_EQ(ask(reader, call("")), "E:0A000 Z:I");
}

TEST_F(SchemaChangeTest, a_statement_is_prepared_again_before_a_large_value) {
  start_pool({{"load_balance_mode", "off"}});
  const std::string parse = msg::parse("s", "SELECT length($1)");
  const std::string request = msg::close('S', "s") + parse + call("s", {std::string(200000, 'x')});
  for (int i = 0; i < 2; ++i) {
    RawClient client = log_in(weir_->port());
    ask(client, parse);
    EXPECT_EQ(ask(client, request), "3 1 2 D:200000 C:SELECT 1 Z:I");
    EXPECT_EQ(ask(client, call("s", {std::string(200000, 'x')})), "2 D:200000 C:SELECT 1 Z:I");
  }
}

INSTANTIATE_TEST_SUITE_P(Ddl, SchemaChangeTest, testing::Values("pgweir", "server"),
                         [](const auto& place) { return std::string(place.param); });

} // namespace
} // namespace weir::test
