// COMMITs whose primary is lost before it has answered, with resolve_commit.
#include <gtest/gtest.h>

#include <future>
#include <memory>
#include <string>

#include "test/support/lost_work.h"
#include "test/support/shown.h"

namespace weir::test {
namespace {

class CommitTest : public testing::TestWithParam<const char*> {
protected:
  void SetUp() override {
    Connection(cluster_.conninfo(0)).must("CREATE TABLE kept (id text)");
    cluster_.wait_replayed();
  }
  void start(const char* resolve) {
    weir_ = std::make_unique<Pgweir>(cluster_,
                                     Settings{{"pool_mode", std::string("'") + GetParam() + "'"},
                                              {"auto_promote", "off"},
                                              {"health_check_max_retries", "0"},
                                              {"resolve_commit", resolve},
                                              {"log_per_node_statement", "off"}});
  }
  // The commit is on node 1, and the primary waits for node 2 before it says so.
  void make_commits_wait() {
    Connection super(cluster_.conninfo(0, "postgres", "postgres"));
    super.must("ALTER SYSTEM SET synchronous_standby_names = '2 (n1, n2)'");
    super.must("SELECT pg_reload_conf()");
    expect_soon("both are waited for", [&] {
      return super.value("SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'sync'") ==
             "2";
    });
    cluster_.freeze(2);
  }
  // The answer to COMMIT, when node 0 has died and node 1 has taken its place.
  Answer lose_commit(Connection& client, bool extended) {
    client.must("BEGIN");
    client.must("INSERT INTO kept VALUES ('row')");
    auto commit = std::async(std::launch::async, [&] {
      return extended ? client.exec_params("COMMIT", {}) : client.exec("COMMIT");
    });
    Connection standby(cluster_.conninfo(1));
    expect_soon("node 1 has the row",
                [&] { return standby.value("SELECT count(*) FROM kept") == "1"; });
    cluster_.kill_hard(0);
    cluster_.promote(1);
    return commit.get();
  }

  Cluster cluster_;
  std::unique_ptr<Pgweir> weir_;
};

TEST_P(CommitTest, the_new_primary_tells_what_became_of_it) {
  start("on");
  make_commits_wait();
  Connection client(weir_->conninfo());
  const Answer answer = lose_commit(client, false);
  EXPECT_EQ(answer.tag, "COMMIT") << answer.text();
  EXPECT_EQ(client.transaction(), 'I');
  EXPECT_EQ(client.value("SELECT count(*) FROM kept"), "1");
  client.must("INSERT INTO kept VALUES ('next')");
}

TEST_P(CommitTest, in_the_extended_protocol_too) {
  start("on");
  make_commits_wait();
  Connection client(weir_->conninfo());
  const Answer answer = lose_commit(client, true);
  EXPECT_EQ(answer.tag, "COMMIT") << answer.text();
  client.must("INSERT INTO kept VALUES ('next')");
}

TEST_P(CommitTest, a_transaction_that_has_reused_its_id_proves_nothing) {
  start("on");
  Connection client(weir_->conninfo());
  client.must("INSERT INTO kept VALUES ('replicated')");
  cluster_.wait_replayed();
  Connection super(cluster_.conninfo(0, "postgres", "postgres"));
  super.must("ALTER SYSTEM SET synchronous_standby_names = 'absent'");
  super.must("SELECT pg_reload_conf()");
  for (const int node : {1, 2}) {
    Connection standby(cluster_.conninfo(node, "postgres"));
    standby.must("ALTER SYSTEM SET primary_conninfo = ''");
    standby.must("SELECT pg_reload_conf()");
  }
  expect_soon("no standby receives WAL",
              [&] { return super.value("SELECT count(*) FROM pg_stat_replication") == "0"; });
  client.must("BEGIN");
  const std::string xid = client.value("INSERT INTO kept VALUES ('lost') RETURNING txid_current()");
  auto commit = std::async(std::launch::async, [&] { return client.exec("COMMIT"); });
  expect_soon("the commit waits", [&] {
    return super.value("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'") == "1";
  });

  // Another client writes on the new primary before pgweir has checked it.
  const pid_t health = weir_->processes_named("health").at(0);
  ::kill(health, SIGSTOP);
  cluster_.kill_hard(0);
  cluster_.promote(1);
  Connection other(cluster_.conninfo(1));
  EXPECT_EQ(other.value("INSERT INTO kept VALUES ('other') RETURNING txid_current()"), xid);
  ::kill(health, SIGCONT);
  EXPECT_FALSE(commit.get().ok());
  EXPECT_EQ(loss_of(client), kInDoubt);
  EXPECT_EQ(other.value("SELECT count(*) FROM kept WHERE id = 'lost'"), "0");
}

TEST_P(CommitTest, without_it_the_client_has_to_look) {
  start("off");
  make_commits_wait();
  Connection client(weir_->conninfo());
  EXPECT_FALSE(lose_commit(client, false).ok());
  EXPECT_EQ(loss_of(client), kInDoubt);
  EXPECT_EQ(Connection(weir_->conninfo()).value("SELECT count(*) FROM kept"), "1");
}

INSTANTIATE_TEST_SUITE_P(modes, CommitTest, testing::Values("session", "transaction"),
                         [](const auto& mode) { return std::string(mode.param); });

} // namespace
} // namespace weir::test
