#include "test/history/run.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <deque>
#include <sstream>
#include <stdexcept>

#include "test/history/client.h"

namespace weir::test::history {
namespace {

constexpr int kMinimumReads = 500;

// Runs each client in a thread until stop() or the destructor.
class Clients {
public:
  Clients(RunState& state, const RunOptions& options) : state_(state) {
    const std::pair<Job, int> jobs[] = {{Job::Writer, kKeys},
                                        {Job::Reader, 6},
                                        {Job::Listener, 2},
                                        {Job::Locker, 2},
                                        {Job::Hammer, options.hammers}};
    unsigned stream = 0;
    for (const auto& [job, count] : jobs) {
      for (int number = 0; number < count; ++number) {
        Client& client = clients_.emplace_back(state, job, number, Random(options.seed, ++stream));
        threads_.emplace_back([this, &client] {
          client.run();
          ++finished_;
        });
      }
    }
  }
  ~Clients() { join(); }
  Clients(const Clients&) = delete;
  Clients& operator=(const Clients&) = delete;

  // False if a client still waits for a reply.
  bool stop() {
    state_.stopping = true;
    return wait_until([this] { return finished_ == threads_.size(); });
  }

  void collect(Recording& recording) {
    join();
    std::vector<Operation>& all = recording.history.operations;
    for (; !clients_.empty(); clients_.pop_front()) {
      const Client& client = clients_.front();
      all.insert(all.end(), client.operations().begin(), client.operations().end());
      for (const auto& [error, count] : client.errors()) recording.errors[error] += count;
    }
  }

private:
  void join() {
    state_.stopping = true;
    for (; !threads_.empty(); threads_.pop_back()) threads_.back().join();
  }

  RunState& state_;
  std::deque<Client> clients_;
  std::vector<std::thread> threads_;
  std::atomic<std::size_t> finished_ = 0;
};

// Each kind of fault once, in random order.
std::vector<Fault> round_of_faults(Topology topology, Random& random) {
  std::vector<Fault> faults{Fault::KillChild,   Fault::KillHealthProcess,  Fault::KillProxy,
                            Fault::KillStandby, Fault::KillStandbyBackend, Fault::Upgrade};
  if (topology == Topology::Failovers)
    faults.insert(faults.end(), {Fault::CrashPrimary, Fault::Switchover});
  for (std::size_t i = 1; i < faults.size(); ++i)
    std::swap(faults[i], faults[static_cast<std::size_t>(random.below(static_cast<int>(i) + 1))]);
  return faults;
}

std::vector<Event> inject_faults(const RunOptions& options, RunState& state,
                                 Deployment& deployment) {
  Random random(options.seed, 999);
  const auto end = std::chrono::steady_clock::now() + options.duration;
  std::vector<Event> events;
  const auto log = [&](const auto& action) {
    const Micros begun = state.now();
    const std::string text = action();
    events.push_back({begun, state.now(), text});
    random.pause(options.fault_interval);
  };
  for (int round = 0;; ++round) {
    for (const Fault fault : round_of_faults(options.topology, random)) {
      const bool is_over = round > 0 && std::chrono::steady_clock::now() >= end;
      if (is_over || ::testing::Test::HasFailure()) return events;
      log([&] { return deployment.change_lag(); });
      log([&] { return deployment.inject(fault); });
    }
  }
}

} // namespace

RunOptions with_environment(RunOptions options) {
  if (const char* text = std::getenv("WEIR_HISTORY")) {
    std::istringstream in(text);
    char colon = 0;
    int number = 0;
    if (!(in >> options.seed >> colon >> number))
      throw std::runtime_error("WEIR_HISTORY must be SEED:SECONDS[:PAUSE_MS]");
    options.duration = std::chrono::seconds(number);
    if (in >> colon >> number) options.pause = std::chrono::milliseconds(number);
  }
  return options;
}

void record_history(const RunOptions& options, const std::function<void(const Recording&)>& check) {
  Recording recording;
  recording.start = std::chrono::system_clock::now();
  RunState state;
  state.pause = options.pause;
  state.writes_in_bursts = options.writes_in_bursts;
  Deployment deployment(state, options.topology, options.settings, options.seed);
  Clients clients(state, options);
  recording.events = inject_faults(options, state, deployment);
  expect_soon("enough reads", [&] { return state.proxied_reads >= kMinimumReads; });
  if (!clients.stop()) {
    ADD_FAILURE() << "a client gets no reply";
    deployment.kill_proxies();
  }
  clients.collect(recording);
  if (!::testing::Test::HasFailure()) recording.counts = deployment.take_counts();
  for (int key = 0; key < kKeys; ++key) {
    recording.history.final_rows.push_back({deployment.values_in(fmt::format("first{}", key)),
                                            deployment.values_in(fmt::format("second{}", key))});
  }
  check(recording);
}

} // namespace weir::test::history
