// Three pgweirs on machines of their own and a client that reaches them by the virtual address,
// while machines die, freeze and lose their links. At no moment do two of them have the address,
// and the client is served again.
#include <gtest/gtest.h>

#include <array>
#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "test/support/network.h"
#include "test/support/pgweir.h"
#include "test/support/vip_observer.h"

namespace weir::test {
namespace {

using Clock = std::chrono::steady_clock;
using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr int kMachines = 3;
constexpr int kClient = kMachines;
constexpr seconds kLong{90}; // the machine may be busy: how long it takes is told, not judged

// Connects and writes again and again.
class Visitor {
public:
  Visitor(const Network& network, std::string conninfo)
      : network_(network), conninfo_(std::move(conninfo)), thread_([this] { visit(); }) {}
  ~Visitor() {
    done_ = true;
    thread_.join();
  }
  Visitor(const Visitor&) = delete;
  Visitor& operator=(const Visitor&) = delete;

  int served() const { return served_; }
  // Since the last call: the longest time between two that were served.
  double longest_pause() { return longest_ms_.exchange(0) / 1000.0; }

private:
  void visit() {
    const InNetwork inside(network_.fd(kClient));
    auto last = Clock::now();
    while (!done_) {
      try {
        Connection client(conninfo_);
        if (client.exec("CREATE TEMP TABLE visited (i int)").ok()) {
          const auto now = Clock::now();
          const auto pause =
              std::chrono::duration_cast<milliseconds>(now - std::exchange(last, now)).count();
          if (served_ > 0 && pause > longest_ms_) longest_ms_ = static_cast<int>(pause);
          ++served_;
        }
      } catch (const std::exception&) {
      }
      std::this_thread::sleep_for(milliseconds(50));
    }
  }
  const Network& network_;
  const std::string conninfo_;
  std::atomic<bool> done_{false};
  std::atomic<int> served_{0};
  std::atomic<int> longest_ms_{0};
  std::thread thread_;
};

class TakeoverTest : public testing::Test {
protected:
  void SetUp() override {
    if (const std::string why = Network::why_not(); !why.empty()) GTEST_SKIP() << why;
    if (std::system("command -v etcd >/dev/null") != 0)
      GTEST_SKIP() << "there is no etcd (Debian package etcd-server)";
    network_ = std::make_unique<Network>(kMachines + 1);
    for (int machine = 0; machine < kMachines; ++machine) make(machine);
    for (int machine = 0; machine < kMachines; ++machine) start(machine);
    observer_ = std::make_unique<VipObserver>(*network_, kMachines, vip_);
    // Who waits for an answer of a machine that is gone finds out only by asking whether it is
    // there.
    visitor_ = std::make_unique<Visitor>(
        *network_,
        "host=" + vip_ +
            " port=9999 user=app dbname=app connect_timeout=2 keepalives_idle=1 keepalives_interval=1 keepalives_count=3");
    expect_served("the start");
  }
  void TearDown() override {
    visitor_.reset();
    if (observer_ != nullptr) {
      EXPECT_LE(observer_->most(), 1) << "two machines had the address at the same time";
      EXPECT_GT(observer_->looks(), 0);
    }
    observer_.reset();
  }

  void make(int machine) {
    // The servers are reached by their Unix sockets, which links between machines do not matter to.
    Settings settings{{"listen_addresses", "'*'"},      {"port", "9999"},
                      {"auth_type", "trust"}, // the clients are on another machine
                      {"use_watchdog", "on"},           {"wd_authkey", "'a secret of the tests'"},
                      {"delegate_ip", "'" + vip_ + "'"}};
    for (int node = 0; node < kNodes; ++node)
      settings["backend_hostname" + std::to_string(node)] = "'" + cluster_.socket_folder() + "'";
    for (int other = 0; other < kMachines; ++other) {
      settings["hostname" + std::to_string(other)] = "'" + Network::address(other) + "'";
      settings["wd_port" + std::to_string(other)] = "9000";
    }
    weir(machine) = std::make_unique<Pgweir>(cluster_, settings, Pgweir::Unstarted{});
    weir(machine)->add_file("pgpool_node_id", std::to_string(machine) + "\n");
  }
  void start(int machine, bool sets_addresses = true) {
    SpawnOptions how;
    how.sets_addresses = sets_addresses;
    weir(machine)->launch({}, network_->in(machine, how));
  }
  std::unique_ptr<Pgweir>& weir(int machine) {
    return weirs_.at(static_cast<std::size_t>(machine));
  }

