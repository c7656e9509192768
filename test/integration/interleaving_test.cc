// Interleaves the protocol messages of several clients with DDL, cancel requests, reloads, slow
// readers and terminated server connections, and checks every reply against session_model.h.
// WEIR_INTERLEAVING=SEED:SECONDS selects another run. The seed fixes the random choices, but not
// the timing of the processes.
#include <fmt/format.h>
#include <gtest/gtest.h>
#include <poll.h>

#include <algorithm>
#include <cstdlib>
#include <deque>
#include <list>
#include <sstream>

#include "test/compare/random.h"
#include "test/support/pgweir.h"
#include "test/support/pipeline_builder.h"
#include "test/support/statement_total.h"

namespace weir::test {
namespace {

using compare::Random;
using model::Outgoing;
using model::PipelineBuilder;
using model::Sql;
using model::Statement;
using model::Step;
using Clock = std::chrono::steady_clock;
using namespace std::chrono_literals;

// The most recent steps of all clients.
class Trace {
public:
  void add(const std::string& actor, const std::string& step) {
    const std::string line = fmt::format(" {} {}", actor, step);
    // Consecutive replies to one client share a line.
    if (step.starts_with('<') && !steps_.empty() &&
        steps_.back().find(actor + " <") != std::string::npos) {
      steps_.back() += step.substr(1);
      return;
    }
    steps_.push_back(std::to_string(++count_) + line);
    if (steps_.size() > 20000) steps_.pop_front();
  }

  std::string last(int count, const std::string& containing = "") const {
    std::string text;
    for (auto step = steps_.rbegin(); step != steps_.rend() && count > 0; ++step) {
      if (step->find(containing) == std::string::npos) continue;
      text.insert(0, *step + "\n");
      --count;
    }
    return text;
  }

private:
  std::deque<std::string> steps_;
  long count_ = 0;
};

enum class Mix : std::uint8_t {
  Everything,
  MostlyShortReads, // from clients that log in with the same settings, and so can share connections
};

struct SharedState {
  Mix mix = Mix::Everything;
  int port = 0;
  Trace trace;
  model::Writes writes;
  std::vector<pid_t> terminating; // server processes that were signalled and still exist
  std::map<std::string, int> errors;
  int replies = 0;
  int failures = 0;
};

// One connection. It never blocks, because it may be waiting for another client's server.
class Client {
public:
  Client(SharedState& shared, std::uint64_t seed, unsigned number)
      : shared_(shared), random_(compare::script_seed(seed, number)),
        name_(fmt::format("c{}_", number)),
        parameter_(reads_mostly()
                       ? "TimeZone"
                       : random_.pick({"application_name", "TimeZone", "model.setting"})),
        socket_(shared.port), session_(login_setting(), shared.writes),
        pipelines_left_(random_.between(3, 30) * (reads_mostly() ? 10 : 1)) {
    socket_.send(msg::startup({{"user", "weir_trust"},
                               {"database", "app"},
                               {parameter_, model::parameter_value(parameter_, login_setting())}}));
    session_.expect({Step::Sync});
  }

  int fd() const { return socket_.fd(); }
  bool gone() const { return fd() < 0; }
  bool is_reading() const { return Clock::now() >= reads_at_; }
  void finish() { pipelines_left_ = 0; }
  void stop_reading() {
    note("stops reading");
    reads_at_ = Clock::now() + random_.between(1, 40) * 1ms;
  }

  void receive() {
    while (const auto reply = socket_.read(0ms)) {
      if (reply->tag == 'K') cancel_key_ = reply->body;
      if (reply->tag == 'R' || reply->tag == 'K') continue;
      std::string text = outline({*reply});
      if (reply->tag == 'E') {
        text += fmt::format(" {} {} {}", reply->field('S'), reply->field('M'), reply->field('D'));
        ++shared_.errors[reply->field('C')];
      }
      if (reply->tag != 'S') note("< " + text.substr(0, text.find("xxx")));
      ++shared_.replies;
      if (is_precautionary_disconnect(*reply) || reports_loss(*reply)) return disconnect();
      if (const auto expected = session_.check(*reply, {cancel_window_ > 0, loss_window_ > 0}))
        return fail(fmt::format("expected {}, got {}", *expected, text));
    }
    if (socket_.closed()) fail("was disconnected");
  }

