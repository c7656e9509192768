// A drill: clients write and read over connections that stay open, while servers and processes are
// hurt in every way that this machine allows. No row may be lost or be there twice, no client may
// lose its connection (those of a killed child apart), and nobody may fail over. In a ctest run
// each fault comes once; for minutes, at random: cmake --build build/dev --target drill
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <map>
#include <memory>
#include <mutex>
#include <random>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "test/support/lost_work.h"
#include "test/support/shown.h"
#include "test/support/slot_filler.h"

namespace weir::test {
namespace {

constexpr int kClients = 16;
constexpr int kReaders = 4;
using Clock = std::chrono::steady_clock;
using Milliseconds = std::chrono::milliseconds;
// Half a second is what clients are promised. Where servers, clients and other work share two cores
// each step takes several times as long.
constexpr Milliseconds kLongestPause{2000};

// A read that pg_terminate_backend() has hit is not run again.
bool was_terminated(const Answer& read) {
  return read.sqlstate == "57P01" && read.message.find("by an administrator") != std::string::npos;
}

// Clients that only read, so that no write holds them up: for how long did none of them get an
// answer?
class Readers {
public:
  Readers(const std::string& conninfo, int count) {
    for (int id = 0; id < count; ++id) threads_.emplace_back([this, conninfo] { work(conninfo); });
  }
  ~Readers() { stop(); }
  void stop() {
    stopping_ = true;
    for (auto& thread : threads_)
      if (thread.joinable()) thread.join();
  }
  int lost_connections() const { return lost_; }
  int terminated_reads() const { return terminated_; }
  // Since it was last asked.
  Milliseconds longest_pause() {
    const std::lock_guard lock(mutex_);
    note_pause();
    return std::exchange(pause_, Milliseconds{0});
  }
  std::map<std::string, int> errors() {
    const std::lock_guard lock(mutex_);
    return errors_;
  }

private:
  void work(const std::string& conninfo) {
    auto client = std::make_unique<Connection>(conninfo);
    while (!stopping_) {
      if (!client->ok()) {
        ++lost_;
        client = std::make_unique<Connection>(conninfo);
        continue;
      }
      const Answer read = client->exec("SELECT v FROM plain WHERE id = 1");
      const std::lock_guard lock(mutex_);
      if (read.ok())
        note_pause();
      else if (was_terminated(read))
        ++terminated_;
      else if (client->ok())
        ++errors_["read " + read.text()];
    }
  }
  void note_pause() {
    const Clock::time_point now = Clock::now();
    pause_ = std::max(pause_, std::chrono::duration_cast<Milliseconds>(now - last_read_));
    last_read_ = now;
  }

  std::vector<std::thread> threads_;
  std::atomic<bool> stopping_{false};
  std::atomic<int> lost_{0};
  std::atomic<int> terminated_{0};
  std::mutex mutex_;
  std::map<std::string, int> errors_;
  Clock::time_point last_read_ = Clock::now();
  Milliseconds pause_{0};
};

// What sixteen clients did, and what they were told.
class Crew {
public:
  explicit Crew(const std::string& conninfo) {
    for (int id = 0; id < kClients; ++id)
      threads_.emplace_back([this, conninfo, id] { work(conninfo, id); });
  }
  ~Crew() { stop(); }
  void stop() {
    stopping_ = true;
    for (auto& thread : threads_)
      if (thread.joinable()) thread.join();
  }
  int written() const { return written_; }
  int read() const { return read_; }
  int lost_connections() const { return lost_; }
  int terminated_reads() const { return terminated_; }
  std::set<std::string> confirmed() {
    const std::lock_guard lock(mutex_);
    return confirmed_;
  }
  std::set<std::string> in_doubt() {
    const std::lock_guard lock(mutex_);
    return in_doubt_;
  }
  // SQLSTATE and text of errors with their number, those left out that tell of a write in doubt.
  std::map<std::string, int> errors() {
    const std::lock_guard lock(mutex_);
    return errors_;
  }

private:
  void work(const std::string& conninfo, int id) {
    auto client = std::make_unique<Connection>(conninfo);
    for (int n = 0; !stopping_; ++n) {
      if (!client->ok()) {
        ++lost_;
        client = std::make_unique<Connection>(conninfo);
        continue;
      }
      const std::string row = std::to_string(id) + "." + std::to_string(n);
      const Answer write = client->exec("INSERT INTO drill VALUES ('" + row + "')");
      if (!write.ok()) {
        const std::string loss = loss_of(*client);
        const std::lock_guard lock(mutex_);
        if (loss != kNoEffect) in_doubt_.insert(row);
        if (client->ok()) ++errors_["write " + write.text()];
        if (loss == kNoEffect || loss == kInDoubt) client = std::make_unique<Connection>(conninfo);
        continue;
      }
      const Answer read = client->exec("SELECT v FROM plain WHERE id = 1");
      const std::lock_guard lock(mutex_);
      ++written_;
      confirmed_.insert(row);
      if (read.ok())
        ++read_;
      else if (was_terminated(read))
        ++terminated_;
      else if (client->ok())
        ++errors_["read " + read.text()];
    }
  }

