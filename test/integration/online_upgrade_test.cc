// What survives "pgweir upgrade".
#include <fmt/format.h>
#include <poll.h>

#include <filesystem>
#include <future>

#include "test/support/ini_fixture.h"
#include "test/support/node_fixture.h"
#include "test/support/paths.h"
#include "test/support/pending.h"
#include "test/support/raw_client.h"
#include "test/support/tls_files.h"
#include "test/support/upgrade_command.h"
#include "test/support/writers.h"

namespace weir::test {
namespace {

std::vector<std::string> take_notifications(Connection& client) {
  std::vector<std::string> payloads;
  // Each call reads only one TLS record.
  for (pollfd input{client.socket(), POLLIN, 0}; ::poll(&input, 1, 0) > 0;)
    if (PQconsumeInput(client.raw()) == 0) break;
  while (PGnotify* one = PQnotifies(client.raw())) {
    payloads.emplace_back(one->extra);
    PQfreemem(one);
  }
  return payloads;
}

bool cancel(const Connection& client) {
  const std::unique_ptr<PGcancel, decltype(&PQfreeCancel)> key(PQgetCancel(client.raw()),
                                                               PQfreeCancel);
  std::array<char, 256> error{};
  return PQcancel(key.get(), error.data(), error.size()) == 1;
}

// The pool mode, and whether the clients use TLS.
struct UpgradeModeTest : testing::TestWithParam<std::tuple<const char*, bool>> {
  static Settings settings(const TlsFiles& files) {
    const Settings some{{"pool_mode", std::get<0>(GetParam())}, {"admin_users", "'app'"}};
    return std::get<1>(GetParam()) ? files.for_clients(some) : some;
  }
  std::string conninfo(const std::string& database = "app") const {
    return weir.conninfo("app", database) + (std::get<1>(GetParam()) ? tls.verifying() : "");
  }

