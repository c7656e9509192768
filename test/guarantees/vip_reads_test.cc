// With causal_reads = global, the clients of a pair's VIP see each other's writes.
#include "test/support/pair_fixture.h"
#include "test/support/replay.h"

namespace weir::test {
namespace {

const char* const kCount = "SELECT count(*) FROM written WHERE v = 'counted'";

class VipReadsTest : public PairTest {
protected:
  // The probe's writes would raise the position that a new holder's reads wait for.
  void make_quiet_pair() {
    make(2,
         {{"causal_reads", "global"}, {"primary_weight", "0"}, {"log_per_node_statement", "on"}});
    probe_.reset();
  }

  void write_next() {
    Connection(conninfo(vip_)).must("INSERT INTO written(v) VALUES ('counted')");
    ++acknowledged_;
  }

  // Each read has a new connection, and must see every acknowledged write.
  void read_until(const std::string& what, const std::function<bool(Connection&)>& is_enough) {
    const auto read = [&] {
      Connection client(conninfo(vip_));
      if (!client.ok()) return false;
      const Answer answer = client.exec(kCount);
      if (!answer.ok()) return false;
      EXPECT_EQ(answer.value(), std::to_string(acknowledged_)) << what;
      return is_enough(client);
    };
    expect_soon(what, read, kLong);
  }
  void read_until_on_standby() {
    read_until("a read on a standby",
               [&](Connection& client) { return weir(holder()).node_of(client, kCount) > 0; });
  }

  static bool warns_of_writes(int id) {
    return console(id, "SHOW WARNINGS").text().find("writes_without_vip") != std::string::npos;
  }

  int acknowledged_ = 0;
};

TEST_F(VipReadsTest, ANewHolderShowsTheWritesOfTheLast) {
  make_quiet_pair();
  for (const bool is_planned : {false, true}) {
    read_until_on_standby();
    const int first = holder();
    {
      const PausedReplay paused(*cluster_);
      write_next();
      is_planned ? weir(first).stop() : power_off(first);
      int reads = 0;
      read_until("reads through the new holder", [&](Connection&) { return ++reads == 50; });
      EXPECT_NE(holder(), first);
    }
    read_until_on_standby();
    start(first);
    expect_all_present();
  }
  for (const int id : {0, 1}) EXPECT_FALSE(warns_of_writes(id));
}

TEST_F(VipReadsTest, AWriteThroughTheOtherMemberIsReported) {
  make_quiet_pair();
  const int other = 1 - holder();
  Connection stray(conninfo(Network::address(other)));
  expect_soon("the warning", [&] {
    stray.must("INSERT INTO written(v) VALUES ('stray')");
    return warns_of_writes(other);
  });
  EXPECT_FALSE(warns_of_writes(1 - other));
}

} // namespace
} // namespace weir::test
