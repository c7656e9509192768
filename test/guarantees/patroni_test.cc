// pgweir in front of two servers that Debian's Patroni manages.
#include <fmt/format.h>

#include <filesystem>
#include <future>

#include "test/support/etcd_server.h"
#include "test/support/lost_work.h"
#include "test/support/replication_fixture.h"
#include "test/support/scoped_folder.h"

namespace weir::test {
namespace {

class Patroni {
public:
  Patroni() = default;
  Patroni(const Patroni&) = delete;
  Patroni& operator=(const Patroni&) = delete;
  ~Patroni() {
    process_.kill_and_reap();
    stop_server();
  }
  void start(const std::string& name, const EtcdServer& etcd) {
    const std::string server = "127.0.0.1:" + port;
    folder_.write(
        "patroni.yml",
        "scope: test\nname: " + name + "\nrestapi: {listen: '" + api + "', connect_address: '" +
            api +
            "'}\n"
            "etcd3: {url: '" +
            etcd.url() +
            "'}\nwatchdog: {mode: 'off'}\n"
            "bootstrap: {dcs: {ttl: 20, loop_wait: 2, retry_timeout: 5}, initdb: [no-sync]}\n"
            "postgresql:\n  listen: '" +
            server + "'\n  connect_address: '" + server +
            "'\n"
            "  data_dir: " +
            folder_.path("data") + "\n  bin_dir: " + postgres_bin() +
            "\n  pgpass: " + folder_.path("pgpass") +
            "\n  basebackup: [{checkpoint: fast}]\n  parameters: {unix_socket_directories: '', fsync: 'off'}\n"
            "  pg_hba: ['host all,replication all 127.0.0.1/32 trust']\n"
            "  authentication: {superuser: {username: postgres}, replication: {username: replicator}}\n");
    SpawnOptions how = folder_.command({"/usr/bin/patroni", folder_.path("patroni.yml")});
    how.output = folder_.path("log");
    how.environment = {{"LC_ALL", "C.UTF-8"}, {"HOME", folder_.path()}};
    process_ = ChildProcess(how);
    expect("SELECT count(*) > 0 FROM pg_stat_activity WHERE application_name LIKE 'Patroni%'", "t");
  }
  std::string conninfo() const { return "host=127.0.0.1 user=postgres port=" + port; }
  void expect(const std::string& query, const std::string& value) const {
    EXPECT_TRUE(wait_until([&] { return Connection(conninfo()).exec(query).value() == value; },
                           3 * kPatience))
        << query << '\n'
        << read_file(folder_.path("log"));
  }
  void control(std::vector<std::string> arguments) const {
    arguments.insert(arguments.begin(), {"/usr/bin/patronictl", "-c", folder_.path("patroni.yml")});
    SpawnOptions how = folder_.command(std::move(arguments));
    how.environment = {{"LC_ALL", "C.UTF-8"}, {"HOME", folder_.path()}};
    const Output output = run(how);
    EXPECT_EQ(output.code, 0) << output.out;
  }
  void set_tags(const std::string& tags) const {
    folder_.write("patroni.yml", read_file(folder_.path("patroni.yml")) + "tags: " + tags + "\n");
    process_.signal(SIGHUP);
  }
  void freeze() const { process_.signal(SIGSTOP); }
  void freeze_sender() const {
    ::kill(std::stoi(Connection(conninfo()).value("SELECT pid FROM pg_stat_replication")), SIGSTOP);
  }
  // An immediate shutdown kills a frozen process after five seconds.
  void stop_server() const {
    run(folder_.command(
        {postgres_bin() + "/pg_ctl", "stop", "-m", "immediate", "-D", folder_.path("data")}));
  }

