// Random faults of members and servers while clients write through the VIP, with synchronous
// replication. WEIR_FAULTS=SEED:COUNT sets the seed and the faults per topology; the default is
// 1:5.
#include <random>

#include "test/support/vip_fixture.h"
#include "test/support/writers.h"

namespace weir::test {
namespace {

class RandomFaults : public VipFixture, public testing::WithParamInterface<int> {
protected:
  // The only writable server; -1 during a failover.
  int primary() const {
    int found = -1;
    for (int node = 0; node < kNodes; ++node) {
      if (sql(node, "SELECT pg_is_in_recovery()") != "f") continue;
      EXPECT_EQ(std::exchange(found, node), -1) << "two servers are writable";
    }
    return found;
  }
  void expect_healthy() {
    expect_all_present();
    expect_soon(
        "both standbys stream",
        [this] {
          const int node = primary();
          return node >= 0 &&
                 sql(node, "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'") ==
                     "2";
        },
        kLong);
    for (int id = 0; id < members(); ++id) {
      expect_soon(
          "every node is in use",
          [id] {
            const Answer nodes = console(id, "SHOW POOL_NODES");
            return nodes.ok() && std::ranges::all_of(nodes.rows, [](const Row& row) {
                     return row.at(3) != "down" && row.at(4) == "up";
                   });
          },
          kLong);
    }
  }

  void member_fault(unsigned kind, int id) {
    static constexpr std::array kNames{"crash", "power-off", "freeze", "cut", "stop"};
    const bool holds = id == holder();
    const std::string what =
        std::string(kNames.at(kind)) + (holds ? " of the holder" : " of another member");
    if (kind == 0) crash(id);
    if (kind == 1) power_off(id);
    if (kind == 2) signal_machine(id, SIGSTOP);
    if (kind == 3) network_->unplug(id);
    if (kind == 4) weir(id).stop(SIGTERM);
    const int other = (id + 1) % members();
    if (holds)
      expect_soon(
          "a takeover", [&] { return observer_->holder() != id; }, kLong);
    expect_soon(
        "it is missed",
        [&] {
          const Answer states = console(other, "SHOW POOL_WATCHDOG");
          const auto state = states.ok() ? states.rows.at(static_cast<std::size_t>(id)).at(4) : "";
          return state == "LOST" || state == "SHUTDOWN";
        },
        kLong);
    expect_served(what);
    if (kind == 2) return signal_machine(id, SIGCONT);
    kind == 3 ? network_->plug(id) : start(id);
  }

  void server_fault(unsigned kind, int member) {
    const int old = primary();
    const int standby = (old + 1) % kNodes;
    if (kind == 0) {
      cluster_->kill_hard(standby);
      expect_served("crash of a standby");
      return cluster_->start(standby);
    }
    if (kind == 1) {
      // The old primary stays up, so it is stopped before the two are compared.
      const Answer answer = console(member, "SWITCHOVER TO " + std::to_string(standby));
      if (!answer.ok())
        return static_cast<void>(std::printf("refused: %s\n", answer.text().c_str()));
    }
    if (kind == 2 && members() > 2) power_off(member);
    cluster_->kill_hard(old);
    expect_soon(
        "a new primary", [this] { return primary() >= 0; }, kLong);
    expect_served(kind == 1                ? "switchover"
                  : weir(member).running() ? "crash of the primary"
                                           : "crash of the primary and a member");
    if (!weir(member).running()) start(member);
    cluster_->rebuild(old, primary());
  }
};

TEST_P(RandomFaults, NoAcknowledgedRowIsLostOrDuplicated) {
  unsigned seed = 1;
  int count = 5;
  if (const char* set = std::getenv("WEIR_FAULTS"))
    ASSERT_EQ(std::sscanf(set, "%u:%d", &seed, &count), 2);
  std::mt19937 random(seed + static_cast<unsigned>(GetParam()));
  make(GetParam());
  sql(0, "CREATE TABLE fault_rows (id text); ALTER TABLE fault_rows OWNER TO app");
  for (int node = 0; node < kNodes; ++node) {
    sql(node, "ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (n0, n1, n2)'");
    sql(node, "ALTER SYSTEM SET synchronous_commit = on");
    sql(node, "SELECT pg_reload_conf()");
  }
  expect_soon("commits wait", [this] {
    return sql(0, "SELECT min(sync_state) FROM pg_stat_replication") == "quorum";
  });
  Writers writers(conninfo(vip_), "fault_rows", 2, std::chrono::milliseconds(20));
  for (int fault = 0; fault < count && !HasFailure(); ++fault) {
    SCOPED_TRACE(testing::Message() << "seed " << seed << ", fault " << fault);
    writers.expect_progress("the repair");
    expect_healthy();
    expect_served("the repair");
    const auto kind = static_cast<unsigned>(random() % 9);
    const auto any = static_cast<int>(random() % static_cast<unsigned>(members()));
    kind < 5 ? member_fault(kind, random() % 2 == 0 ? holder() : any) : server_fault(kind - 5, any);
  }
  writers.expect_progress("the last fault");
  writers.stop();
  EXPECT_EQ(writers.compare(cluster_->conninfo(primary())), "");
  std::printf("%d acknowledged rows\n", writers.written());
}
INSTANTIATE_TEST_SUITE_P(members, RandomFaults, testing::Values(2, 3),
                         testing::PrintToStringParamName());

} // namespace
} // namespace weir::test
