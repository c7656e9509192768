// Many clients read their own tokens, while some reads are slow, large, wrong, canceled or
// abandoned, and server processes are terminated. WEIR_PIPELINING=SEED:SECONDS sets the run.
#include <gtest/gtest.h>

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <random>
#include <thread>

#include "test/support/pgweir.h"
#include "test/support/statement_total.h"
#include "test/support/token_read.h"

namespace weir::test {
namespace {

using namespace std::chrono_literals;

class TokenClient {
public:
  TokenClient(int port, unsigned id, unsigned seed) : port_(port), id_(id), random_(seed + id) {
    connect();
  }

  void step() {
    TokenRead read{.token = fmt::format("{}-{}", id_, ++sequence_)};
    const auto form = static_cast<TokenRead::Form>(random_() % 3);
    const auto action = random_() % 1000;
    if (action == 0) read.sleep_ms = random_() % 8 == 0 ? 130 : 12;
    if (action == 1) read.padding = 20'000 << (random_() % 5);
    if (action == 2) read.divisor = 0;
    client_.send(read.messages(form));
    if (action < 6 && action > 2) return connect();
    const bool cancels = action >= 990;
    if (cancels) cancel();
    const std::string outcome = TokenRead::outcome(client_.read_to_ready());
    if (outcome == (read.divisor == 0 ? "E:22012" : read.token)) return;
    if (cancels && outcome == "E:57014") return;
    // A read that has lost its server several times, or in the middle of a large reply.
    EXPECT_TRUE(outcome == "E:57P01" || outcome == "E:08006" || outcome == "E:40001" ||
                client_.closed())
        << read.token << " got " << outcome;
    ++losses;
    connect();
  }

  unsigned reads() const { return sequence_; }
  unsigned losses = 0;

private:
  void connect() {
    client_ = RawClient(port_);
    client_.login();
    client_.ask(TokenRead::prepare());
  }
  void cancel() const {
    RawClient request(port_);
    request.send(msg::cancel_request(client_.backend_pid, client_.backend_secret));
    EXPECT_TRUE(request.wait_closed());
  }

  int port_;
  unsigned id_;
  std::mt19937 random_;
  RawClient client_;
  unsigned sequence_ = 0;
};

TEST(ReadPipeliningStressTest, no_client_gets_another_s_reply) {
  unsigned seed = 1;
  unsigned seconds = 2;
  if (const char* text = std::getenv("WEIR_PIPELINING")) {
    char* end = nullptr;
    seed = static_cast<unsigned>(std::strtoul(text, &end, 10));
    if (*end == ':') seconds = static_cast<unsigned>(std::strtoul(end + 1, nullptr, 10));
  }
  const Cluster& cluster = Cluster::shared();
  Pgweir weir(cluster, {{"pool_mode", "transaction"},
                        {"read_pipelining", "on"},
                        {"admin_users", "'postgres'"},
                        {"num_init_children", "1"},
                        {"default_pool_size", "2"},
                        {"log_per_node_statement", "off"}});
  Connection console(weir.conninfo("postgres", "pgweir"));
  Connection standby(cluster.conninfo(1, "postgres"));
  std::atomic<unsigned> reads = 0;
  std::atomic<unsigned> losses = 0;
  std::vector<std::jthread> threads;
  threads.reserve(16);
  for (unsigned id = 0; id < 16; ++id) {
    threads.emplace_back([&, id](const std::stop_token& stop) {
      TokenClient client(weir.port(), id, seed * 100);
      while (!stop.stop_requested() && !HasFailure()) client.step();
      reads += client.reads();
      losses += client.losses;
    });
  }
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(seconds);
  long pipelined = 0;
  const auto run_period = [&] {
    std::this_thread::sleep_for(250ms);
    standby.must("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'app' "
                 "AND query LIKE '%pg_sleep%' LIMIT 1");
    pipelined += statement_total(weir, "pipelined");
    console.must("RESET STATEMENTS"); // or the stalls would soon end all sharing
    return pipelined >= 100 || HasFailure();
  };
  while (std::chrono::steady_clock::now() < end && !HasFailure()) run_period();
  expect_soon("reads have shared a connection", run_period);
  threads.clear();
  std::printf("%u reads, %ld pipelined, %u lost\n", reads.load(), pipelined, losses.load());
  EXPECT_LE(losses * 100, reads);
}

} // namespace
} // namespace weir::test
