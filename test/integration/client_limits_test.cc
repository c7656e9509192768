// One client cannot exhaust a child's memory, or keep a server connection after it has gone.
#include <fmt/format.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <functional>

#include "test/support/pgweir.h"
#include "test/support/raw_client.h"

namespace weir::test {
namespace {

using namespace std::chrono_literals;

std::string extended(const std::string& sql) {
  return msg::parse("", sql) + msg::bind("", "") + msg::execute("") + msg::sync();
}

// Close to the longest identifier that PostgreSQL keeps.
std::string long_name(int number) {
  return fmt::format("n{:055}", number);
}

std::string select_of_size(int number, std::size_t bytes) {
  return fmt::format("SELECT {}, '{}'", number, std::string(bytes, 'x'));
}

// One child with 256 MB, the client under test, and another client that must not be affected.
class CappedChild : public testing::TestWithParam<const char*> {
protected:
  void start(Settings settings = {}, const std::string& database = "app") {
    settings.insert({{"pool_mode", GetParam()},
                     {"num_init_children", "1"},
                     {"admin_users", "'app'"},
                     {"log_per_node_statement", "off"}});
    // Unix sockets throughout: with TCP the kernel would buffer megabytes.
    for (int node = 0; node < kNodes; ++node)
      settings[fmt::format("backend_hostname{}", node)] =
          "'" + Cluster::shared().socket_folder() + "'";
    weir_.emplace(Cluster::shared(), settings, Pgweir::Unstarted{}).launch();
    EXPECT_TRUE(weir_->wait_ready());
    other_.emplace(weir_->socket_conninfo());
    expect_other_is_served();
    child_ = weir_->processes_named("child").at(0);
    if (!program_is_sanitized()) {
      SpawnOptions prlimit; // runs as the child's user, which needs no capability
      prlimit.argv = {"/usr/bin/prlimit", "--data=268435456", fmt::format("--pid={}", child_)};
      const Output output = run(prlimit);
      EXPECT_EQ(output.code, 0) << output.out;
    }
    client_ = RawClient(weir_->socket_path());
    client_.login("app", database);
    initial_kib_ = anonymous_memory_kib(child_);
  }

  void expect_other_is_served() {
    EXPECT_EQ(other_->value("SELECT v FROM plain WHERE id = 7"), "row 7");
  }

  void expect_little_growth() const {
    if (program_is_sanitized()) return;
    EXPECT_LT(anonymous_memory_kib(child_) - initial_kib_, 16 * 1024);
  }

  std::optional<Pgweir> weir_;
  std::optional<Connection> other_;
  RawClient client_;
  pid_t child_ = 0;
  long initial_kib_ = 0;
};

class UnreadRepliesTest : public CappedChild {
protected:
  // Sends REQUEST, which has SYNCS sync points, up to COUNT times without reading. Then checks that
  // each request gets its replies. Returns whether pgweir stopped reading before the end.
  bool flood(const std::string& request, std::size_t count, int syncs = 1) {
    client_.send(request);
    const std::string expected = read_tags(syncs);
    EXPECT_TRUE(expected.ends_with('Z') && expected.find('E') == std::string::npos) << expected;
    std::string bytes;
    for (std::size_t i = 0; i < count; ++i) bytes += request;
    const std::size_t sent = send_until_idle(bytes);
    expect_other_is_served();
    expect_little_growth();
    for (std::size_t i = 0; i < sent / request.size() && !HasFailure(); ++i)
      EXPECT_EQ(read_tags(syncs), expected) << "request " << i;
    if (!HasFailure()) {
      client_.send(request.substr(sent % request.size()));
      EXPECT_EQ(read_tags(syncs), expected);
    }
    return sent < bytes.size();
  }

  void expect_back_pressure(const std::string& request, int syncs = 1) {
    EXPECT_TRUE(flood(request, (4U << 20U) / request.size(), syncs)) << "pgweir read all 4 MB";
  }

