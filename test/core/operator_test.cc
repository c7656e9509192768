// PCP commands, and changes of the primary while clients write.
#include "test/core/installation.h"
#include "test/support/provoked_events.h"
#include "test/support/writers.h"

namespace weir::test {
namespace {

class Operator : public Installation {
protected:
  void expect_failover(int member = 0) {
    const auto is_over = [&] { return primary(member) > 0; };
    expect_soon("a standby is promoted", is_over, kElection);
  }
  void expect_no_lost_row(Writers& writers, int member = 0) {
    writers.expect_progress("the change");
    writers.stop();
    EXPECT_EQ(writers.compare(cluster_.conninfo(primary(member), "postgres")), "");
  }

  static constexpr std::chrono::milliseconds kThinkTime{20};
};

TEST_F(Operator, pcp_detaches_and_attaches_a_standby) {
  start();
  const char* read = "SELECT v FROM plain WHERE id = 1";
  EXPECT_EQ(run_pcp(weir(), {"pcp_node_count"}).out, "3\n");
  ASSERT_EQ(run_pcp(weir(), {"pcp_detach_node", "-n", "1"}).code, 0);
  EXPECT_NE(run_pcp(weir(), {"pcp_node_info", "-n", "1"}).out.find(" down "), std::string::npos);
  for (int i = 0; i < 20; ++i) {
    Connection client(conninfo());
    EXPECT_NE(weir().node_of(client, read), 1);
  }
  ASSERT_EQ(run_pcp(weir(), {"pcp_attach_node", "-n", "1"}).code, 0);
  expect_soon("a read on the standby", [&] {
    Connection client(conninfo());
    return weir().node_of(client, read) == 1;
  });
}

TEST_F(Operator, a_switchover_fails_no_write) {
  start();
  provoke("@detach");
  Writers writers(conninfo(), "rows", 2, kThinkTime);
  writers.expect_progress("the start");
  const Answer answer = console("SWITCHOVER TO 1");
  ASSERT_TRUE(answer.ok()) << answer.text();
  expect_failover();
  expect_no_lost_row(writers);
  EXPECT_EQ(writers.errors(), (std::map<std::string, int>{}));
}

TEST_F(Operator, a_failover_loses_no_acknowledged_write) {
  start();
  Writers writers(conninfo(), "rows", 2, kThinkTime);
  writers.expect_progress("the start");
  cluster_.kill_hard(0);
  expect_failover();
  expect_no_lost_row(writers);
}

TEST_F(Operator, three_watchdog_members_promote_one_standby) {
  start("", 3);
  Writers writers(conninfo(2), "rows", 2, kThinkTime);
  writers.expect_progress("the start");
  cluster_.kill_hard(0);
  for (int member = 0; member < 3; ++member) {
    expect_failover(member);
    EXPECT_EQ(primary(member), primary(0));
  }
  expect_no_lost_row(writers);
  Connection other_standby(cluster_.conninfo(3 - primary(), "postgres"));
  EXPECT_EQ(other_standby.value("SELECT pg_is_in_recovery()"), "t");
}

} // namespace
} // namespace weir::test