  void step() {
    poll_cancel();
    if (gone() || Clock::now() < active_at_) return;
    std::size_t unsent = 0;
    for (const Outgoing& message : outgoing_) unsent += message.requests;
    if ((waiting_ || outgoing_.empty()) && session_.pending() > unsent) {
      if (Clock::now() > active_at_ + kPatience) fail("got no reply");
      return;
    }
    active_at_ = Clock::now();
    outgoing_.empty() ? start_pipeline() : send_some();
  }

  void cancel() {
    if (cancel_key_.empty() || cancel_) return;
    note("cancel request");
    cancel_.emplace(shared_.port).send(msg::int32(16) + msg::int32(80877102) + cancel_key_);
    cancel_sent_at_ = Clock::now();
    cancel_window_ = std::max(cancel_window_, 1);
  }

  // The test does not know whose server it was. The window includes the next transaction, which
  // may start before pgweir has read the end of that connection.
  void on_termination(int node) {
    note(fmt::format("(a connection to node {} is terminated)", node));
    primary_terminated_ |= node == 0;
    loss_window_ = 2;
  }

  void disconnect() {
    note("disconnects");
    session_.abandon();
    socket_.disconnect();
  }

private:
  bool reads_mostly() const { return shared_.mix == Mix::MostlyShortReads; }
  std::string login_setting() const { return reads_mostly() ? "c" : name_; }
  void note(const std::string& step) { shared_.trace.add(name_, step); }

  // Until pgweir has read the catalog again after DDL, any function or trigger may have changed the
  // session. It then ends a session that loses its connection to the primary.
  bool is_precautionary_disconnect(const Message& reply) const {
    if (!primary_terminated_ || reply.tag != 'E' || reply.field('C') != "57P01") return false;
    const std::string detail = reply.field('D');
    // So may a statement that pgweir could not parse, if other statements ran with it.
    return (sent_unparsable_ && detail.find("temporary") != std::string::npos) ||
           detail.find("function") != std::string::npos ||
           detail.find("trigger") != std::string::npos;
  }

  // A lost pipeline, or a lost transaction with savepoints, ends its connection.
  bool reports_loss(const Message& reply) const {
    return loss_window_ > 0 && reply.tag == 'E' && reply.field('S') == "FATAL" &&
           reply.field('C') == "08006";
  }

  void fail(const std::string& what) {
    ADD_FAILURE() << name_ << " " << what << "\nIts last steps:\n"
                  << shared_.trace.last(100, name_);
    if (shared_.failures++ == 0) fmt::print("All clients' last steps:\n{}", shared_.trace.last(80));
    disconnect();
  }

  // A cancel request must not affect what is sent after its connection has closed. The exception
  // is a child that takes more than a second to handle it.
  void poll_cancel() {
    if (!cancel_ || !cancel_->wait_closed(0ms)) return;
    note("cancel request is complete");
    cancel_.reset();
    if (Clock::now() - cancel_sent_at_ >= 1s) cancel_window_ = pipelines_left_ + 1;
  }

  void start_pipeline() {
    if (pipelines_left_ == 0) {
      socket_.send(msg::terminate());
      return disconnect();
    }
    if (!cancel_) --cancel_window_;
    if (session_.status() == 'I') --loss_window_;
    if (!shared_.terminating.empty()) loss_window_ = 2;
    const std::string prefix = name_ + std::to_string(pipelines_left_--);
    PipelineBuilder builder(random_, session_, prefix, parameter_);
    const bool is_short_read = reads_mostly() && session_.status() == 'I' && random_.chance(98);
    outgoing_ = is_short_read ? builder.build_short_read() : builder.build();
    in_one_write_ = random_.chance(is_short_read ? 95 : 40);
    // After a second, pgweir replaces an idle session with a snapshot.
    if (session_.status() == 'I' && random_.below(reads_mostly() ? 3000 : 300) == 0)
      active_at_ += 1300ms;
  }

  void send_some() {
    std::string bytes;
    std::string description = ">";
    waiting_ = false;
    do {
      Outgoing& message = outgoing_.front();
      const int size = static_cast<int>(message.bytes.size());
      if (!in_one_write_ && size > 1 && random_.chance(15)) {
        const auto part = static_cast<std::size_t>(random_.between(1, size - 1));
        bytes += message.bytes.substr(0, part);
        message.bytes.erase(0, part);
        description += fmt::format(" {} bytes of the next message", part);
        break;
      }
      bytes += message.bytes;
      description += " " + message.description + "|";
      waiting_ = message.waits;
      outgoing_.pop_front();
    } while (!outgoing_.empty() && !waiting_ && (in_one_write_ || random_.chance(30)));
    note(description);
    sent_unparsable_ |= description.find("SELEC 1") != std::string::npos;
    socket_.send(bytes);
  }