  std::string read_tags(int syncs) {
    std::string tags;
    while (syncs > 0) {
      const auto reply = client_.read();
      if (!reply) break;
      tags += reply->tag;
      if (reply->tag == 'Z') --syncs;
    }
    return tags;
  }

  // Returns the number of bytes sent, once the child neither reads nor computes.
  std::size_t send_until_idle(std::string_view bytes) {
    std::size_t sent = 0;
    expect_soon("the child is idle", [&] {
      const long ticks = cpu_ticks(child_);
      const std::size_t more = client_.send_some(bytes.substr(sent));
      sent += more;
      pollfd socket{sent < bytes.size() ? client_.fd() : -1, POLLOUT, 0};
      if (more > 0) return false;
      ::poll(&socket, 1, 100);
      return socket.revents != POLLOUT && cpu_ticks(child_) == ticks;
    });
    return sent;
  }
};

TEST_P(UnreadRepliesTest, show_commands) {
  start();
  flood(msg::query("SHOW POOL_STATUS"), 3000);
}

TEST_P(UnreadRepliesTest, show_commands_in_the_extended_protocol) {
  start();
  flood(extended("SHOW POOL_STATUS"), 800);
}

TEST_P(UnreadRepliesTest, show_commands_in_one_batch) {
  start();
  std::string batch = msg::parse("", "SHOW POOL_STATUS");
  for (int i = 0; i < 800; ++i) batch += msg::bind("", "") + msg::execute("");
  client_.send(batch + msg::sync());
  send_until_idle("");
  expect_other_is_served();
  expect_little_growth();
  const std::string tags = read_tags(1);
  EXPECT_EQ(std::count(tags.begin(), tags.end(), 'C'), 800);
}

TEST_P(UnreadRepliesTest, a_portal_outlives_its_statement_while_the_batch_yields) {
  start();
  client_.ask(msg::parse("s", "SHOW POOL_VERSION") + msg::sync());
  client_.send(msg::bind("p", "s") + msg::close('S', "s") + msg::describe('P', "p") +
               msg::execute("p") + msg::sync());
  EXPECT_EQ(read_tags(1), "23TDCZ");
}

TEST_P(UnreadRepliesTest, console) {
  start({}, "pgweir");
  expect_back_pressure(msg::query("SHOW VERSION"));
  expect_back_pressure(extended("SHOW VERSION"));
}

TEST_P(UnreadRepliesTest, empty_transactions) {
  start();
  expect_back_pressure(msg::query("BEGIN") + msg::query("COMMIT"), 2);
  expect_back_pressure(extended("BEGIN") + extended("COMMIT"), 2);
}

TEST_P(UnreadRepliesTest, syncs) {
  start();
  expect_back_pressure(msg::sync());
}

TEST_P(UnreadRepliesTest, empty_queries) {
  start();
  std::string batch = msg::parse("", ""); // long, to fill the buffers with fewer round trips
  for (int i = 0; i < 30; ++i) batch += msg::describe('S', "");
  expect_back_pressure(msg::query("") + batch + extended(""), 2);
}

TEST_P(UnreadRepliesTest, pipeline_to_a_server) {
  start();
  const std::string sql = select_of_size(1, 8000);
  EXPECT_TRUE(flood(msg::query(sql) + extended(sql), 2000, 2)) << "pgweir read all 32 MB";
}

class ClientStateTest : public CappedChild {
protected:
  using Request = std::function<std::string(int)>; // with one sync point

  void start_with_small_limit(Settings settings = {}) {
    settings.emplace("max_client_state_size", "64kB");
    start(settings);
  }

  void begin_on_primary() {
    const auto replies = client_.ask(msg::query("BEGIN; DELETE FROM written WHERE false"));
    EXPECT_EQ(outline(replies), "C:BEGIN C:DELETE 0 Z:T");
  }

