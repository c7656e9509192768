// Reads of several clients on one server connection (rule 41). Each reply carries its client's
// token. A pool of one connection, held by a transaction, lines the reads up in a known order.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>

#include "test/support/pgweir.h"
#include "test/support/raw_client.h"
#include "test/support/token_read.h"

namespace weir::test {
namespace {

class ReadPipeliningTest : public testing::Test {
protected:
  static constexpr std::size_t kClients = 4;

  void start(Settings more = {}, const std::string& sections = {}) {
    more.insert({{"pool_mode", "transaction"},
                 {"read_pipelining", "on"},
                 {"admin_users", "'postgres'"},
                 {"num_init_children", "1"},
                 {"default_pool_size", "1"},
                 {"backend_weight2", "0"},
                 {"standby_wait_timeout", "60000"},
                 {"catalog_check_period", "0"}});
    weir_ = std::make_unique<Pgweir>(cluster_, more, Pgweir::Unstarted{});
    weir_->add_file("pgweir.conf", read_file(weir_->config_file()) + sections);
    weir_->start();
    console_ = std::make_unique<Connection>(weir_->conninfo("postgres", "pgweir"));
    holder_ = std::make_unique<Connection>(weir_->conninfo());
    for (std::size_t i = 0; i < kClients; ++i) {
      RawClient& client = clients_.emplace_back(weir_->port());
      client.login();
      client.ask(TokenRead::prepare());
    }
  }

  long total(const std::string& what, const std::string& column) {
    const Answer answer = console_->exec("SHOW " + what);
    const auto index = std::ranges::find(answer.columns, column) - answer.columns.begin();
    long sum = 0;
    for (const Row& row : answer.rows) {
      if (row.at(0) == "app")
        sum += std::stol(row.at(static_cast<std::size_t>(index)).value_or(""));
    }
    return sum;
  }
  long pipelined() { return total("STATEMENTS", "pipelined"); }
  // The reads that a slow one has driven off a shared connection, itself included.
  long stalled() {
    long sum = 0;
    for (const Row& row : console_->exec("SHOW EVENTS").rows) {
      if (row.at(1) == "pipeline_stalled") sum += std::stol(row.at(2).value_or(""));
    }
    return sum;
  }

  // The clients' messages wait for the only connection, in this order.
  void line_up(const std::vector<std::string>& messages) {
    holder_->must("BEGIN");
    holder_->must("SELECT 1");
    for (std::size_t i = 0; i < messages.size(); ++i) {
      clients_[i].send(messages[i]);
      expect_soon("a waiting client",
                  [&] { return total("POOLS", "cl_waiting") == static_cast<long>(i) + 1; });
    }
  }
  void release() { holder_->must("COMMIT"); }
  TokenRead read(std::size_t client) const { return {.token = fmt::format("t{}", client)}; }
  std::vector<std::string> ordinary_reads() const {
    std::vector<std::string> messages;
    messages.reserve(kClients);
    for (std::size_t i = 0; i < kClients; ++i) messages.push_back(read(i).messages(form_));
    return messages;
  }
  void expect_token(std::size_t client) {
    EXPECT_EQ(TokenRead::outcome(clients_[client].read_to_ready()), read(client).token);
  }
  // The number of reads that shared the connection.
  long run_round() {
    for (std::size_t i = 0; i < 20; ++i) { // a statement needs a record of short runs
      clients_[i % kClients].send(read(i % kClients).messages(form_));
      expect_token(i % kClients);
    }
    const long before = pipelined();
    line_up(ordinary_reads());
    release();
    for (std::size_t i = 0; i < kClients; ++i) expect_token(i);
    return pipelined() - before;
  }
  // A busy machine makes a statement look slow, so this can take several rounds.
  void warm_up() {
    ASSERT_TRUE(expect_soon("all reads share", [this] { return run_round() == long{kClients}; }));
  }
  // Runs a round in which that client's read is replaced, and checks the others.
  void run_with(std::size_t odd, const TokenRead& replacement) {
    std::vector<std::string> messages = ordinary_reads();
    messages[odd] = replacement.messages(form_);
    line_up(messages);
    release();
    for (std::size_t i = 0; i < kClients; ++i) {
      if (i != odd) expect_token(i);
    }
  }
  void cancel(const RawClient& client) {
    RawClient request(weir_->port());
    request.send(msg::cancel_request(client.backend_pid, client.backend_secret));
    EXPECT_TRUE(request.wait_closed());
  }

