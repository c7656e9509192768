// Session pooling: a statement that is prepared on another connection after its columns have
// changed must fail as it would on its first connection. A driver would otherwise misread the rows.
#include <gtest/gtest.h>

#include <string>

#include "test/support/pgweir.h"
#include "test/support/raw_client.h"
#include "test/support/replay.h"
#include "test/support/shown.h"

namespace weir::test {
namespace {

using namespace msg;

class ChangedColumnsTest : public testing::Test {
protected:
  void SetUp() override {
    direct_.must("DROP TABLE IF EXISTS retyped; CREATE TABLE retyped AS SELECT 2 AS x");
    cluster_.wait_replayed();
    client_.login("app", "app");
    expect_soon("reads on a standby", [&] { return read_node() == 1; });
  }
  void TearDown() override {
    client_.ask(query("ROLLBACK"));
    direct_.must("DROP TABLE retyped");
  }

  int read_node() {
    const long before = reads_on_standby();
    client_.ask(query("SELECT x FROM retyped"));
    return reads_on_standby() > before ? 1 : 0;
  }
  long reads_on_standby() const { return std::stol(shown(weir_, 1, "select_cnt")); }
  // Only the primary gets the statement if the transaction has written, and otherwise the standby.
  void prepare_on_primary() {
    client_.ask(query("BEGIN; SELECT txid_current()"));
    prepare();
    client_.ask(query("COMMIT"));
  }
  void prepare() {
    ASSERT_TRUE(
        outline(client_.ask(parse("s", "SELECT x FROM retyped") + describe('S', "s") + sync()))
            .starts_with("1 t T Z"));
  }
  void change_type(const std::string& type) {
    direct_.must("ALTER TABLE retyped ALTER x TYPE " + type);
    cluster_.wait_replayed();
  }
  std::string run() { return outline(client_.ask(msg::bind("", "s") + execute("") + sync())); }

  const Cluster& cluster_ = Cluster::shared();
  Connection direct_{cluster_.conninfo(0)};
  Pgweir weir_{cluster_,
               {{"pool_mode", "session"},
                {"causal_reads", "off"},
                {"load_balance_repeatable_read", "on"},
                {"backend_weight2", "0"}}};
  RawClient client_{weir_.port()};
};

TEST_F(ChangedColumnsTest, an_unchanged_statement_runs_on_the_standby) {
  prepare_on_primary();
  const long before = reads_on_standby();
  expect_soon("a run there", [&] {
    EXPECT_EQ(run(), "2 D:2 C:SELECT 1 Z:I");
    return reads_on_standby() > before;
  });
}

TEST_F(ChangedColumnsTest, a_statement_from_the_primary_fails_until_it_is_prepared_again) {
  prepare_on_primary();
  change_type("float4");
  EXPECT_EQ(run(), "E:0A000 Z:I");
  EXPECT_EQ(run(), "E:0A000 Z:I");
  client_.ask(msg::close('S', "s") + sync());
  prepare();
  EXPECT_EQ(run(), "2 D:2 C:SELECT 1 Z:I");
}

TEST_F(ChangedColumnsTest, a_statement_from_the_standby_fails_on_the_primary) {
  prepare();
  change_type("float4");
  client_.ask(query("BEGIN; SELECT txid_current()"));
  const auto answer = client_.ask(msg::bind("", "s") + execute("") + sync());
  ASSERT_EQ(outline(answer), "E:0A000 Z:E");
  EXPECT_EQ(answer.at(0).field('R'), "RevalidateCachedQuery");
  client_.ask(query("ROLLBACK"));

  change_type("int");
  client_.ask(query("BEGIN; SELECT txid_current()"));
  EXPECT_EQ(run(), "2 D:2 C:SELECT 1 Z:T");
}

TEST_F(ChangedColumnsTest, it_fails_under_other_settings_too) {
  prepare();
  change_type("float4");
  client_.ask(query("SET TimeZone = 'Asia/Tokyo'"));
  client_.ask(query("BEGIN; SELECT txid_current()"));
  EXPECT_EQ(run(), "E:0A000 Z:E");
}

TEST_F(ChangedColumnsTest, it_fails_in_a_transaction_that_must_stay_on_the_standby) {
  prepare_on_primary();
  change_type("float4");
  expect_soon("a snapshot on the standby", [&] {
    client_.ask(query("ROLLBACK"));
    client_.ask(query("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY"));
    return read_node() == 1;
  });
  EXPECT_EQ(run(), "E:0A000 Z:E");
}

TEST_F(ChangedColumnsTest, a_lagging_standby_causes_no_error) {
  {
    const PausedReplay paused(cluster_);
    direct_.must("BEGIN; SET LOCAL synchronous_commit = local; "
                 "ALTER TABLE retyped ALTER x TYPE float4 USING 3; COMMIT");
    prepare_on_primary();
    EXPECT_EQ(run(), "2 D:3 C:SELECT 1 Z:I");
  }
  cluster_.wait_replayed();
  // The function call prevents a check, so only the earlier verdict could cause an error.
  const std::string count =
      parse("", "SELECT count(*) FROM retyped") + msg::bind("", "") + execute("");
  const long before = reads_on_standby();
  expect_soon("a run on the standby", [&] {
    EXPECT_EQ(outline(client_.ask(count + msg::bind("", "s") + execute("") + sync())),
              "1 2 D:1 C:SELECT 1 2 D:3 C:SELECT 1 Z:I");
    return reads_on_standby() > before;
  });
}

TEST_F(ChangedColumnsTest, it_fails_if_all_nodes_are_standbys) {
  Pgweir weir(cluster_, {{"pool_mode", "session"},
                         {"causal_reads", "off"},
                         {"backend_port0", std::to_string(cluster_.port(2))},
                         {"backend_flag0", "'ALWAYS_PRIMARY'"},
                         {"backend_weight2", "0"},
                         {"admin_users", "'postgres'"}});
  RawClient client(weir.port());
  client.login("app", "app");
  expect_soon("reads on node 1", [&] {
    client.ask(query("SELECT x FROM retyped"));
    return shown(weir, 1, "select_cnt") != "0";
  });
  client.ask(parse("s", "SELECT x FROM retyped") + describe('S', "s") + sync());
  change_type("float4");
  ASSERT_TRUE(Connection(weir.conninfo("postgres", "pgweir")).exec("DETACH NODE 1").ok());
  EXPECT_EQ(outline(client.ask(msg::bind("", "s") + execute("") + sync())), "E:0A000 Z:I");
}

} // namespace
} // namespace weir::test
