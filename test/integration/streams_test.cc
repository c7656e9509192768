// Requests of all sizes and types get the bytes that a direct connection gets, however both
// streams are cut, and cost no server login. WEIR_STREAMS=SEED:SECONDS makes a longer run.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <future>

#include "test/support/sized_requests.h"
#include "test/support/stream_cutter.h"

namespace weir::test {
namespace {

struct PoolSetup {
  const char* name;
  Settings settings;
};

void PrintTo(const PoolSetup& setup, std::ostream* out) {
  *out << setup.name;
}

RawClient log_in(int port) {
  RawClient client(port);
  client.login();
  return client;
}

// Sends on a thread of its own, because a pipeline's replies can fill the buffers meanwhile.
std::vector<Message> play(RawClient& client, const SizedRequest& request) {
  std::vector<Message> replies;
  for (const Turn& turn : request.turns) {
    auto sending = std::async(std::launch::async, [&] { return client.send(turn.bytes); });
    for (int i = 0; i < turn.count; ++i)
      std::ranges::move(client.read_to(turn.awaited), std::back_inserter(replies));
  }
  return replies;
}

std::string show(const std::vector<Message>& replies, std::size_t index) {
  if (index >= replies.size()) return "nothing";
  const Message& message = replies[index];
  return fmt::format("{} of {} bytes: {}", message.tag, message.body.size(),
                     testing::PrintToString(message.body.substr(0, 200)));
}

// A session through pgweir, and its twin on the primary.
class Twins {
public:
  Twins(int proxy_port, int server_port, std::uint64_t seed)
      : through_(log_in(proxy_port)), direct_(log_in(server_port)), requests_(seed, direct_) {}

  SizedRequests& requests() { return requests_; }

  bool agree_on(const SizedRequest& request) {
    const std::vector<Message> expected = play(direct_, request);
    const std::vector<Message> got = play(through_, request);
    const auto is_same = [](const Message& a, const Message& b) {
      return a.tag == b.tag && a.body == b.body;
    };
    const auto [wanted, found] = std::ranges::mismatch(expected, got, is_same);
    if (wanted == expected.end() && found == got.end()) return true;
    const auto index = static_cast<std::size_t>(wanted - expected.begin());
    ADD_FAILURE() << fmt::format("{}: message {} is {}\ninstead of {}", request.description, index,
                                 show(got, index), show(expected, index));
    return false;
  }

private:
  RawClient through_;
  RawClient direct_;
  SizedRequests requests_;
};

class StreamsTest : public testing::TestWithParam<PoolSetup> {
public:
  StreamsTest(const StreamsTest&) = delete;
  StreamsTest& operator=(const StreamsTest&) = delete;

protected:
  static constexpr int kClients = 3;

  StreamsTest() {
    if (const char* text = std::getenv("WEIR_STREAMS")) std::sscanf(text, "%d:%d", &seed, &seconds);
    owner.must(SizedRequests::kSchema);
    cluster.wait_replayed();
    Settings settings = GetParam().settings;
    settings.insert(
        {{"log_per_node_statement", "off"}, {"num_init_children", "1"}, {"admin_users", "'app'"}});
    weir.emplace(cluster, settings, seed);
  }

  // A pool needs at most one connection for each client and node.
  ~StreamsTest() override {
    Connection console(weir->pgweir().conninfo("app", "pgweir"));
    int pooled_logins = 0;
    for (const Row& row : console.exec("SHOW EVENTS").rows) {
      if (row[0] == "opened") pooled_logins += std::stoi(*row[2]);
      if (row[1] == "service") pooled_logins -= std::stoi(*row[2]);
    }
    constexpr int kOpenServiceConnections = 2;
    EXPECT_GT(pooled_logins, 0) << console.error();
    EXPECT_LE(pooled_logins, (kClients * kNodes) + kOpenServiceConnections);
    weir.reset();
    owner.must("DROP TABLE sized");
  }

  // Returns the number of requests.
  int run_client(int number) {
    constexpr int kLeastRequests = 120;
    const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(seconds);
    Twins twins(weir->port(), cluster.port(0),
                static_cast<std::uint64_t>((seed * kClients) + number));
    int count = 0;
    while (count < kLeastRequests || std::chrono::steady_clock::now() < end) {
      if (!twins.agree_on(twins.requests().next())) break;
      ++count;
    }
    return count;
  }

  int seed = 1;
  int seconds = 0;
  Cluster& cluster = Cluster::shared();
  Connection owner{cluster.conninfo(0)};
  std::optional<CutPgweir> weir;
};

TEST_P(StreamsTest, the_smallest_and_the_largest_of_each_kind) {
  Twins twins(weir->port(), cluster.port(0), static_cast<std::uint64_t>(seed));
  for (std::size_t kind = 0; kind < SizedRequests::kinds(); ++kind) {
    for (const std::size_t size : {std::size_t{0}, SizedRequests::kLargest})
      ASSERT_TRUE(twins.agree_on(twins.requests().make(kind, size)));
  }
}

TEST_P(StreamsTest, generated_requests_of_concurrent_clients) {
  std::vector<std::future<int>> clients;
  clients.reserve(kClients);
  for (int number = 0; number < kClients; ++number)
    clients.push_back(std::async(std::launch::async, [=, this] { return run_client(number); }));
  int requests = 0;
  for (std::future<int>& client : clients) requests += client.get();
  fmt::print("seed {}: {} requests\n", seed, requests);
}

INSTANTIATE_TEST_SUITE_P(
    Pools, StreamsTest,
    testing::Values(PoolSetup{"split", {{"pool_mode", "transaction"}, {"causal_reads", "global"}}},
                    PoolSetup{"small_pool",
                              {{"pool_mode", "transaction"},
                               {"load_balance_mode", "off"},
                               {"default_pool_size", "2"}}},
                    PoolSetup{"session", {{"pool_mode", "session"}}}),
    [](const auto& info) { return std::string(info.param.name); });

} // namespace
} // namespace weir::test