  const std::string port = std::to_string(reserve_port());
  const std::string api = "127.0.0.1:" + std::to_string(reserve_port());

private:
  ScopedFolder folder_{"patroni"};
  ChildProcess process_;
};

Settings in_front_of(const Patroni& first, const Patroni& second, Settings settings) {
  settings.insert({{"backend_port0", first.port},
                   {"backend_port1", second.port},
                   {"backend_hostname2", ""},
                   {"backend_port2", ""},
                   {"backend_weight2", ""},
                   {"sr_check_user", "'postgres'"},
                   {"sr_check_database", "'postgres'"},
                   {"health_check_user", ""}});
  return settings;
}

TEST(PatroniTest, its_leader_is_the_primary_although_the_deposed_one_is_writable) {
  EtcdServer etcd;
  etcd.start();
  Patroni first;
  Patroni second;
  first.start("first", etcd);
  second.start("second", etcd);
  first.expect("SELECT state FROM pg_stat_replication", "streaming");
  Pgweir weir(Cluster::shared(),
              in_front_of(first, second,
                          {{"synchronous_mode", "on"}, {"patroni_urls", "'" + second.api + "'"}}),
              Pgweir::Unstarted{});
  weir.launch();
  ASSERT_TRUE(weir.wait_ready());
  expect_soon("the mode is refused", [&] { return weir.logged("it is refused, because Patroni"); });

  const ScopedFolder setup("init");
  const Output init = run(setup.command(
      {weir.binary(), "-f", "pgweir.conf", "init", "--auto-promote", first.conninfo()}));
  EXPECT_TRUE(has_text(init.out, "Patroni manages the servers, so auto_promote is off"));
  EXPECT_TRUE(has_text(read_file(setup.path("pgweir.conf")), "auto_promote = off"));

  Connection client(weir.conninfo("postgres", "postgres"));
  client.must("CREATE TABLE rows (n int)");
  first.freeze();
  second.expect("SELECT pg_is_in_recovery()", "f");
  expect_soon("pgweir follows", [&] { return weir.logged("node 1 is the primary"); });
  EXPECT_EQ(client.value("INSERT INTO rows VALUES (1) RETURNING inet_server_port()"), second.port);
  EXPECT_EQ(Connection(first.conninfo()).value("SHOW synchronous_standby_names"), "");
  first.stop_server();
  EXPECT_EQ(client.value("SELECT count(*) FROM rows"), "1");
}

TEST(PatroniTest, after_init_the_members_are_managed_with_patronictl_alone) {
  EtcdServer etcd;
  etcd.start();
  Patroni first;
  Patroni second;
  first.start("first", etcd);
  Pgweir weir(Cluster::shared(), {}, Pgweir::Unstarted{});
  std::filesystem::remove(weir.config_file());
  SpawnOptions init{.argv = {weir.binary(), "-f", weir.config_file(), "init", "--apply",
                             "--haproxy-ports", "--patroni-urls", first.api, first.conninfo()},
                    .environment = {},
                    .folder = weir.folder(),
                    .output = {}};
  const Output written = run(init);
  ASSERT_EQ(written.code, 0) << written.out;
  const std::string file = read_file(weir.config_file());
  EXPECT_TRUE(has_text(file, "standby_port = 5001"));
  EXPECT_FALSE(file.contains("backend_hostname"));
  write_file(
      weir.config_file(),
      fmt::format("{0}port = {1}\nstandby_port = 0\nhttp_port = 0\npcp_listen_addresses = ''\n"
                  "pcp_socket_dir = ''\nwork_dir = '{2}'\nunix_socket_directories = '{2}'\n"
                  "logfile = ''\n",
                  file, weir.port(), weir.folder()));
  Connection(first.conninfo())
      .must("CREATE ROLE shop LOGIN PASSWORD 'x'; CREATE TABLE rows (n int)");
  Connection(first.conninfo()).must("GRANT ALL ON rows TO shop");
  weir.launch();
  ASSERT_TRUE(weir.wait_ready());
  const auto show = [&](const std::string& what) {
    init.argv = {weir.binary(), "-f", weir.config_file(), "console", "SHOW", what};
    return run(init).out;
  };
  const auto expect_shown = [&](const std::string& what, const std::string& part) {
    EXPECT_TRUE(wait_until([&] { return show(what).contains(part); })) << part << show(what);
  };
  expect_shown("POOL_NODES", "primary");
  Connection client(weir.conninfo("shop", "postgres") + " password=x");
  const std::string insert = "INSERT INTO rows VALUES (1) RETURNING inet_server_port()";
  EXPECT_EQ(client.value(insert), first.port);

  second.start("second", etcd);
  expect_shown("POOL_NODES", "standby");
  second.set_tags("{noloadbalance: true}");
  expect_shown("POOL_NODES", "noloadbalance");
  first.control({"switchover", "test", "--candidate", "second", "--force"});
  EXPECT_EQ(client.value(insert), second.port);
  first.control({"pause", "test"});
  expect_shown("WARNINGS", "patronictl resume");
  EXPECT_EQ(client.value("SELECT count(*) FROM rows"), "2");
}

TEST(PatroniTest, resolve_commit_is_right_when_another_proxy_writes_first) {
  EtcdServer etcd;
  etcd.start();
  Patroni first;
  Patroni second;
  first.start("first", etcd);
  second.start("second", etcd);
  first.expect("SELECT state FROM pg_stat_replication", "streaming");
  const Settings settings = in_front_of(first, second, {{"resolve_commit", "on"}});
  Pgweir slow(Cluster::shared(), settings, Pgweir::Unstarted{});
  Pgweir fast(Cluster::shared(), settings, Pgweir::Unstarted{});
  for (Pgweir* weir : {&slow, &fast}) {
    weir->launch();
    ASSERT_TRUE(weir->wait_ready());
  }
  Connection server(first.conninfo());
  server.must("CREATE TABLE rows (name text)");
  server.must("ALTER SYSTEM SET synchronous_standby_names = 'absent'");
  first.freeze();
  server.must("SELECT pg_reload_conf()");
  first.expect("SHOW synchronous_standby_names", "absent");

  const auto begin_commit = [&](Connection& client, const std::string& name) {
    client.must("BEGIN");
    client.must("INSERT INTO rows VALUES ('" + name + "')");
    return std::async(std::launch::async, [&client] { return client.exec("COMMIT"); });
  };
  Connection replicated(slow.conninfo("postgres", "postgres"));
  Connection lost(slow.conninfo("postgres", "postgres"));
  auto replicated_commit = begin_commit(replicated, "replicated");
  second.expect("SELECT count(*) FROM rows", "1");
  first.freeze_sender();
  auto lost_commit = begin_commit(lost, "lost");
  first.expect("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'", "2");
  first.stop_server();

  // One proxy's clients write on the new leader before the other proxy has checked it.
  const auto signal_slow = [&, processes = slow.processes()](int signal) {
    for (const pid_t pid : processes) ::kill(pid, signal);
  };
  signal_slow(SIGSTOP);
  second.expect("SELECT pg_is_in_recovery()", "f");
  Connection other(fast.conninfo("postgres", "postgres"));
  for (int i = 0; i < 3; ++i) other.must("INSERT INTO rows VALUES ('other')");
  signal_slow(SIGCONT);

  EXPECT_EQ(replicated_commit.get().tag, "COMMIT");
  EXPECT_FALSE(lost_commit.get().ok());
  EXPECT_EQ(loss_of(lost), kInDoubt);
  EXPECT_EQ(other.value("SELECT string_agg(name, ' ') FROM rows WHERE name <> 'other'"),
            "replicated");
}

class PatroniSessionTest : public ReplicationFixture {};

TEST_F(PatroniSessionTest, a_replica_promoted_by_mistake_does_not_replace_a_live_leader) {
  const Connection leader(cluster_.conninfo(0, "postgres") + " application_name=Patroni");
  const Connection replica(cluster_.conninfo(1, "postgres") + " application_name=Patroni");
  start();
  cluster_.promote(1);
  expect_logged("writes wait until Patroni's leader is known");
  auto waiting = std::async(std::launch::async, [&] { return insert(); });
  cluster_.stop(1);
  ASSERT_TRUE(waiting.get());
  EXPECT_EQ(sql(0, kCount), "1");
}

} // namespace
} // namespace weir::test
