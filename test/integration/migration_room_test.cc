// Clients that migrate between children stay within the recipient's limit of open files.
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <list>
#include <optional>
#include <thread>

#include "test/support/open_files.h"
#include "test/support/pgweir.h"

namespace weir::test {
namespace {

class MigrationRoomTest : public testing::Test {
protected:
  void start_with_160_open_files(Settings settings) {
    settings.insert({"pool_mode", "'transaction'"});
    weir_.emplace(Cluster::shared(), settings, Pgweir::Unstarted{});
    process_.emplace(start_with_open_files(*weir_, 160));
    ASSERT_TRUE(wait_until([&] { return weir_->logged("is the primary"); }));
  }

  void TearDown() override {
    process_->signal(SIGINT);
    EXPECT_EQ(process_->wait(), 0);
  }

  void connect(std::list<Connection>& clients, int count) {
    for (int i = 0; i < count; ++i) ASSERT_TRUE(clients.emplace_back(weir_->conninfo()).ok()) << i;
  }

  // The largest value of a column of SHOW POOL_PROCESSES.
  static int largest(Connection& observer, const std::string& name) {
    const Answer answer = observer.exec("SHOW POOL_PROCESSES");
    const auto column =
        static_cast<std::size_t>(std::ranges::find(answer.columns, name) - answer.columns.begin());
    EXPECT_FALSE(answer.rows.empty()) << answer.text();
    int most = 0;
    for (const Row& row : answer.rows)
      most = std::max(most, std::stoi(row.at(column).value_or("0")));
    return most;
  }

  std::optional<Pgweir> weir_;
  std::optional<ChildProcess> process_;
};

TEST_F(MigrationRoomTest, balancing_does_not_overfill_a_child) {
  ASSERT_NO_FATAL_FAILURE(start_with_160_open_files({{"num_init_children", "2"}}));
  ASSERT_TRUE(weir_->logged("allows 100 clients"));
  std::list<Connection> clients;
  ASSERT_NO_FATAL_FAILURE(connect(clients, 70));
  // A load that one child could serve, for several of the balancer's measurements.
  const auto until = std::chrono::steady_clock::now() + std::chrono::seconds(3);
  while (std::chrono::steady_clock::now() < until) {
    for (Connection& client : clients) ASSERT_EQ(client.value("SELECT 1"), "1");
    ASSERT_LE(largest(clients.front(), "clients"), 50);
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
  }
}

TEST_F(MigrationRoomTest, a_retired_child_does_not_overfill_its_successor) {
  ASSERT_NO_FATAL_FAILURE(
      start_with_160_open_files({{"num_init_children", "1"}, {"child_max_connections", "45"}}));
  ASSERT_TRUE(weir_->logged("allows 53 clients"));
  std::list<Connection> earlier;
  for (int i = 0; i < 45; ++i) earlier.emplace_back(weir_->conninfo()).must("BEGIN");
  ASSERT_TRUE(
      expect_soon("the successor", [&] { return weir_->processes_named("child").size() == 2; }));
  std::list<Connection> later;
  ASSERT_NO_FATAL_FAILURE(connect(later, 20));
  for (Connection& client : earlier) client.must("COMMIT");
  expect_soon("a migration", [&] { return largest(later.front(), "moved_away") > 0; });
  EXPECT_LE(largest(later.front(), "clients"), 53);
  EXPECT_TRUE(Connection(weir_->conninfo()).ok());

  // The others follow when there is room.
  later.clear();
  earlier.erase(std::next(earlier.begin(), 25), earlier.end());
  expect_soon("the retired child's exit",
              [&] { return weir_->processes_named("child").size() == 1; });
  for (Connection& client : earlier) EXPECT_EQ(client.value("SELECT 1"), "1");
}

} // namespace
} // namespace weir::test