  std::vector<std::thread> threads_;
  std::atomic<bool> stopping_{false};
  std::atomic<int> written_{0};
  std::atomic<int> read_{0};
  std::atomic<int> lost_{0};
  std::atomic<int> terminated_{0};
  std::mutex mutex_;
  std::set<std::string> confirmed_;
  std::set<std::string> in_doubt_;
  std::map<std::string, int> errors_;
};

class DrillTest : public testing::TestWithParam<const char*> {
public:
  // All of them go on: each has done something since.
  static void expect_work(const std::string& behind, Crew& crew) {
    const int written = crew.written();
    const int read = crew.read();
    expect_soon("clients go on behind " + behind, [&] {
      return crew.written() >= written + 5 * kClients && crew.read() >= read + 5 * kClients;
    });
  }
  void until_well(int node) {
    expect_soon("node " + std::to_string(node) + " is used again",
                [&] { return shown(*weir_, node, "reason").empty() && !is_down(*weir_, node); });
  }

  void kill_standby() {
    cluster_.kill_hard(2);
    expect_soon("it is known to be down", [&] { return is_down(*weir_, 2); });
    cluster_.start(2);
    until_well(2);
  }
  void terminate_everybody() {
    for (int node = 0; node < kNodes; ++node) {
      Connection super(cluster_.conninfo(node, "postgres", "postgres"));
      const Answer ended = super.exec(
          "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()");
      ASSERT_TRUE(ended.ok()) << ended.text();
      terminated_processes_ += static_cast<int>(ended.rows.size());
    }
  }
  void fill_standby() {
    SlotFiller others(cluster_.conninfo(1));
    expect_soon("it is known to be full", [&] {
      others.fill();
      return !shown(*weir_, 1, "reason").empty();
    });
    EXPECT_FALSE(is_down(*weir_, 1));
    others.release();
    until_well(1);
  }
  void freeze_standby() {
    const Clock::time_point frozen = Clock::now();
    cluster_.freeze(1);
    expect_soon("it is known to be down", [&] { return is_down(*weir_, 1); });
    // those who read there wait for it
    verdict_ = std::chrono::duration_cast<Milliseconds>(Clock::now() - frozen);
    cluster_.thaw(1);
    until_well(1);
  }
  void restart_primary() {
    cluster_.stop(0);
    cluster_.start(0);
    until_well(0);
  }
  void kill_child() {
    const std::vector<pid_t> children = weir_->processes_named("child");
    ASSERT_FALSE(children.empty());
    ::kill(children.front(), SIGKILL);
    ++killed_children_;
  }