  // Returns whether the client was disconnected for the limit. Any other error fails the test.
  bool exceeds_limit(int count, const Request& request) {
    bool exceeded = false;
    for (int i = 0; i < count && !exceeded && !HasFailure(); ++i) {
      const std::vector<Message> replies = client_.ask(request(i));
      EXPECT_FALSE(replies.empty()) << "no reply to request " << i;
      for (const Message& reply : replies) {
        if (reply.tag != 'E') continue;
        EXPECT_EQ(reply.field('S') + " " + reply.field('C'), "FATAL 54000") << reply.field('M');
        EXPECT_NE(reply.body.find("max_client_state_size"), std::string::npos);
        exceeded = !HasFailure() && client_.wait_closed();
      }
      if (i % 100 == 0) expect_other_is_served();
    }
    expect_other_is_served();
    return exceeded;
  }

  static Request parse_of_size(std::size_t bytes) {
    return [=](int i) { return msg::parse(long_name(i), select_of_size(i, bytes)) + msg::sync(); };
  }

  static std::string bind_portal(int i) {
    return msg::bind(long_name(i), "s") + msg::execute(long_name(i), 1) + msg::sync();
  }

  // SQL with a new name in place of each {0}.
  static Request query(const std::string& sql) {
    return [=](int i) { return msg::query(fmt::format(fmt::runtime(sql), long_name(i))); };
  }
};

TEST_P(ClientStateTest, large_statements_at_the_default_limit) {
  start();
  EXPECT_TRUE(exceeds_limit(2500, parse_of_size(30000))); // 75 MB
}

TEST_P(ClientStateTest, small_statements) {
  start_with_small_limit();
  EXPECT_TRUE(exceeds_limit(2000, parse_of_size(1)));
}

TEST_P(ClientStateTest, huge_statements_are_counted_or_not_kept) {
  start_with_small_limit();
  if (!exceeds_limit(16, parse_of_size(2'000'000))) expect_little_growth();
}

TEST_P(ClientStateTest, large_sql_prepare) {
  start_with_small_limit();
  EXPECT_TRUE(exceeds_limit(10, query("PREPARE {0} AS " + select_of_size(1, 30000))));
}

TEST_P(ClientStateTest, small_sql_prepare) {
  start_with_small_limit();
  EXPECT_TRUE(exceeds_limit(2000, query("PREPARE {0} AS SELECT 1")));
}

TEST_P(ClientStateTest, portals) {
  start_with_small_limit();
  begin_on_primary();
  client_.ask(msg::parse("s", "SELECT id FROM plain") + msg::sync());
  EXPECT_TRUE(exceeds_limit(2000, bind_portal));
}

TEST_P(ClientStateTest, portals_of_show_commands) {
  start_with_small_limit();
  begin_on_primary();
  client_.ask(msg::parse("s", "SHOW POOL_STATUS") + msg::sync());
  EXPECT_TRUE(exceeds_limit(2000, bind_portal));
  expect_little_growth();
}

TEST_P(ClientStateTest, settings) {
  start_with_small_limit();
  EXPECT_TRUE(exceeds_limit(200, query("SET app.{0} = '" + std::string(1000, 'x') + "'")));
}

TEST_P(ClientStateTest, replaced_settings_do_not_fill_shared_caches) {
  start();
  EXPECT_FALSE(exceeds_limit(4000, query("SET app.one = '{0}" + std::string(15000, 'x') + "'")));
  if (!program_is_sanitized()) {
    EXPECT_LT(anonymous_memory_kib(child_) - initial_kib_, 64 * 1024);
  }
}

TEST_P(ClientStateTest, settings_in_a_transaction) {
  start_with_small_limit();
  begin_on_primary();
  EXPECT_TRUE(exceeds_limit(200, query("SET app.{0} = '" + std::string(1000, 'x') + "'")));
}

TEST_P(ClientStateTest, savepoints) {
  start_with_small_limit();
  begin_on_primary();
  EXPECT_TRUE(exceeds_limit(2000, query("SAVEPOINT {0}")));
}

TEST_P(ClientStateTest, channels) {
  start_with_small_limit({{"shared_listen", "on"}});
  // In session pooling only the server has to keep the channels.
  EXPECT_TRUE(exceeds_limit(2000, query("LISTEN {0}")) || GetParam() == std::string("session"));
}

TEST_P(ClientStateTest, released_state_does_not_count) {
  start_with_small_limit({{"max_client_state_size", "40kB"}, {"shared_listen", "on"}});
  const std::string sql = select_of_size(1, 1000);
  const std::string set = "SET app.{0} = '" + std::string(1000, 'x') + "'";
  const auto expect_freed = [&](int count, const Request& acquire, const Request& release) {
    EXPECT_FALSE(exceeds_limit(2 * count, [&](int i) {
      return (i % 2 ? release : acquire)(i / 2);
    })) << testing::PrintToString(release(0));
  };
  const auto close = [](char kind) {
    return [=](int i) { return msg::close(kind, long_name(i)) + msg::sync(); };
  };
  expect_freed(40, parse_of_size(1000), close('S'));
  expect_freed(40, parse_of_size(1000), query("DEALLOCATE ALL"));
  expect_freed(40, query("PREPARE {0} AS " + sql), query("DEALLOCATE {0}"));
  expect_freed(40, query(set), query("RESET ALL"));
  expect_freed(40, query(set), query("DISCARD ALL"));
  expect_freed(40, query("BEGIN; SET LOCAL" + set.substr(3)), query("ROLLBACK"));
  expect_freed(300, query("BEGIN; SAVEPOINT {0}"), query("COMMIT"));
  expect_freed(300, query("LISTEN {0}"), query("UNLISTEN {0}"));
  begin_on_primary();
  expect_freed(300, query("SAVEPOINT {0}"), query("RELEASE {0}"));
  client_.ask(msg::parse("s", "SELECT id FROM plain") + msg::sync());
  expect_freed(300, bind_portal, close('P'));
  expect_freed(300, bind_portal, query("COMMIT AND CHAIN"));
}

using LargeBatchTest = CappedChild;

// Compares CPU times, which a busy machine stretches alike.
TEST_P(LargeBatchTest, costs_about_as_much_as_the_same_messages_in_small_batches) {
  constexpr int kStatements = 3000;
  start({{"load_balance_mode", "off"}});
  const auto cost = [&](int batch_size) {
    const long before = cpu_ticks(child_);
    const auto send_all = [&](const std::function<std::string(const std::string&)>& messages) {
      std::string batch;
      for (int i = 1; i <= kStatements; ++i) {
        batch += messages(std::to_string(i));
        if (i % batch_size != 0) continue;
        const std::vector<Message> replies = client_.ask(std::exchange(batch, {}) + msg::sync());
        ASSERT_TRUE(!replies.empty() && replies.back().tag == 'Z');
        ASSERT_EQ(std::ranges::count(replies, 'E', &Message::tag), 0);
      }
    };
    send_all([](auto& name) {
      return msg::parse(name, "SELECT " + name) + msg::bind("", name) + msg::execute("");
    });
    send_all([](auto& name) { return msg::describe('S', name); });
    send_all([](auto& name) { return msg::bind(name, name); });
    send_all([](auto& name) { return msg::close('S', name); });
    return cpu_ticks(child_) - before;
  };
  const long small_batches = cost(30);
  EXPECT_LE(cost(kStatements), 4 * small_batches + 20);
}

// A pool of one connection. Statements on the table "abandoned" wait for a lock that the test
// holds.
class AbandonedQueryTest : public testing::TestWithParam<const char*> {
protected:
  static constexpr const char* kSelect = "SELECT n FROM abandoned";
  static constexpr const char* kInsert = "INSERT INTO abandoned VALUES (1)";

