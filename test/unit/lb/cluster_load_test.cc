// Runs ClusterLoad and place_read() in a seeded simulation. Each server has one processor and a
// queue, the clients are divided between two children, and every read must see every write.
#include "lb/cluster_load.h"

#include <gtest/gtest.h>

#include <deque>
#include <numeric>
#include <random>

#include "lb/scheduler.h"
#include "test/unit/lb/cluster.h"

namespace weir::lb {
namespace {

constexpr std::int64_t kSecond = 1'000'000;
constexpr std::int64_t kWork = 2'000; // of a statement, so a server runs 500 a second

struct Workload {
  int clients = 48;
  std::int64_t pause = 0; // mean, between the statements of a client
  double writes = 0;
  std::int64_t lag = 0;
};

struct Tally {
  std::array<int, 5> reads{};
  int statements = 0;
  int long_waits = 0;
  int moves = 0;

  double share(std::size_t node) const {
    return reads.at(node) / std::reduce(reads.begin(), reads.end(), 0.0);
  }
};

class Simulation {
public:
  Simulation(unsigned seed, const std::vector<double>& weights, const Workload& load)
      : view_(cluster(weights)), load_(load), random_(seed) {
    for (unsigned proxy = 0; proxy < 2; ++proxy) proxies_.emplace_back(2 * seed + proxy);
    for (int i = 0; i < load.clients; ++i)
      pause(clients_.emplace_back(Client{proxies_.at(static_cast<std::size_t>(i % 2))}));
    run(kSecond);
  }

  void set_slowness(std::size_t node, double slowness) { slowness_.at(node) = slowness; }
  Tally run(std::int64_t duration) {
    for (const std::int64_t end = now_ + duration; now_ < end;) {
      const auto event = events_.extract(events_.begin());
      now_ = event.key();
      event.mapped()();
    }
    return std::exchange(tally_, {});
  }

private:
  struct Client {
    ClusterLoad& proxy;
    int node = -1;
  };

  double unit() { return std::uniform_real_distribution(0.0, 1.0)(random_); }

  void pause(Client& client) {
    events_.emplace(now_ + std::llround(2 * unit() * static_cast<double>(load_.pause)),
                    [&] { unit() < load_.writes ? execute(client, 0, false) : read(client); });
  }

  void read(Client& client) {
    const int node = client.proxy.assign(view_, NodeSet{}.set(), client.node, now_).node;
    tally_.moves += std::exchange(client.node, node) != node ? 1 : 0;
    const std::int64_t wait = written_at_ + load_.lag - now_;
    if (node == 0 || wait <= 0) return execute(client, node, true);
    const std::int64_t usual = client.proxy.usual_times().find(1, now_);
    std::vector<StandbyOption> standbys;
    for (int id = 1; id < view_.count; ++id)
      standbys.push_back({id, Lack::Write, wait, client.proxy.node(id).cost(usual, now_)});
    const Placement placed =
        place_read({.assigned = node, .usual_time = usual},
                   {0, client.proxy.node(0).cost(usual, now_), view_.at(0).weight > 0}, standbys);
    if (!placed.waits()) return execute(client, placed.node, true);
    tally_.long_waits += wait > 5 * kWork ? 1 : 0;
    events_.emplace(now_ + wait, [&, node] { execute(client, node, true); });
  }

  void execute(Client& client, int node, bool is_read) {
    const auto index = static_cast<std::size_t>(node);
    NodeLoad& load = client.proxy.node(node);
    for (ClusterLoad& other : proxies_) {
      if (&other != &client.proxy) load.set_running_elsewhere(other.node(node).running());
    }
    const int concurrency = load.on_start();
    if (is_read) load.on_read_start(now_);
    std::int64_t& free_at = free_at_.at(index);
    free_at =
        std::max(free_at, now_) + std::llround(kWork * slowness_.at(index) * (0.7 + 0.6 * unit()));
    events_.emplace(free_at, [&, index, is_read, concurrency, began = now_] {
      const std::int64_t usual =
          is_read ? client.proxy.usual_times().add(1, now_ - began, now_) : 0;
      if (usual != 0) load.on_read_end(now_ - began, usual, concurrency, now_);
      load.on_end();
      ++tally_.statements;
      tally_.reads.at(index) += is_read ? 1 : 0;
      if (!is_read) written_at_ = now_;
      pause(client);
    });
  }