  SharedState& shared_;
  Random random_;
  std::string name_;
  std::string parameter_;
  RawClient socket_;
  model::Session session_;
  int pipelines_left_;
  std::deque<Outgoing> outgoing_;
  bool in_one_write_ = false;
  bool waiting_ = false;
  bool sent_unparsable_ = false;
  bool primary_terminated_ = false;
  Clock::time_point active_at_ = Clock::now();
  Clock::time_point reads_at_;
  std::string cancel_key_;
  std::optional<RawClient> cancel_;
  Clock::time_point cancel_sent_at_;
  int cancel_window_ = 0; // pipelines that a cancel request may still affect
  int loss_window_ = 0;   // transactions that a terminated connection may still affect
};

class InterleavingTest : public testing::Test {
protected:
  static constexpr int kMinReplies = 3000; // a busy machine takes longer instead of testing less
  static constexpr long kMinPipelined = 100;

  void SetUp() override {
    if (const char* text = std::getenv("WEIR_INTERLEAVING")) {
      std::istringstream in(text);
      char colon = 0;
      ASSERT_TRUE(in >> seed_ >> colon >> seconds_) << "WEIR_INTERLEAVING must be SEED:SECONDS";
    }
    random_ = Random(seed_);
    for (int node = 0; node < kNodes; ++node)
      servers_.emplace_back(cluster_.conninfo(node, "postgres"));
    servers_[0].must(model::kSchemaSql);
    for (const char* object : {"SCHEMA model", "TABLE model.numbers", "TABLE model.writes"})
      servers_[0].must(fmt::format("ALTER {} OWNER TO weir_trust", object));
    cluster_.wait_replayed();
  }

  void TearDown() override {
    weir_.reset();
    if (!servers_.empty()) servers_[0].must("DROP SCHEMA model CASCADE");
  }

  void run_through_pgweir(Settings settings) {
    settings.insert({{"default_pool_size", "3"}, {"max_prepared_statements", "4"}});
    weir_.emplace(cluster_, settings);
    {
      Connection client(weir_->conninfo("weir_trust"));
      ASSERT_TRUE(weir_->reaches_standby(client, Statement{Sql::Read, "2"}.text("''", "TimeZone")));
    }
    run(weir_->port());
  }

  // Fails unless reads share connections.
  void run_short_reads(Settings settings) {
    shared_.mix = Mix::MostlyShortReads;
    settings.insert({{"pool_mode", "transaction"},
                     {"read_pipelining", "on"},
                     {"admin_users", "'postgres'"},
                     {"num_init_children", "1"},
                     {"default_pool_size", "2"}});
    run_through_pgweir(settings);
    fmt::print("{} reads pipelined\n", pipelined_);
    EXPECT_GE(pipelined_, kMinPipelined);
  }

  void run(int port) {
    SCOPED_TRACE(fmt::format("WEIR_INTERLEAVING={}:{}", seed_, seconds_));
    shared_.port = port;
    const auto end = Clock::now() + std::chrono::seconds(seconds_);
    unsigned number = 0;
    const bool reads_mostly = shared_.mix == Mix::MostlyShortReads;
    const std::size_t clients = reads_mostly ? 16 : 6;
    const auto needs_more = [&] {
      const bool awaits_sharing =
          reads_mostly && pipelined_ < kMinPipelined && Clock::now() < end + kPatience;
      return Clock::now() < end || shared_.replies < kMinReplies || awaits_sharing;
    };
    while (needs_more() && shared_.failures < 3 * seconds_) {
      while (clients_.size() < clients) clients_.emplace_back(shared_, seed_, ++number);
      if (shared_.replies >= next_fault_) inject_fault();
      step();
    }
    for (Client& client : clients_) client.finish();
    while (!clients_.empty()) step();
    check_writes();
    fmt::print("{} replies, {} acknowledged writes, errors:", shared_.replies,
               shared_.writes.acknowledged.size());
    for (const auto& [sqlstate, count] : shared_.errors) fmt::print(" {}={}", sqlstate, count);
    fmt::print("\n");
  }

private:
  Client& any_client() {
    return *std::next(clients_.begin(), random_.below(static_cast<int>(clients_.size())));
  }