  void SetUp() override {
    locker_.must("DROP TABLE IF EXISTS abandoned; CREATE TABLE abandoned (n int)");
  }
  void TearDown() override { locker_.must("ROLLBACK; DROP TABLE abandoned"); }

  bool is_waiting() {
    return locker_.value("SELECT count(*) FROM pg_locks "
                         "WHERE relation = 'abandoned'::regclass AND NOT granted") != "0";
  }

  void abandon(const std::string& request, bool reset) {
    RawClient client(weir_.port());
    client.login();
    // pgweir needs the catalog to tell that the SELECT cannot write.
    expect_soon("the table is known", [&] {
      client.ask(msg::query(kSelect));
      const auto route = client.ask(msg::query(fmt::format("SHOW ROUTE '{}'", kSelect)));
      return outline(route).find("PlainRead") != std::string::npos;
    });
    locker_.must("BEGIN; LOCK abandoned");
    client.send(request);
    expect_soon("the statement runs", [&] { return is_waiting(); });
    // DDL empties the catalog cache, which must not turn a running read into a possible write.
    Connection(weir_.conninfo("postgres")).must("CREATE TABLE unrelated (); DROP TABLE unrelated");
    const linger option{reset ? 1 : 0, 0};
    EXPECT_EQ(::setsockopt(client.fd(), SOL_SOCKET, SO_LINGER, &option, sizeof option), 0);
    client.read_bytes(1000, 0ms); // closing with unread replies would reset the connection
  }