  shmem::NodeView view_;
  Workload load_;
  std::mt19937 random_;
  std::deque<ClusterLoad> proxies_;
  std::deque<Client> clients_;
  std::multimap<std::int64_t, std::function<void()>> events_;
  std::array<double, 5> slowness_{1, 1, 1, 1, 1};
  std::array<std::int64_t, 5> free_at_{};
  std::int64_t now_ = kSecond;
  std::int64_t written_at_ = 0;
  Tally tally_;
};

class ReadSimulation : public testing::TestWithParam<unsigned> {};
INSTANTIATE_TEST_SUITE_P(seeds, ReadSimulation, testing::Values(1U, 2U, 3U),
                         testing::PrintToStringParamName());

TEST_P(ReadSimulation, FewClientsFollowTheWeightsAndRarelyMove) {
  for (const int clients : {1, 4}) {
    const Tally tally = Simulation(GetParam(), {1, 2, 5}, {clients, 10'000}).run(30 * kSecond);
    EXPECT_NEAR(tally.share(0), 0.125, 0.02);
    EXPECT_NEAR(tally.share(2), 0.625, 0.02);
    EXPECT_LT(tally.moves, tally.statements / 20);
  }
}

// Some servers are saturated and the others half idle, so only the queues differ.
TEST_P(ReadSimulation, AQueueDoesNotChangeTheShares) {
  for (const int clients : {4, 48, 150}) {
    const Tally tally = Simulation(GetParam(), {1, 2, 2}, {clients}).run(10 * kSecond);
    EXPECT_NEAR(tally.share(0), 0.2, 0.02) << clients;
    EXPECT_NEAR(tally.share(2), 0.4, 0.02) << clients;
    EXPECT_NEAR(Simulation(GetParam(), {2, 1, 1}, {clients}).run(10 * kSecond).share(0), 0.5, 0.02);
  }
}

// If the reads swung between the nodes, some intervals would have idle servers.
TEST_P(ReadSimulation, LaggingStandbysCarryTheLoadSteadily) {
  for (const std::vector<double>& weights : {std::vector<double>{1, 1, 1}, {1, 1, 1, 1, 1}}) {
    const auto servers = static_cast<int>(weights.size());
    Simulation simulation(GetParam(), weights, {20 * servers, 0, 0.1, 20'000});
    for (int i = 0; i < 20; ++i) EXPECT_GT(simulation.run(kSecond / 5).statements, 90 * servers);
  }
}

TEST_P(ReadSimulation, AnIdlePrimaryAnswersAtOnceUntilOthersLoadIt) {
  Simulation simulation(GetParam(), {0, 1, 1}, {8, 200'000, 0.2, 50'000});
  const Tally idle = simulation.run(30 * kSecond);
  EXPECT_LT(idle.long_waits, idle.statements / 100);
  simulation.set_slowness(0, 40);
  EXPECT_LT(simulation.run(60 * kSecond).share(0), idle.share(0) / 3);
  simulation.set_slowness(0, 1);
  simulation.run(20 * kSecond);
  EXPECT_NEAR(simulation.run(30 * kSecond).share(0), idle.share(0), 0.1);
}

TEST_P(ReadSimulation, ClientsLeaveASlowStandbyAndReturnGradually) {
  Simulation simulation(GetParam(), {0, 1, 1}, {16, 60'000});
  simulation.set_slowness(2, 50);
  simulation.run(3 * kSecond);
  const Tally slow = simulation.run(5 * kSecond);
  EXPECT_LT(slow.share(2), 0.02);
  EXPECT_EQ(slow.reads[0], 0);
  simulation.set_slowness(2, 1);
  EXPECT_LT(simulation.run(kSecond).share(2), 0.25);
  simulation.run(10 * kSecond);
  EXPECT_NEAR(simulation.run(10 * kSecond).share(2), 0.5, 0.05);
}

TEST_P(ReadSimulation, AStandbyThatStopsAnsweringDoesNotCollectAllClients) {
  Simulation simulation(GetParam(), {0, 1, 1}, {32, 100'000});
  simulation.set_slowness(2, 5000);
  simulation.run(2 * kSecond);
  EXPECT_GT(simulation.run(kSecond).statements, 150);
}

TEST(ClusterLoad, ARestartedStandbyStartsSlowly) {
  const shmem::NodeView view = cluster({0, 1, 1});
  ClusterLoad load(1);
  const auto reads_on_it = [&](std::int64_t second) {
    int count = 0;
    for (std::int64_t i = 0; i < 100; ++i)
      count += load.assign(view, NodeSet{}.set(), -1, second * kSecond + i * 1000).node - 1;
    return count;
  };
  EXPECT_NEAR(reads_on_it(1), 50, 1);
  load.node(2).start_slowly();
  EXPECT_NEAR(reads_on_it(2), 16, 3);
  EXPECT_NEAR(reads_on_it(6), 50, 1);
}

TEST(ClusterLoad, ABusyStandbyIsNotSlowBesideOneThatServesNothing) {
  const shmem::NodeView view = cluster({0, 1, 1});
  ClusterLoad load(1);
  load.node(2).on_read_end(100, 100, 1, kSecond);
  for (std::int64_t now = kSecond; now < 9 * kSecond; now += 10'000) {
    load.assign(view, NodeSet{}.set(), 1, now);
    load.node(1).on_read_end(50'000, 100, 1, now);
  }
  EXPECT_EQ(load.node(1).factor(9 * kSecond), 1);
}

TEST(UsualTimes, AFullTableForgetsAndNeverMixesStatements) {
  UsualTimes times;
  for (std::int64_t key = 1; key <= 10'000; ++key)
    EXPECT_EQ(times.add(static_cast<std::uint64_t>(key), key, 0), 0);
  EXPECT_EQ(times.find(1, 0), 0);
  EXPECT_EQ(times.add(10'000, 50'000, 0), 10'000);
  EXPECT_EQ(times.find(10'000, 0), 10'000);
  times.add(10'000, 50'000, 100 * kSecond);
  EXPECT_EQ(times.find(10'000, 100 * kSecond), 50'000) << "a lasting change becomes usual";
}

} // namespace
} // namespace weir::lb