  const Cluster& cluster_ = Cluster::shared();
  TokenRead::Form form_ = TokenRead::Form::Simple;
  std::unique_ptr<Pgweir> weir_;
  std::unique_ptr<Connection> console_;
  std::unique_ptr<Connection> holder_;
  std::deque<RawClient> clients_;
};

TEST_F(ReadPipeliningTest, waiting_reads_share_once_their_statement_has_a_record) {
  constexpr std::size_t kWaiting = 30; // more than a record needs
  start();
  while (clients_.size() < kWaiting) clients_.emplace_back(weir_->port()).login();
  warm_up();
  expect_soon("the last reads share", [&] {
    console_->must("RESET STATEMENTS");
    std::vector<std::string> messages(kWaiting);
    for (std::size_t i = 0; i < kWaiting; ++i) messages[i] = read(i).messages(form_);
    line_up(messages);
    release();
    for (std::size_t i = 0; i < kWaiting; ++i) expect_token(i);
    return pipelined() > 0;
  });
}

TEST_F(ReadPipeliningTest, every_form_shares_on_a_standby_and_on_a_lone_primary) {
  using enum TokenRead::Form;
  for (const Settings& settings : {Settings{}, Settings{{"load_balance_mode", "off"}}}) {
    clients_.clear();
    start(settings);
    for (const TokenRead::Form form : {Simple, Unnamed, Prepared}) {
      form_ = form;
      warm_up();
    }
  }
}

TEST_F(ReadPipeliningTest, an_error_reaches_only_its_client) {
  start();
  form_ = TokenRead::Form::Unnamed;
  warm_up();
  run_with(1, {.token = "odd", .divisor = 0});
  EXPECT_EQ(TokenRead::outcome(clients_[1].read_to_ready()), "E:22012");
  EXPECT_EQ(total("STATEMENTS", "errors"), 1);
}

TEST_F(ReadPipeliningTest, a_slow_read_lets_the_others_pass_and_can_be_canceled) {
  start();
  warm_up();
  const long before = stalled();
  std::vector<std::string> messages = ordinary_reads();
  messages[0] = TokenRead{.token = "odd", .sleep_ms = 600'000}.messages(form_);
  line_up(messages);
  release();
  Connection standby(cluster_.conninfo(1, "postgres"));
  const auto sleepers = [&] {
    return standby.value("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'");
  };
  expect_soon("it runs alone, once",
              [&] { return weir_->logged("SELECT 'odd'") && sleepers() == "1"; });
  // A read that found no room on the shared connection waits for its turn, as in any pool.
  const long left_out = long{kClients} - std::max(stalled() - before, 1L);
  expect_soon("the reads that shared have passed",
              [&] { return total("POOLS", "cl_waiting") <= left_out; });
  cancel(clients_[0]);
  EXPECT_EQ(TokenRead::outcome(clients_[0].read_to_ready()), "E:57014");
  for (std::size_t i = 1; i < kClients; ++i) expect_token(i);
  EXPECT_EQ(sleepers(), "0");
}

TEST_F(ReadPipeliningTest, reads_that_run_again_keep_their_turn) {
  start({{"load_balance_mode", "off"}});
  warm_up();
  std::vector<std::string> messages = ordinary_reads();
  messages[0] = TokenRead{.token = "t0", .sleep_ms = 300}.messages(form_);
  messages[3] = msg::query("BEGIN; SELECT 1"); // it will not release the connection
  line_up(messages);
  release();
  for (std::size_t i = 0; i < 3; ++i) expect_token(i);
}

TEST_F(ReadPipeliningTest, reads_whose_clients_have_left_do_not_stay_on_the_server) {
  start();
  warm_up();
  line_up(std::vector(kClients, TokenRead{.token = "t", .sleep_ms = 600'000}.messages(form_)));
  release();
  clients_.clear();
  expect_soon("the clients are gone", [&] { return total("POOLS", "cl_waiting") == 0; });
  EXPECT_EQ(holder_->value("SELECT pg_is_in_recovery() IS NOT NULL"), "t");
  Connection standby(cluster_.conninfo(1, "postgres"));
  expect_soon("no read is left", [&] {
    return standby.value("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'") ==
           "0";
  });
}

TEST_F(ReadPipeliningTest, a_large_reply_arrives_whole_and_stops_the_sharing_of_its_statement) {
  start();
  form_ = TokenRead::Form::Prepared;
  warm_up();
  run_with(3, {.token = "odd", .padding = 3'000'000});
  const std::vector<Message> reply = clients_[3].read_to_ready();
  EXPECT_EQ(TokenRead::outcome(reply), "odd");
  EXPECT_GT(reply.at(1).body.size(), 3'000'000U);
  const long before = pipelined();
  run_with(0, read(0));
  expect_token(0);
  EXPECT_EQ(pipelined(), before);
}

TEST_F(ReadPipeliningTest, reads_on_a_lost_connection_run_again) {
  start();
  warm_up();
  Connection standby(cluster_.conninfo(1, "postgres"));
  std::vector<std::string> messages = ordinary_reads();
  messages[0] = TokenRead{.token = "t0", .sleep_ms = 500}.messages(form_);
  line_up(messages);
  release();
  expect_soon("a sleeping read is terminated", [&] {
    return standby.value("SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity "
                         "WHERE wait_event = 'PgSleep'") == "1";
  });
  for (std::size_t i = 0; i < kClients; ++i) expect_token(i);
}

TEST_F(ReadPipeliningTest, clients_with_other_settings_keep_their_own) {
  start();
  const std::string sql = "SELECT timestamptz '2020-01-01 00:00+00'::text";
  for (std::size_t i = 0; i < kClients; ++i)
    clients_[i].ask(msg::query(fmt::format("SET TIME ZONE {}", i % 2)));
  const auto expect_zone = [&](std::size_t i) {
    EXPECT_EQ(TokenRead::outcome(clients_[i].read_to_ready()),
              fmt::format("2020-01-01 0{0}:00:00+0{0}", i % 2));
  };
  expect_soon("some reads share", [&] {
    for (int run = 0; run < 20; ++run) {
      clients_[0].send(msg::query(sql));
      expect_zone(0);
    }
    holder_->must("SET TIME ZONE 0");
    line_up(std::vector(kClients, msg::query(sql)));
    release();
    for (std::size_t i = 0; i < kClients; ++i) expect_zone(i);
    return pipelined() > 1;
  });
}

TEST_F(ReadPipeliningTest, statements_with_possible_side_effects_never_share) {
  start({{"load_balance_mode", "off"}});
  warm_up();
  console_->must("RESET STATEMENTS");
  for (const char* sql :
       {"SELECT pg_advisory_xact_lock(77)", "SELECT 1 FROM plain WHERE id = 1 FOR SHARE"}) {
    for (int run = 0; run < 40; ++run) clients_[0].ask(msg::query(sql));
    line_up(std::vector(kClients, msg::query(sql)));
    release();
    for (RawClient& client : clients_) EXPECT_EQ(client.read_to_ready().size(), 4U) << sql;
  }
  EXPECT_EQ(pipelined(), 0);
}

TEST_F(ReadPipeliningTest, can_be_turned_off_for_a_user) {
  start({}, "[databases]\napp = read_pipelining=on\n[users]\napp = read_pipelining=off\n");
  for (int round = 0; round < 3; ++round) EXPECT_EQ(run_round(), 0);
}

TEST_F(ReadPipeliningTest, can_be_turned_off_at_run_time) {
  start();
  warm_up();
  console_->must("SET read_pipelining = off");
  EXPECT_EQ(run_round(), 0);
}

TEST_F(ReadPipeliningTest, the_statistics_count_each_read_once) {
  start();
  warm_up();
  console_->must("RESET STATEMENTS");
  const long queries = total("STATS", "total_query_count");
  run_round();
  EXPECT_EQ(total("STATEMENTS", "rows"), 20 + long{kClients} + 1); // and the holder's SELECT
  EXPECT_EQ(total("STATS", "total_query_count") - queries, 20 + long{kClients} + 2);
}

} // namespace
} // namespace weir::test