  void expect_cancelled(const std::string& request) {
    for (const bool reset : {true, false}) {
      SCOPED_TRACE(reset ? "reset" : "closed");
      if (HasFailure()) return;
      abandon(request, reset);
      EXPECT_EQ(Connection(weir_.conninfo()).value("SELECT 1"), "1");
      expect_soon("it is cancelled", [&] { return !is_waiting(); });
      locker_.must("COMMIT");
      EXPECT_EQ(locker_.value("SELECT count(*) FROM abandoned"), "0");
    }
  }

  void expect_committed(const std::string& request) {
    for (const bool reset : {true, false}) {
      SCOPED_TRACE(reset ? "reset" : "closed");
      abandon(request, reset);
      ASSERT_FALSE(wait_until([&] { return !is_waiting(); }, 1s)) << "it was cancelled";
      locker_.must("COMMIT");
      expect_soon("the row is committed",
                  [&] { return locker_.exec("DELETE FROM abandoned").tag == "DELETE 1"; });
    }
  }

  Connection locker_{Cluster::shared().conninfo(0)};
  Pgweir weir_{Cluster::shared(),
               {{"pool_mode", GetParam()},
                {"num_init_children", "1"},
                {"default_pool_size", "1"},
                {"primary_weight", "1"},
                {"backend_weight1", "0"},
                {"backend_weight2", "0"},
                {"query_wait_timeout", "10"}}};
};

TEST_P(AbandonedQueryTest, a_read_is_cancelled) {
  expect_cancelled(msg::query(kSelect));
  expect_cancelled(extended(kSelect));
}

TEST_P(AbandonedQueryTest, a_write_in_an_open_transaction_is_cancelled) {
  expect_cancelled(msg::query("BEGIN") + msg::query(kInsert));
  expect_cancelled(extended("BEGIN") + extended(kInsert));
}

TEST_P(AbandonedQueryTest, an_autocommit_write_completes) {
  expect_committed(msg::query(kInsert));
}

TEST_P(AbandonedQueryTest, a_commit_that_was_sent_completes) {
  expect_committed(msg::query("BEGIN") + msg::query(std::string(kInsert) + "; COMMIT"));
}

const auto kPoolModes = testing::Values("session", "transaction");
const auto kModeName = [](const auto& mode) { return std::string(mode.param); };
INSTANTIATE_TEST_SUITE_P(PoolModes, UnreadRepliesTest, kPoolModes, kModeName);
INSTANTIATE_TEST_SUITE_P(PoolModes, ClientStateTest, kPoolModes, kModeName);
INSTANTIATE_TEST_SUITE_P(PoolModes, LargeBatchTest, kPoolModes, kModeName);
INSTANTIATE_TEST_SUITE_P(PoolModes, AbandonedQueryTest, kPoolModes, kModeName);

} // namespace
} // namespace weir::test
