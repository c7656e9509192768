// Nothing is promoted unasked, and only FORCE or a line in the file accepts a loss.
#include "test/support/extra_server.h"
#include "test/support/replication_fixture.h"

namespace weir::test {
namespace {

using AcceptedLossTest = ReplicationFixture;

TEST_F(AcceptedLossTest, promotion_must_be_chosen_and_implies_synchronous_mode) {
  const auto warnings = [this] { return console("SHOW WARNINGS").text(); };
  start({{"auto_promote", ""}});
  expect_status("automatic_promotion", "off");
  expect_soon("the choice is missed",
              [&] { return bool(has_text(warnings(), "auto_promote_unset")); });
  configure(0, "synchronous_standby_names", "ANY 2 (n1, n2)");
  weir_->set("auto_promote", "on");
  weir_->reload();
  expect_status("detail", "it would weaken synchronous_standby_names");
  EXPECT_EQ(failover_status(*weir_, "automatic_promotion"), "blocked");
  EXPECT_EQ(list_of(0), "ANY 2 (n1, n2)");
  configure(0, "synchronous_standby_names", "");
  expect_stored("n1 n2");
  expect_status("automatic_promotion", "armed");
  expect_status("data_loss", "none");
  expect_soon("the warning ends", [&] { return !has_text(warnings(), "auto_promote_unset"); });
}

TEST_F(AcceptedLossTest, a_slot_or_subscription_keeps_failover_from_being_armed) {
  ExtraServer publisher;
  publisher.initdb();
  publisher.start({"wal_level=logical"});
  Connection(publisher.conninfo()).must("CREATE PUBLICATION feed");
  sql(0, "CREATE SUBSCRIPTION feed CONNECTION '" + publisher.conninfo() + "' PUBLICATION feed");
  start({{"auto_promote", "on"}, {"promote_startup_delay", "0"}});
  expect_status("detail", "ALTER SUBSCRIPTION ... SET (synchronous_commit = on)");
  expect_status("data_loss", "possible: a failover can skip rows of these subscriptions: feed");
  sql(0, "ALTER SUBSCRIPTION feed SET (synchronous_commit = on)");
  expect_status("automatic_promotion", "armed");
  sql(0, "SELECT pg_create_logical_replication_slot('cdc', 'pgoutput')");
  expect_status("detail", "add slots to accept_loss");
  expect_stored("n1 n2");

  weir_->stop(); // only the status file knows the slot then
  cluster_.kill_hard(0);
  weir_->start();
  expect_logged("no standby is promoted to replace node 0: a change of primary loses");
  EXPECT_TRUE(has_text(console("PROMOTE NODE 1").message, "cdc"));
  EXPECT_TRUE(is_standby(1) && is_standby(2));
  weir_->set("accept_loss", "'slots'");
  weir_->reload();
  expect_logged("has replaced node 0 as the primary");
}

TEST_F(AcceptedLossTest, a_switchover_that_loses_anything_needs_force) {
  sql(0, "CREATE UNLOGGED TABLE empty (i int); CREATE UNLOGGED TABLE carts AS SELECT 1 AS i");
  sql(0, "SELECT pg_create_logical_replication_slot('cdc', 'pgoutput')");
  start();
  std::string refusal = console("SWITCHOVER TO 1").message;
  for (const char* part : {"SWITCHOVER TO 1 FORCE", "cdc", "\"app\": public.carts."})
    EXPECT_TRUE(has_text(refusal, part));
  weir_->set("accept_loss", "'unlogged'");
  weir_->reload();
  refusal = console("SWITCHOVER TO 1").message;
  EXPECT_TRUE(has_text(refusal, "cdc"));
  EXPECT_FALSE(has_text(refusal, "carts"));
  EXPECT_TRUE(is_standby(1));
  EXPECT_TRUE(has_text(notice_of("SWITCHOVER TO 1 TIMEOUT 20 FORCE"), "cdc"));
  EXPECT_FALSE(is_standby(1));
}

TEST_F(AcceptedLossTest, a_failover_command_runs_again_when_its_standby_is_lost) {
  const std::string gate = cluster_.socket_folder() + "/go";
  const std::string promote = postgres_bin() + "/psql -h 127.0.0.1 -p %r -U postgres -d postgres " +
                              "-c \"SELECT pg_promote()\"";
  start({{"failover_command", "'while [ ! -e " + gate + " ]; do sleep 0.1; done; " +
                                  "[ %d != %P ] || " + promote + "'"},
         {"backend_promote_priority1", "2"}});
  cluster_.wait_replayed();
  cluster_.stop(0);
  expect_logged("running the failover command with node 1");
  cluster_.kill_hard(1);
  write_file(gate, "");
  expect_logged("node 2 has replaced node 0");
  EXPECT_TRUE(insert());
}

} // namespace
} // namespace weir::test