  Cluster cluster_;
  std::unique_ptr<Pgweir> weir_;
  int killed_children_ = 0;
  int terminated_processes_ = 0;
  Milliseconds verdict_{0};
};

TEST_P(DrillTest, clients_go_on) {
  {
    Connection direct(cluster_.conninfo(0));
    direct.must("CREATE TABLE drill (id text)");
  }
  cluster_.wait_replayed();
  weir_ = std::make_unique<Pgweir>(cluster_,
                                   Settings{{"pool_mode", std::string("'") + GetParam() + "'"},
                                            {"health_check_period", "1"},
                                            {"health_check_timeout", "2"},
                                            {"health_check_max_retries", "1"},
                                            {"health_check_retry_delay", "1"},
                                            {"query_wait_timeout", "60"},
                                            {"log_per_node_statement", "off"}});
  const std::vector<std::pair<std::string, void (DrillTest::*)()>> faults = {
      {"the death of a standby", &DrillTest::kill_standby},
      {"the end of all connections", &DrillTest::terminate_everybody},
      {"a full standby", &DrillTest::fill_standby},
      {"a frozen standby", &DrillTest::freeze_standby},
      {"a restart of the primary", &DrillTest::restart_primary},
      {"the death of a child", &DrillTest::kill_child}};
  Crew crew(weir_->conninfo());
  Readers readers(weir_->conninfo(), kReaders);
  expect_work("the start", crew);
  std::map<std::string, Milliseconds> pauses;
  const auto hurt = [&](std::size_t which) {
    const auto lost = [&] { return crew.lost_connections() + readers.lost_connections(); };
    const int before = lost();
    const auto terminated = [&] { return crew.terminated_reads() + readers.terminated_reads(); };
    const int terminated_before = terminated();
    terminated_processes_ = 0;
    verdict_ = Milliseconds{0};
    readers.longest_pause();
    (this->*faults[which].second)();
    expect_work(faults[which].first, crew);
    const Milliseconds pause = readers.longest_pause();
    EXPECT_LE(pause.count(), (kLongestPause + verdict_).count())
        << "reads stopped by " << faults[which].first;
    pauses[faults[which].first] = std::max(pauses[faults[which].first], pause);
    EXPECT_TRUE(which + 1 == faults.size() || lost() == before)
        << "connections lost by " << faults[which].first;
    EXPECT_LE(terminated() - terminated_before, terminated_processes_)
        << "reads got 57P01 from " << faults[which].first;
  };
  for (std::size_t i = 0; i < faults.size(); ++i) hurt(i);
  const char* seconds = std::getenv("WEIR_DRILL_SECONDS");
  const Clock::time_point end =
      Clock::now() + std::chrono::seconds(seconds != nullptr ? std::atoi(seconds) : 0);
  std::mt19937 random(std::random_device{}());
  for (int i = 0; Clock::now() < end && !HasFailure(); ++i) {
    const std::size_t which = random() % faults.size();
    std::printf("%d: %s\n", i, faults[which].first.c_str());
    hurt(which);
  }
  crew.stop();
  readers.stop();
  for (const auto& [error, count] : crew.errors()) ADD_FAILURE() << count << " times: " << error;
  for (const auto& [error, count] : readers.errors()) ADD_FAILURE() << count << " times: " << error;
  for (const auto& [fault, pause] : pauses)
    std::printf("reads stopped for %lld ms at most by %s\n", static_cast<long long>(pause.count()),
                fault.c_str());
  EXPECT_FALSE(weir_->logged("has replaced node 0 as the primary"));
  std::multiset<std::string> there;
  Connection direct(cluster_.conninfo(0));
  for (const Row& row : direct.exec("SELECT id FROM drill").rows) there.insert(row[0].value_or(""));
  const std::set<std::string> confirmed = crew.confirmed();
  const std::set<std::string> in_doubt = crew.in_doubt();
  for (const std::string& row : confirmed)
    EXPECT_EQ(there.count(row), 1U) << row << " was confirmed";
  for (const std::string& row : in_doubt) EXPECT_LE(there.count(row), 1U) << row << " was in doubt";
  std::printf("%d rows written, %zu in doubt, %d reads, %d connections lost by %d dead children\n",
              crew.written(), in_doubt.size(), crew.read(), crew.lost_connections(),
              killed_children_);
}

INSTANTIATE_TEST_SUITE_P(modes, DrillTest, testing::Values("session", "transaction"),
                         [](const auto& mode) { return std::string(mode.param); });

} // namespace
} // namespace weir::test
