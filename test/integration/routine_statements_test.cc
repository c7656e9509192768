// Transactions that pass between the short path and the general one, beside a direct connection.
#include <gtest/gtest.h>

#include <csignal>
#include <functional>
#include <map>
#include <thread>

#include "test/support/ini_fixture.h"

namespace weir::test {
namespace {

enum class Protocol { Simple, Unnamed, Prepared };

constexpr const char* kRoutineRead =
    "SELECT count(*), current_setting('work_mem'), current_user FROM written WHERE v = 'routine'";
constexpr const char* kRoutineWrite = "INSERT INTO written(v) VALUES ('routine')";

// Each runs in a transaction of its own, between routine statements.
const std::vector<std::vector<std::string>> kInterludes = {
    {},
    {"SET LOCAL work_mem = '3MB'", "SET LOCAL work_mem TO DEFAULT"},
    {"SELECT set_config('work_mem', '5MB', true)"},
    {"SET work_mem = '6MB'"},
    {"SET LOCAL work_mem = 'much'"},
    {"SET LOCAL search_path = other, public", "SELECT v FROM plain WHERE id = 1"},
    {"SET LOCAL TimeZone = 'Asia/Tokyo'"},
    {"SAVEPOINT s1", "SET LOCAL work_mem = '7MB'", "SAVEPOINT S2", "RELEASE s2", "ROLLBACK TO s1"},
    {"SAVEPOINT s3", "SET work_mem = '8MB'", "SAVEPOINT s4", "ROLLBACK TO s3", "RELEASE s4"},
    {"SAVEPOINT s5", "SELECT 1 / 0", kRoutineWrite, "ROLLBACK TO SAVEPOINT s5"},
    {"CREATE TEMP TABLE written (v text) ON COMMIT DROP"},
    {"DECLARE c CURSOR FOR SELECT id FROM plain ORDER BY id", "FETCH c", kRoutineRead, "FETCH c"},
    {"SET TRANSACTION READ ONLY"},
    {"SELECT pg_advisory_xact_lock(99)"},
    {"ROLLBACK AND CHAIN"},
};

std::string transcript(const std::string& conninfo, Protocol protocol) {
  Connection client(conninfo);
  std::map<std::string, std::string> names;
  std::string text;
  const auto answer_to = [&](const std::string& sql) {
    if (protocol == Protocol::Simple) return client.exec(sql);
    if (protocol == Protocol::Unnamed) return client.exec_params(sql, {});
    const auto [name, is_new] = names.try_emplace(sql, "p" + std::to_string(names.size()));
    if (is_new) client.prepare(name->second, sql);
    return client.exec_prepared(name->second, {});
  };
  const auto run = [&](const std::vector<std::string>& statements) {
    for (const std::string& sql : statements) {
      text += sql + ": " + answer_to(sql).text() + " ";
      text += client.parameter("TimeZone") + " " + client.transaction() + "\n";
    }
  };
  for (const auto& interlude : kInterludes) {
    run({"BEGIN", kRoutineWrite, kRoutineRead});
    run(interlude);
    run({kRoutineWrite, kRoutineRead, "DELETE FROM public.written WHERE v = 'routine'", "COMMIT",
         kRoutineRead});
  }
  return text;
}

TEST(RoutineStatements, give_the_answers_of_a_direct_connection) {
  const Cluster& cluster = Cluster::shared();
  for (const Settings& settings : {Settings(), with_host_entry(cluster)}) {
    Pgweir weir(cluster, settings);
    for (const Protocol protocol : {Protocol::Simple, Protocol::Unnamed, Protocol::Prepared})
      EXPECT_EQ(transcript(weir.conninfo(), protocol), transcript(cluster.conninfo(0), protocol));
  }
}

TEST(BeginWithOneServer, takes_no_connection) {
  const Cluster& cluster = Cluster::shared();
  Pgweir weir(cluster, with_host_entry(cluster, {{"default_pool_size", "1"}}));
  Connection first(weir.conninfo());
  Connection second(weir.conninfo());
  first.must("BEGIN ISOLATION LEVEL REPEATABLE READ");
  EXPECT_EQ(first.transaction(), 'T');
  EXPECT_EQ(second.value("SHOW transaction_isolation"), "read committed");
  EXPECT_EQ(first.value("SHOW transaction_isolation"), "repeatable read");
  EXPECT_EQ(first.exec("COMMIT").tag, "COMMIT");
}

TEST(BeginWithOneServer, fails_at_once_if_a_standby_refuses_its_modes) {
  const Cluster& cluster = Cluster::shared();
  Settings settings = with_host_entry(cluster);
  settings[kAnyDatabase] = "host=127.0.0.1 port=" + std::to_string(cluster.port(1));
  Pgweir weir(cluster, settings);
  Connection client(weir.conninfo());
  Connection direct(cluster.conninfo(1));
  for (const char* sql :
       {"BEGIN READ WRITE", "ROLLBACK", "BEGIN ISOLATION LEVEL SERIALIZABLE", "ROLLBACK", "BEGIN",
        "SET TRANSACTION READ WRITE", "COMMIT", "BEGIN", "SELECT 1", "COMMIT"}) {
    EXPECT_EQ(client.exec(sql).text(), direct.exec(sql).text()) << sql;
    EXPECT_EQ(client.transaction(), direct.transaction()) << sql;
  }
}

TEST(BeginWithOneServer, leaves_odd_texts_to_the_server) {
  const Cluster& cluster = Cluster::shared();
  Pgweir weir(cluster, with_host_entry(cluster));
  Connection client(weir.conninfo());
  Connection direct(cluster.conninfo(0));
  const std::string long_name = "SAVEPOINT " + std::string(64, 'x');
  for (const char* sql : {"BEGIN /* \xff */", "ROLLBACK", "BEGIN", "SAVEPOINT \"\xff\"", "ROLLBACK",
                          "BEGIN", long_name.c_str(), "ROLLBACK"}) {
    EXPECT_EQ(client.exec(sql).text(), direct.exec(sql).text()) << sql;
    EXPECT_EQ(client.notices(), direct.notices()) << sql;
  }
}

// So pgbench -M prepared waits for the pool there, where it does not block its other clients.
TEST(BeginWithOneServer, takes_a_connection_if_it_is_prepared) {
  const Cluster& cluster = Cluster::shared();
  Pgweir weir(cluster, with_host_entry(cluster));
  Connection client(weir.conninfo());
  Connection direct(cluster.conninfo(0, "postgres"));
  client.must("SET application_name = 'prepared begin'");
  ASSERT_TRUE(client.prepare("begin", "BEGIN").ok());
  ASSERT_TRUE(client.exec_prepared("begin", {}).ok());
  EXPECT_EQ(direct.value("SELECT state FROM pg_stat_activity "
                         "WHERE application_name = 'prepared begin'"),
            "idle in transaction");
}

TEST(BeginWithOneServer, keeps_the_sqlstate_of_the_servers_idle_timeout) {
  IniPgweir weir(Cluster::shared(), "app = @0");
  Connection client(weir.conninfo());
  client.must("SET idle_in_transaction_session_timeout = 100");
  client.must("BEGIN");
  expect_soon("the timeout", [&] { return weir.logged("idle-in-transaction timeout"); });
  EXPECT_EQ(client.exec_all("SELECT 1").at(0).sqlstate, "25P03");
}

void expect_shutdown_to_wait(Pgweir& weir, const std::function<void()>& shut_down) {
  Connection client(weir.conninfo());
  Connection late(weir.conninfo());
  client.must("BEGIN");
  shut_down();
  expect_soon("the shutdown", [&] { return weir.logged("WAIT_FOR_SERVERS"); });
  std::this_thread::sleep_for(std::chrono::milliseconds(400)); // in which it must not exit
  EXPECT_FALSE(late.exec("BEGIN").ok());
  client.must(kRoutineRead);
  client.must("DELETE FROM written WHERE v = 'routine'");
  EXPECT_EQ(client.exec("COMMIT").tag, "COMMIT");
  EXPECT_EQ(weir.wait_end(), 0);
}

TEST(DeferredBegin, is_a_transaction_for_which_a_shutdown_waits) {
  Pgweir split(Cluster::shared(), {{"admin_users", "'postgres'"}});
  Connection console(split.conninfo("postgres", "pgweir"));
  expect_shutdown_to_wait(split, [&] { console.must("SHUTDOWN WAIT_FOR_SERVERS"); });
  IniPgweir single(Cluster::shared(), "app = @0");
  expect_shutdown_to_wait(single, [&] { single.signal(SIGINT); });
}

} // namespace
} // namespace weir::test