  void expect_served(const std::string& after) {
    const int before = visitor_->served();
    expect_soon(
        "clients are served after " + after, [&] { return visitor_->served() > before + 1; },
        kLong);
    std::printf("%s: at most %.1f s without service\n", after.c_str(), visitor_->longest_pause());
  }
  int leader() {
    expect_soon(
        "somebody has the address", [&] { return observer_->holder() >= 0; }, kLong);
    return observer_->holder();
  }
  // pgweir and its etcd on that machine.
  std::vector<pid_t> all_of(int machine) { return process_tree(weir(machine)->pid()); }
  void signal_all(int machine, int number) {
    for (const pid_t pid : all_of(machine)) ::kill(pid, number);
  }

  const std::string vip_ = Network::free_address(0);
  Cluster cluster_;
  std::unique_ptr<Network> network_;
  std::array<std::unique_ptr<Pgweir>, kMachines> weirs_;
  std::unique_ptr<VipObserver> observer_;
  std::unique_ptr<Visitor> visitor_;
};

TEST_F(TakeoverTest, FromAMachineThatDies) {
  const int first = leader();
  signal_all(first, SIGKILL);
  expect_soon(
      "another has it", [&] { return observer_->holder() >= 0 && observer_->holder() != first; },
      kLong);
  expect_served("the death of the leader's machine");
  start(first);
  expect_served("its return");
}

TEST_F(TakeoverTest, FromAMachineThatFreezes) {
  const int first = leader();
  const std::vector<pid_t> frozen = all_of(first);
  for (const pid_t pid : frozen) ::kill(pid, SIGSTOP);
  expect_soon(
      "another has it", [&] { return observer_->holder() >= 0 && observer_->holder() != first; },
      kLong);
  expect_served("the leader froze");
  for (const pid_t pid : frozen) ::kill(pid, SIGCONT);
  expect_served("it thawed");
}

TEST_F(TakeoverTest, FromAMachineThatIsCutOff) {
  const int first = leader();
  network_->unplug(first);
  expect_soon(
      "another has it", [&] { return observer_->holder() >= 0 && observer_->holder() != first; },
      kLong);
  expect_served("the leader's cable was pulled");
  network_->plug(first);
  expect_served("it is back in its place");
}

// It still sends, and the others hear it, but nothing comes back.
TEST_F(TakeoverTest, FromAMachineThatHearsNobody) {
  const int first = leader();
  for (int other = 0; other < kMachines; ++other) {
    if (other != first) network_->deafen(first, other);
  }
  expect_soon(
      "another has it", [&] { return observer_->holder() >= 0 && observer_->holder() != first; },
      kLong);
  expect_served("the leader went deaf");
  network_->hear_all(first);
  expect_served("it hears again");
}

TEST_F(TakeoverTest, NobodyMindsWhoFollows) {
  const int first = leader();
  const int other = (first + 1) % kMachines;
  for (int times = 0; times < 3; ++times) {
    network_->unplug(other);
    expect_served("a follower's cable was pulled");
    network_->plug(other);
    expect_served("it is back in its place");
  }
  EXPECT_EQ(observer_->holder(), first);
}

TEST_F(TakeoverTest, FromAPgweirThatIsStopped) {
  const int first = leader();
  weir(first)->stop();
  expect_soon(
      "another has it", [&] { return observer_->holder() >= 0 && observer_->holder() != first; },
      kLong);
  expect_served("the leader was stopped");
}

TEST_F(TakeoverTest, FromALeaderThatMayNotSetTheAddress) {
  const int first = leader();
  const int unable = (first + 1) % kMachines;
  weir(unable)->stop();
  weir(unable)->set("wd_priority", "9");
  start(unable, false);
  ASSERT_TRUE(weir(unable)->wait_ready());
  expect_soon(
      "it is back",
      [&] {
        return Connection(weir(unable)->socket_conninfo() + " port=9999")
            .exec("CREATE TEMP TABLE t ()")
            .ok();
      },
      kLong);
  weir(first)->stop();
  expect_soon(
      "the third has it", [&] { return observer_->holder() == (first + 2) % kMachines; }, kLong);
  EXPECT_TRUE(weir(unable)->logged("could not acquire the virtual IP"));
}

} // namespace
} // namespace weir::test