  void step() {
    std::erase_if(shared_.terminating, [](pid_t pid) { return !process_exists(pid); });
    if (shared_.mix == Mix::MostlyShortReads) { // reads share only if they arrive together
      for (Client& client : clients_) client.step();
    } else {
      any_client().step();
    }
    std::vector<pollfd> sockets;
    for (const Client& client : clients_)
      sockets.push_back({client.is_reading() ? client.fd() : -1, POLLIN, 0});
    const timespec timeout{0, 100'000}; // lets pgweir read the pieces of a message separately
    ::ppoll(sockets.data(), sockets.size(), &timeout, nullptr);
    auto socket = sockets.begin();
    for (Client& client : clients_) {
      if ((socket++)->revents != 0) client.receive();
    }
    clients_.remove_if([](const Client& client) { return client.gone(); });
  }

  // Faults are spaced by replies, so their density does not depend on the speed of the machine.
  void inject_fault() {
    // A statement shares a connection only after a series of runs without a fault.
    const bool reads_mostly = shared_.mix == Mix::MostlyShortReads;
    next_fault_ = shared_.replies + random_.between(1, reads_mostly ? 600 : 120);
    if (reads_mostly && random_.chance(10)) return take_statistics();
    if (random_.chance(10)) return any_client().stop_reading();
    if (random_.chance(55)) return any_client().cancel();
    if (random_.chance(15)) return any_client().disconnect();
    if (!weir_) return;
    if (random_.chance(15)) return reload();
    // A termination excuses errors of all clients, so half of the run has none.
    if (shared_.replies / 1000 % 2 == 1) terminate_connection();
  }

  // The reset lets a statement share again after it has stalled connections.
  void take_statistics() {
    pipelined_ += statement_total(*weir_, "pipelined");
    Connection(weir_->conninfo("postgres", "pgweir")).must("RESET STATEMENTS");
  }

  void terminate_connection() {
    const int node = random_.chance(50) ? 0 : random_.between(1, kNodes - 1);
    Connection& server = servers_[static_cast<std::size_t>(node)];
    // A connection without a query may still be logging in.
    const Answer pids = server.exec("SELECT pid FROM pg_stat_activity "
                                    "WHERE usename = 'weir_trust' AND query <> '' ORDER BY pid");
    ASSERT_TRUE(pids.ok()) << pids.message;
    if (pids.rows.empty()) return;
    const std::string pid = *pids.rows[random_.next() % pids.rows.size()][0];
    server.must("SELECT pg_terminate_backend(" + pid + ")");
    shared_.terminating.push_back(std::stoi(pid));
    for (Client& client : clients_) client.on_termination(node);
  }

  void reload() {
    shared_.trace.add("pgweir", "reloads");
    weir_->set("max_prepared_statements", std::to_string(random_.between(2, 12)));
    weir_->set("primary_weight", std::to_string(random_.below(2)));
    weir_->signal(SIGHUP);
  }

  void check_writes() {
    std::set<std::string> missing = shared_.writes.acknowledged;
    EXPECT_FALSE(missing.empty());
    const Answer stored = servers_[0].exec("SELECT value, count(*) FROM model.writes GROUP BY 1");
    const auto steps = [this](const std::string& value) {
      return shared_.trace.last(400, value.substr(0, value.find('_') + 1));
    };
    for (const Row& row : stored.rows) {
      const std::string& value = *row[0];
      ASSERT_EQ(*row[1], "1") << value << " was written more than once\n" << steps(value);
      ASSERT_TRUE(missing.erase(value) == 1 || shared_.writes.in_doubt.contains(value))
          << value << " was reported as failed, but is committed\n"
          << steps(value);
    }
    ASSERT_TRUE(missing.empty()) << *missing.begin() << " is lost\n" << steps(*missing.begin());
  }

  const Cluster& cluster_ = Cluster::shared();
  std::uint64_t seed_ = 1;
  int seconds_ = 3;
  Random random_{0};
  std::deque<Connection> servers_;
  std::optional<Pgweir> weir_;
  SharedState shared_;
  std::list<Client> clients_;
  int next_fault_ = 200;
  long pipelined_ = 0;
};

TEST_F(InterleavingTest, the_model_agrees_with_postgresql) {
  run(Cluster::shared().port(0));
}

TEST_F(InterleavingTest, session_pooling) {
  run_through_pgweir({{"pool_mode", "session"}});
}

TEST_F(InterleavingTest, transaction_pooling) {
  run_through_pgweir({{"pool_mode", "transaction"}});
}

TEST_F(InterleavingTest, transaction_pooling_with_a_small_pool) {
  run_through_pgweir(
      {{"pool_mode", "transaction"}, {"num_init_children", "1"}, {"default_pool_size", "2"}});
}

TEST_F(InterleavingTest, pipelined_reads) {
  run_short_reads({});
}

} // namespace
} // namespace weir::test