  TlsFiles tls;
  Pgweir weir{Cluster::shared(), settings(tls)};
};

TEST_P(UpgradeModeTest, sessions_keep_their_state) {
  Connection plain(conninfo() + " application_name=kept");
  plain.must("SET work_mem = '7MB'");
  plain.must("SET app.tenant = 'o''ne'");
  plain.must("PREPARE twice(int) AS SELECT $1 * 2");
  ASSERT_TRUE(plain.prepare("named", "SELECT v FROM plain WHERE id = $1").ok());
  const std::string row = plain.exec_prepared("named", {"1"}).text();
  Connection pinned(conninfo());
  pinned.must("CREATE TEMP TABLE mine AS SELECT 42 AS v");
  pinned.must("SELECT pg_advisory_lock(101)");
  pinned.must("DECLARE rest CURSOR WITH HOLD FOR SELECT generate_series(1, 9)");
  ASSERT_TRUE(pinned.prepare("named", "SELECT v FROM mine").ok());
  Connection console(conninfo("pgweir"));
  const pid_t pid = weir.pid();

  for (int round = 1; round <= 2; ++round) {
    const std::vector<pid_t> old = weir.processes_named("child");
    expect_upgrade(weir);
    for (const pid_t child : weir.processes_named("child"))
      EXPECT_FALSE(std::ranges::contains(old, child));
    EXPECT_EQ(std::stoi(read_file(weir.pid_file())), pid);

    EXPECT_EQ(plain.value("SELECT concat_ws(' ', current_setting('work_mem'), "
                          "current_setting('app.tenant'), current_setting('application_name'))"),
              "7MB o'ne kept");
    EXPECT_EQ(plain.value("EXECUTE twice(4)"), "8");
    EXPECT_EQ(plain.exec_prepared("named", {"1"}).text(), row);
    EXPECT_EQ(pinned.exec_prepared("named", {}).value(), "42");
    EXPECT_EQ(pinned.value("FETCH rest"), std::to_string(round));
    EXPECT_EQ(Connection(conninfo()).value("SELECT pg_try_advisory_xact_lock(101)"), "f");
    EXPECT_EQ(Connection(conninfo()).exec("TABLE mine").sqlstate, "42P01");
    EXPECT_TRUE(console.exec("SHOW POOLS").ok());
  }
  EXPECT_EQ(pinned.value("SELECT pg_advisory_unlock(101)"), "t");

  const Pending sleep(plain, "/*pgweir: primary*/ SELECT pg_sleep(600)");
  Connection direct(Cluster::shared().conninfo(0));
  expect_soon("the statement", [&] {
    return direct.value("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep' "
                        "AND application_name = 'kept'") == "1";
  });
  ASSERT_TRUE(cancel(plain));
  EXPECT_EQ(sleep.answer().sqlstate, "57014");
}

TEST_P(UpgradeModeTest, no_notification_is_lost_or_repeated) {
  Connection listener(conninfo());
  listener.must("LISTEN upgraded");
  std::atomic<bool> goes_on = true;
  auto sender = std::async(std::launch::async, [&] {
    Connection direct(Cluster::shared().conninfo(0, "postgres"));
    std::vector<std::string> sent;
    for (; goes_on; std::this_thread::sleep_for(std::chrono::milliseconds(1)))
      direct.must("NOTIFY upgraded, '" + sent.emplace_back(std::to_string(sent.size())) + "'");
    return sent;
  });
  for (int round = 0; round < 2; ++round) expect_upgrade(weir);
  goes_on = false;
  const std::vector<std::string> sent = sender.get();
  std::vector<std::string> received;
  expect_soon("all notifications", [&] {
    received.append_range(take_notifications(listener));
    return received.size() >= sent.size();
  });
  EXPECT_EQ(received, sent);
  listener.must("UNLISTEN upgraded");
  listener.must("LISTEN other");
  Connection(conninfo()).must("NOTIFY upgraded, 'unheard'; NOTIFY other, 'heard'");
  expect_soon("the other channel",
              [&] { return !(received = take_notifications(listener)).empty(); });
  EXPECT_EQ(received, std::vector<std::string>{"heard"});
}

INSTANTIATE_TEST_SUITE_P(Modes, UpgradeModeTest,
                         testing::Values(std::tuple("session", false), std::tuple("session", true),
                                         std::tuple("transaction", false),
                                         std::tuple("transaction", true),
                                         std::tuple("statement", true)));

TEST(OnlineUpgradeTest, busy_clients_and_new_logins_notice_nothing) {
  const Cluster& cluster = Cluster::shared();
  Connection direct(cluster.conninfo(0));
  direct.must("DROP TABLE IF EXISTS upgraded_rows; CREATE TABLE upgraded_rows (id text)");
  // Some clients are always waiting for a server connection.
  Pgweir weir(cluster, {{"default_pool_size", "3"}, {"log_per_node_statement", "off"}});
  Writers writers(weir.conninfo(), "upgraded_rows", 8);
  std::atomic<bool> goes_on = true;
  auto reader = std::async(std::launch::async, [&] {
    for (int n = 0; goes_on; ++n) {
      const std::string id = fmt::format("'own {}'", n);
      Connection(weir.conninfo()).must("INSERT INTO upgraded_rows VALUES (" + id + ")");
      EXPECT_EQ(
          Connection(weir.conninfo()).value("SELECT count(*) FROM upgraded_rows WHERE id = " + id),
          "1");
    }
  });
  for (const char* children : {"3", "1", "2"}) {
    writers.expect_progress("an upgrade");
    weir.set("num_init_children", children);
    expect_upgrade(weir);
    expect_soon("the children",
                [&] { return std::to_string(weir.processes_named("child").size()) == children; });
  }
  writers.expect_progress("the last upgrade");
  goes_on = false;
  reader.get();
  writers.stop();
  EXPECT_EQ(writers.errors(), (std::map<std::string, int>{}));
  EXPECT_EQ(writers.lost_connections(), 0);
  EXPECT_EQ(writers.compare(cluster.conninfo(0)), "");
}

// The tests usually run with another compiler, sanitizers and no optimization.
TEST(OnlineUpgradeTest, the_release_build_takes_over_and_hands_back) {
  const std::string release = source_dir() + "/build/release/pgweir";
  if (!std::filesystem::exists(release))
    GTEST_SKIP() << release << " is missing; ./check builds it";
  const TlsFiles tls;
  Pgweir weir(Cluster::shared(), tls.for_clients());
  const std::string other = weir.folder() + "/other";
  std::filesystem::copy_file(release, other);
  Connection client(weir.conninfo() + tls.verifying());
  client.must("SET work_mem = '7MB'; CREATE TEMP TABLE mine AS SELECT 42 AS v");
  ASSERT_TRUE(client.prepare("named", "SELECT v || current_setting('work_mem') FROM mine").ok());
  for (const std::string& program : {other, weir.binary()}) {
    expect_upgrade(weir, program);
    EXPECT_EQ(std::filesystem::read_symlink(fmt::format("/proc/{}/exe", weir.pid())), program);
    EXPECT_EQ(client.exec_prepared("named", {}).value(), "427MB");
  }
}

TEST(OnlineUpgradeTest, unfinished_input_goes_along) {
  Pgweir weir(Cluster::shared());
  RawClient silent(weir.port());
  RawClient halfway(weir.port());
  halfway.login();
  const std::string query = msg::query("SELECT 'whole'");
  halfway.send(query.substr(0, 3));
  Connection begun(weir.conninfo());
  begun.must("BEGIN READ ONLY");
  Connection unnamed(weir.conninfo());
  ASSERT_TRUE(unnamed.prepare("", "SELECT $1::int + 1").ok());

  expect_upgrade(weir);
  silent.login();
  EXPECT_EQ(outline(halfway.ask(query.substr(3))), "T D:whole C:SELECT 1 Z:I");
  EXPECT_EQ(begun.value("SHOW transaction_read_only"), "on");
  EXPECT_EQ(begun.exec("COMMIT").tag, "COMMIT");
  EXPECT_EQ(unnamed.exec_prepared("", {"1"}).value(), "2");
}

TEST(OnlineUpgradeTest, the_keys_of_a_scram_login_still_open_server_connections) {
  const Cluster& cluster = Cluster::shared();
  Pgweir weir(cluster, {{"auth_type", "scram-sha-256"}, {"pool_passwd", "'verifiers'"}},
              Pgweir::Unstarted{});
  weir.add_file(
      "verifiers",
      Connection(cluster.conninfo(0, "postgres"))
          .value(
              "SELECT 'weir_scram:' || rolpassword FROM pg_authid WHERE rolname = 'weir_scram'"));
  weir.launch();
  ASSERT_TRUE(weir.wait_ready());
  Connection client(weir.conninfo("weir_scram") + " password='scram secret'");
  const char* sql = "/*pgweir: primary*/ SELECT pg_backend_pid()";
  const std::string before = client.value(sql);
  expect_upgrade(weir);
  EXPECT_NE(client.value(sql), before);
}

TEST(OnlineUpgradeTest, it_waits_for_a_transaction_and_names_a_long_one) {
  Pgweir weir(Cluster::shared());
  Connection open(weir.conninfo());
  Connection other(weir.conninfo());
  const std::string backend = open.value("BEGIN; SELECT pg_backend_pid() FROM plain FOR UPDATE");
  const Output postponed = upgrade(weir);
  EXPECT_EQ(postponed.code, 1);
  for (const std::string& part : {std::string("postponed"), "server process " + backend})
    EXPECT_TRUE(contains(postponed.out, part)) << postponed.out;
  other.must("SELECT 1");

  const std::size_t seen = weir.log_size();
  auto done = std::async(std::launch::async, [&] { expect_upgrade(weir); });
  expect_soon("the hold",
              [&] { return weir.log().find("holding new", seen) != std::string::npos; });
  const Pending held(other, "SELECT 2");
  open.must("SELECT 1");
  EXPECT_EQ(open.exec("COMMIT").tag, "COMMIT");
  done.get();
  EXPECT_EQ(held.answer().value(), "2");
}

TEST(OnlineUpgradeTest, a_replication_stream_goes_on) {
  Pgweir weir(Cluster::shared());
  Connection stream(weir.conninfo("postgres") + " replication=true");
  const std::string start = stream.exec("IDENTIFY_SYSTEM").rows.at(0).at(2).value_or("");
  ASSERT_EQ(ResultPtr(PQexec(stream.raw(), ("START_REPLICATION " + start).c_str())) == nullptr,
            false);
  expect_upgrade(weir);
  Connection(Cluster::shared().conninfo(0, "postgres"))
      .must("SELECT pg_logical_emit_message(true, 'test', 'after the upgrade')");
  std::string wal;
  expect_soon("the record", [&] {
    PQconsumeInput(stream.raw());
    char* data = nullptr;
    for (int size = 0; (size = PQgetCopyData(stream.raw(), &data, 1)) > 0; PQfreemem(data))
      wal.append(data, static_cast<std::size_t>(size));
    return contains(wal, "after the upgrade");
  });
}

TEST(OnlineUpgradeTest, it_works_with_a_pgbouncer_ini_and_keeps_the_consoles_changes) {
  const IniPgweir weir(Cluster::shared(), "app = @0\nclosed = @0 dbname=app");
  Connection client(weir.conninfo());
  client.must("SET work_mem = '7MB'");
  for (const char* command : {"SET default_pool_size = 7", "DISABLE closed", "PAUSE app"})
    weir.must(command);
  const Pending waiting(client, "SELECT current_setting('work_mem')");
  ASSERT_TRUE(weir.has_waiter("app"));

  const Output done =
      run({.argv = {weir.binary(), "-f", "pgbouncer.ini", "upgrade"}, .folder = weir.folder()});
  ASSERT_EQ(done.code, 0) << done.out;
  EXPECT_EQ(weir.cell("CONFIG", "key", "default_pool_size", "value"), "7");
  EXPECT_FALSE(Connection(weir.conninfo("app", "closed")).ok());
  EXPECT_TRUE(weir.has_waiter("app"));
  EXPECT_TRUE(waiting.running());
  weir.must("RESUME app");
  EXPECT_EQ(waiting.answer().value(), "7MB");
}

TEST(OnlineUpgradeTest, a_suspend_still_ends_when_its_client_leaves) {
  const IniPgweir weir(Cluster::shared(), "app = @0");
  Connection client(weir.conninfo());
  auto console = std::make_unique<Connection>(weir.conninfo("postgres", "pgbouncer"));
  console->must("SUSPEND");
  EXPECT_EQ(
      run({.argv = {weir.binary(), "-f", "pgbouncer.ini", "upgrade"}, .folder = weir.folder()})
          .code,
      0);
  EXPECT_EQ(weir.cell("STATE", "key", "suspended", "value"), "yes");
  console.reset();
  EXPECT_EQ(Pending(client, "SELECT 1").answer().value(), "1");
}

TEST(OnlineUpgradeTest, a_login_needs_no_connection_of_a_full_pool) {
  Pgweir weir(Cluster::shared(),
              {{"pool_mode", "session"}, {"default_pool_size", "1"}, {"load_balance_mode", "off"}});
  Connection holder(weir.conninfo());
  holder.must("SELECT 1");
  expect_upgrade(weir);
  std::vector<Connection> others; // of both children
  for (int i = 0; i < 6; ++i)
    ASSERT_TRUE(others.emplace_back(weir.conninfo() + " connect_timeout=20").ok());
  expect_upgrade(weir);
}

TEST(OnlineUpgradeTest, the_roles_that_clients_have_reported_are_kept) {
  const Cluster& cluster = Cluster::shared();
  Pgweir weir(cluster,
              {{"sr_check_user", "''"},
               {"health_check_user", "''"},
               {"backend_port0", std::to_string(cluster.port(1))},
               {"backend_port1", std::to_string(cluster.port(0))}},
              Pgweir::Unstarted{});
  weir.launch();
  ASSERT_TRUE(weir.wait_ready());
  Connection client(weir.conninfo());
  client.must("CREATE TEMP TABLE mine AS SELECT 42 AS v");
  const std::size_t seen = weir.log_size();
  expect_upgrade(weir);
  EXPECT_EQ(client.value("UPDATE mine SET v = v RETURNING v"), "42");
  EXPECT_EQ(weir.log().find("node 0 is the primary", seen), std::string::npos);
}

using UpgradeNodesTest = NodeFixture;

TEST_F(UpgradeNodesTest, nodes_keep_their_state_and_no_read_is_stale) {
  start({{"auto_promote", "on"}, {"synchronous_mode", "on"}, {"causal_reads_timeout", "100ms"}});
  expect_logged("changed synchronous_standby_names");
  ASSERT_TRUE(console("DRAIN NODE 2").ok());
  const std::string drained = shown(*weir_, 2, "status");
  const auto synchronous = [&] { return sql(0, "SHOW synchronous_standby_names"); };
  expect_soon("one synchronous standby", [&] { return synchronous() == "ANY 1 ( \"n1\" )"; });
  Connection client(weir_->conninfo());
  expect_upgrade(*weir_);
  expect_reads_on(1);
  EXPECT_EQ(shown(*weir_, 2, "status"), drained);
  EXPECT_EQ(synchronous(), "ANY 1 ( \"n1\" )");
  EXPECT_FALSE(weir_->logged("\" )' to ''"));

  sql(1, "SELECT pg_wal_replay_pause()");
  Connection(weir_->conninfo())
      .must("SET synchronous_commit = local; INSERT INTO written(v) VALUES ('counted')");
  expect_upgrade(*weir_);
  for (int read = 0; read < 3; ++read) EXPECT_EQ(client.value(kCount), "1");
  sql(1, "SELECT pg_wal_replay_resume()");
  expect_reads_on(1);
  expect_metric("failover_blocked 0");

  cluster_.kill_hard(2);
  expect_upgrade(*weir_);
  EXPECT_EQ(client.value(kCount), "1");
}

TEST(UpgradeRelayTest, a_relay_ends_with_its_clients_or_at_its_deadline) {
  const TlsFiles tls;
  Pgweir weir(Cluster::shared(),
              tls.for_clients({{"admin_users", "'app'"}, {"num_init_children", "1"}}));
  const auto connect = [&](const std::string& database = "app") {
    return std::make_unique<Connection>(weir.conninfo("app", database) + tls.verifying());
  };
  const auto expect_relays = [&](const std::string& connections) {
    expect_soon("relays with connections: " + connections, [&] {
      std::string found;
      for (const Row& row : connect("pgweir")->exec("SHOW RELAYS").rows) found += *row.at(3);
      return found == connections && weir.processes_named("relay").size() == found.size();
    });
  };
  auto leaving = connect();
  expect_upgrade(weir);
  const auto idle = connect();
  const auto working = connect();
  expect_upgrade(weir);
  expect_relays("12");
  constexpr std::size_t kLarge = 3'000'000;
  EXPECT_EQ(leaving->exec_params("SELECT $1::text", {std::string(kLarge, 'x')}).value().size(),
            kLarge);
  leaving.reset();
  expect_relays("2");

  working->must("BEGIN; SELECT 1 FROM plain FOR UPDATE");
  connect("pgweir")->must("SET upgrade_relay_timeout = 1");
  expect_relays("1");
  EXPECT_FALSE(idle->exec("SELECT 1").ok());
  EXPECT_EQ(working->exec("COMMIT").tag, "COMMIT");
  expect_relays("");
}

TEST(OnlineUpgradeTest, twenty_in_a_row_leak_nothing) {
  const Cluster& cluster = Cluster::shared();
  const TlsFiles tls;
  Pgweir weir(cluster, tls.for_clients({{"client_tls_sslmode", "allow"}}));
  Connection encrypted(weir.conninfo() + tls.verifying());
  Connection pinned(weir.conninfo());
  Connection listener(weir.conninfo());
  pinned.must("CREATE TEMP TABLE mine (v int)");
  listener.must("LISTEN kept");
  Connection direct(cluster.conninfo(0, "postgres"));
  struct Usage {
    std::size_t processes = 0;
    long descriptors = 0;
    long memory_kib = 0;
    long server_connections = 0;
  };
  const auto measure = [&] {
    Usage usage;
    for (const pid_t pid : weir.processes()) {
      std::error_code gone;
      ++usage.processes;
      usage.descriptors += std::distance(
          std::filesystem::directory_iterator(fmt::format("/proc/{}/fd", pid), gone), {});
      usage.memory_kib += anonymous_memory_kib(pid);
    }
    usage.server_connections = std::stol(direct.value(
        "SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend'"));
    return usage;
  };
  Usage most; // of the first upgrades, whose checks and lookups come and go
  for (int round = 0; round < 20; ++round) {
    expect_upgrade(weir);
    for (Connection* client : {&encrypted, &pinned, &listener}) client->must("SELECT 1");
    if (round >= 5) continue;
    const Usage now = measure();
    most = {std::max(most.processes, now.processes), std::max(most.descriptors, now.descriptors),
            std::max(most.memory_kib, now.memory_kib),
            std::max(most.server_connections, now.server_connections)};
  }
  const Usage last = measure();
  EXPECT_LE(last.processes, most.processes);
  EXPECT_LT(last.descriptors, most.descriptors + 15) << "one for each further upgrade";
  EXPECT_LT(last.server_connections, most.server_connections + 5);
  if (!program_is_sanitized()) {
    EXPECT_LE(last.memory_kib, most.memory_kib * 11 / 10);
  }
}

} // namespace
} // namespace weir::test
