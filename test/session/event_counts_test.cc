// The exact counts of SHOW EVENTS. A closed connection, a retry or a pin can hide a fault behind
// right answers, and here no test has an allowance for them.
#include <gtest/gtest.h>

#include "test/session/client.h"

namespace weir::test {
namespace {

using namespace std::chrono_literals;

class EventCounts : public testing::Test {
protected:
  void SetUp() override {
    warm_up(stage_);
    client_.emplace(stage_);
    work();
    events();
  }
  void work() {
    for (const char* sql : {kPlainRead, "SET work_mem = '8MB'", "BEGIN", kPlainRead,
                            "INSERT INTO audit (what) VALUES ('x')", "COMMIT", "BEGIN READ ONLY",
                            "SELECT f_stable(1)", "ROLLBACK"})
      ASSERT_EQ(client_->query(sql).find("E:"), std::string::npos) << sql;
    ASSERT_EQ(client_->query("SELECT 1 / (id - id) FROM plain"), "T E:22012 Z:I");
  }
  // Waits until the connections for lookups have closed too.
  std::string events() {
    stage_.run_for(5s);
    return stage_.proxy().take_events();
  }
  void terminate_connections(int node) {
    for (Link& link : stage_.network().links()) {
      if (link.node() == node && link.user() == Client::kUser) link.terminate();
    }
  }

  Stage stage_;
  std::optional<Client> client_;
};

TEST_F(EventCounts, ordinary_work_causes_none) {
  for (int round = 0; round < 20; ++round) {
    work();
    stage_.run_for(100ms);
  }
  EXPECT_EQ(events(), "");
}

TEST_F(EventCounts, an_idle_connection_that_the_server_ends_costs_no_retry) {
  terminate_connections(client_->node_of_read());
  stage_.run_for(1ms);
  EXPECT_GT(client_->node_of_read(), 0);
  EXPECT_EQ(events(), "opened=1 closed.server_closed=1");
}

TEST_F(EventCounts, a_read_that_loses_its_connection_is_repeated_once) {
  const int node = client_->node_of_read();
  client_->send(msg::query(kPlainRead));
  stage_.run_for(50us);
  terminate_connections(node);
  EXPECT_EQ(client_->read_reply(), "T D:row 1 C:SELECT 1 Z:I");
  EXPECT_EQ(events(), "closed.server_closed=1 retried.connection_lost=1");
}

TEST_F(EventCounts, a_temporary_table_pins_once) {
  ASSERT_EQ(client_->query("CREATE TEMP TABLE t (i int)"), "C:CREATE TABLE Z:I");
  ASSERT_EQ(client_->query("SELECT * FROM t"), "T C:SELECT 0 Z:I");
  // The new name is looked up over a connection of pgweir's own.
  EXPECT_EQ(events(), "opened=1 closed.service=1 pinned.temporary_objects=1");
}

TEST_F(EventCounts, a_slow_server_causes_none) {
  stage_.network().freeze(client_->node_of_read(), 1s);
  EXPECT_GT(client_->node_of_read(), 0);
  EXPECT_EQ(events(), "");
}

} // namespace
} // namespace weir::test
