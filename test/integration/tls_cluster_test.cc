// TLS on both sides, with servers whose pg_hba.conf has only hostssl lines for TCP.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <array>
#include <atomic>
#include <deque>
#include <thread>

#include "test/support/http_port.h"
#include "test/support/ini_fixture.h"
#include "test/support/paths.h"
#include "test/support/pending.h"
#include "test/support/shown.h"
#include "test/support/tls_files.h"
#include "test/support/upgrade_command.h"
#include "test/support/writers.h"

namespace weir::test {
namespace {

constexpr const char* kHostsslRules = R"(
local   all         all                     trust
hostssl all         weir_scram 127.0.0.1/32 scram-sha-256
hostssl all         weir_md5   127.0.0.1/32 md5
hostssl all         postgres   127.0.0.1/32 trust
hostssl all         all        127.0.0.1/32 trust clientcert=verify-ca
hostssl replication all        127.0.0.1/32 trust
)";

constexpr const char* kAsyncpgScript = R"(
import asyncio, asyncpg
async def main():
    connection = await asyncpg.connect()
    assert len(await connection.fetch('SELECT generate_series(1, $1)', 50000)) == 50000
    await connection.close()
asyncio.run(main())
)";

struct ServerTlsTest : testing::Test {
  ServerTlsTest() {
    files.install("pgweir", files.ca.issue("pgweir"));
    for (int node = 0; node < kNodes; ++node) {
      const std::string name = fmt::format("node{}", node);
      write_file(data(node) + "/pg_hba.conf", kHostsslRules);
      sql(node, "ALTER SYSTEM SET ssl_cert_file = " + files.quoted(name + ".crt"));
      sql(node, "ALTER SYSTEM SET ssl_key_file = " + files.quoted(name + ".key"));
      sql(node, "ALTER SYSTEM SET ssl_ca_file = " + files.quoted("ca.crt"));
      sql(node, "ALTER SYSTEM SET ssl = on");
      sql(node, "ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (n0, n1, n2)'");
      // Without sslcert a standby looks in the home directory of the user who runs the tests.
      if (node > 0)
        sql(node, fmt::format("ALTER SYSTEM SET primary_conninfo = '{} sslcert=none'",
                              sql(node, "SHOW primary_conninfo")));
      serve(node, files.ca.issue_for_loopback());
    }
    expect_soon("replication over TLS", [&] {
      return sql(0, "SELECT count(*) FROM pg_stat_replication JOIN pg_stat_ssl USING (pid) "
                    "WHERE ssl AND state = 'streaming'") == "2";
    });
  }

  std::string data(int node) const { return fmt::format("{}/n{}", cluster.socket_folder(), node); }
  std::string local(int node) const {
    return cluster.conninfo(node, "postgres") + " host=" + cluster.socket_folder();
  }
  std::string sql(int node, const std::string& text) const {
    const Answer answer = Connection(local(node)).exec(text);
    EXPECT_TRUE(answer.ok()) << text << ": " << answer.text();
    return answer.value();
  }
  void reload_server(int node) const {
    const std::string before = sql(node, "SELECT pg_conf_load_time(), pg_reload_conf()");
    expect_soon("the server's reload",
                [&] { return sql(node, "SELECT pg_conf_load_time()") != before; });
  }
  void serve(int node, const Identity& identity) const {
    files.install(fmt::format("node{}", node), identity);
    reload_server(node);
  }
  void end_connections(int node) const {
    sql(node, "SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity "
              "WHERE backend_type = 'client backend' AND client_addr IS NOT NULL");
  }

  Settings settings(Settings changes) const {
    changes.insert({{"server_tls_sslmode", "verify-full"},
                    {"server_tls_ca_file", files.quoted("ca.crt")},
                    {"server_tls_cert_file", files.quoted("pgweir.crt")},
                    {"server_tls_key_file", files.quoted("pgweir.key")},
                    {"auth_type", "trust"}, // the servers' trust in a certificate admits no client
                    {"pool_mode", "transaction"},
                    {"auto_promote", "on"},
                    {"synchronous_mode", "off"},
                    {"recovery_user", "postgres"},
                    {"admin_users", "postgres"}});
    return files.for_clients(changes);
  }
  void start(const Settings& changes = {}) {
    weir = std::make_unique<Pgweir>(cluster, settings(changes));
  }
  std::string conninfo() const { return weir->conninfo() + files.verifying(); }
  bool writes() const { return Connection(conninfo()).exec("SELECT txid_current()").ok(); }
  void expect_logged(const std::string& text) const {
    expect_soon(text, [&] { return weir->logged(text); });
  }

  // After the primary's TLS has been broken: clients are refused, and the primary keeps its role.
  void expect_refusal_without_failover(const std::string& cause) const {
    sql(0, "ALTER SYSTEM SET log_connections = on");
    reload_server(0);
    end_connections(0);
    expect_logged("node 0: health check: TLS failed: " + cause);
    for (int check = 0; check < 3; ++check) {
      const std::size_t seen = cluster.log(0).size();
      expect_soon("another check", [&] {
        return cluster.log(0).find("connection received: host=127", seen) != std::string::npos;
      });
    }
    EXPECT_FALSE(writes());
    EXPECT_FALSE(weir->logged(") is down"));
    for (const int standby : {1, 2}) EXPECT_EQ(sql(standby, "SELECT pg_is_in_recovery()"), "t");
  }

  TlsFiles files;
  Cluster cluster;
  std::unique_ptr<Pgweir> weir;
};

TEST_F(ServerTlsTest, a_daemon_keeps_its_certificates_and_closes_what_it_inherits) {
  weir = std::make_unique<Pgweir>(cluster, settings({}), Pgweir::Unstarted{});
  const auto shell = [&](const std::string& script) {
    SpawnOptions how;
    how.argv = {"/bin/sh", "-c", script, weir->binary()};
    how.folder = weir->folder();
    how.death_signal = 0;
    return run(how);
  };
  const Output started = shell(R"("$0" -f pgweir.conf 9> inherited)");
  ASSERT_EQ(started.code, 0) << started.out;
  expect_soon("both standbys stream", [&] {
    return shell(R"("$0" -f pgweir.conf console --csv SHOW POOL_NODES | grep -c ,up,.*,streaming)")
               .out == "2\n";
  });
  const Output switched = shell(R"("$0" -f pgweir.conf console SWITCHOVER TO 1)");
  EXPECT_EQ(switched.code, 0) << switched.out;
  EXPECT_FALSE(contains(shell("ls -l /proc/$(head -1 pgweir.pid)/fd").out, "inherited"));
  EXPECT_EQ(shell(R"("$0" -f pgweir.conf -m fast stop)").code, 0);
}

TEST_F(ServerTlsTest, the_health_checks_log_in_with_an_md5_hash) {
  start({{"sr_check_user", "weir_md5"}, {"sr_check_password", kMd5RoleHash}});
  expect_soon("the check's session", [&] {
    return sql(1, "SELECT bool_or(ssl) FROM pg_stat_activity JOIN pg_stat_ssl USING (pid) "
                  "WHERE usename = 'weir_md5' AND state = 'idle'") == "t";
  });
}

TEST_F(ServerTlsTest, pipelines_reads) {
  start({{"pool_mode", "transaction"},
         {"read_pipelining", "on"},
         {"default_pool_size", "1"},
         {"num_init_children", "1"}});
  std::deque<Connection> clients;
  for (int i = 0; i < 8; ++i) clients.emplace_back(conninfo());
  Connection console(weir->socket_conninfo("postgres", "pgweir"));
  expect_soon("a pipelined read", [&] {
    for (int round = 0; round < 20; ++round) {
      std::vector<Pending> reads;
      reads.reserve(clients.size());
      for (Connection& client : clients)
        reads.emplace_back(client, fmt::format("SELECT {}", reads.size()));
      for (std::size_t i = 0; i < reads.size(); ++i)
        EXPECT_EQ(reads[i].answer().value(), std::to_string(i));
    }
    const Answer top = console.exec("SHOW STATEMENTS");
    const auto column = std::ranges::find(top.columns, "pipelined") - top.columns.begin();
    return top.rows.at(0).at(static_cast<std::size_t>(column)) != "0";
  });
}

TEST_F(ServerTlsTest, every_mode_reaches_hostssl_servers) {
  for (const char* mode : {"", "allow", "require", "verify-ca", "verify-full"}) {
    SCOPED_TRACE(mode);
    start({{"server_tls_sslmode", mode}});
    Connection client(conninfo());
    EXPECT_TRUE(weir->reaches_standby(client, "SELECT v FROM plain WHERE id = 1"));
    EXPECT_TRUE(writes());
  }
}

TEST_F(ServerTlsTest, verifies_the_configured_host_name) {
  serve(0, files.ca.issue("x", "DNS:localhost"));
  weir = std::make_unique<Pgweir>(cluster, settings({{"backend_hostname0", "localhost"}}),
                                  Pgweir::Unstarted{});
  weir->launch();
  ASSERT_TRUE(weir->wait_ready());
  expect_logged("is the primary");
  EXPECT_TRUE(writes());
}

TEST_F(ServerTlsTest, a_wrong_host_name_causes_no_failover) {
  start({{"query_wait_timeout", "3"}});
  serve(0, files.ca.issue("elsewhere"));
  expect_refusal_without_failover("server certificate for \"elsewhere\" does not match");
  serve(0, files.ca.issue_for_loopback());
  expect_soon("writes resume", [&] { return writes(); });
}

TEST_F(ServerTlsTest, a_revoked_server_causes_no_failover) {
  const Identity revoked = files.ca.issue_for_loopback();
  files.write("ca.crl", files.ca.revocation_list({revoked}));
  start({{"query_wait_timeout", "3"}, {"server_tls_crl_file", files.quoted("ca.crl")}});
  serve(0, revoked);
  expect_refusal_without_failover("SSL error: certificate verify failed");
}

TEST_F(ServerTlsTest, a_rejected_client_certificate_causes_no_failover) {
  start({{"query_wait_timeout", "3"}});
  files.write("other.crt", CertificateAuthority("other").certificate());
  sql(0, "ALTER SYSTEM SET ssl_ca_file = " + files.quoted("other.crt"));
  expect_refusal_without_failover("");
}

TEST_F(ServerTlsTest, a_server_without_tls_causes_no_failover) {
  start({{"query_wait_timeout", "3"}});
  write_file(data(0) + "/pg_hba.conf", "local all all trust\nhost all all 127.0.0.1/32 trust\n");
  sql(0, "ALTER SYSTEM SET ssl = off");
  expect_refusal_without_failover("server does not support SSL");
}

TEST_F(ServerTlsTest, a_reload_replaces_connections_that_use_the_old_certificate) {
  start({{"synchronous_mode", "on"}});
  Connection client(conninfo());
  client.must("SELECT txid_current()");
  Identity renewed = files.ca.issue("renewed");
  renewed.key = CertificateAuthority::encrypted_key(renewed, "phrase");
  files.install("pgweir", renewed);
  weir->set("ssl_passphrase_command", "'echo phrase'");
  weir->reload();
  int names = 0;
  expect_soon("only the new certificate is in use", [&] {
    // A new name each time, because the catalog connection is replaced at its next use.
    client.exec(fmt::format("TABLE missing_{}", ++names));
    client.must("SELECT txid_current()");
    return sql(0, "SELECT bool_and(client_dn ~ 'renewed') FROM pg_stat_ssl") == "t";
  });
  EXPECT_FALSE(weir->logged("TLS failed"));
}

TEST_F(ServerTlsTest, a_server_s_certificate_near_its_expiry_is_reported_until_it_is_renewed) {
  const HttpPort http;
  start({{"http_port", http.number()}, {"health_check_period", "1"}});
  const std::string warning =
      fmt::format("certificate of the server 127.0.0.1:{} expires within 2 days", cluster.port(1));
  expect_soon("the status warns", [&] { return http.replies("/api/v1/status", warning); });
  EXPECT_TRUE(http.replies("/metrics", "certificate_expiry_timestamp_seconds{kind=\"node\""));
  SpawnOptions doctor;
  doctor.argv = {weir->binary(), "-f", weir->config_file(), "doctor"};
  EXPECT_NE(run(doctor).out.find(warning), std::string::npos);
  serve(1, files.ca.issue("localhost", "IP:127.0.0.1", 90));
  expect_soon("the warning ends", [&] { return !http.replies("/api/v1/status", warning); });
}

TEST_F(ServerTlsTest, relays_large_messages_and_copy) {
  start();
  Connection client(conninfo());
  std::string lines;
  for (int i = 0; i < 20000; ++i) lines += fmt::format("{:0400}\n", i);
  EXPECT_TRUE(client.exec_params("SELECT $1::text", {lines}).value() == lines);
  client.must("CREATE TEMP TABLE copied (line text)");
  const auto begin = [&](const char* copy) {
    return PQresultStatus(ResultPtr(PQexec(client.raw(), copy)).get());
  };
  ASSERT_EQ(begin("COPY copied FROM STDIN"), PGRES_COPY_IN);
  PQputCopyData(client.raw(), lines.data(), static_cast<int>(lines.size()));
  PQputCopyEnd(client.raw(), nullptr);
  ASSERT_EQ(begin("COPY (TABLE copied ORDER BY 1) TO STDOUT"), PGRES_COPY_OUT);
  std::string copied;
  for (char* line = nullptr; PQgetCopyData(client.raw(), &line, 0) > 0; PQfreemem(line))
    copied += line;
  EXPECT_TRUE(copied == lines);
}

TEST_F(ServerTlsTest, cancel_and_listen_work) {
  start({{"load_balance_mode", "off"}});
  Connection client(conninfo());
  client.must("LISTEN news");
  sql(0, "NOTIFY news");
  expect_soon("the notification", [&] {
    PQconsumeInput(client.raw());
    return std::shared_ptr<PGnotify>(PQnotifies(client.raw()), PQfreemem) != nullptr;
  });
  PQsendQuery(client.raw(), "SELECT pg_sleep(30)");
  expect_soon("the statement runs", [&] {
    return sql(0, "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'") == "1";
  });
  std::array<char, 256> error{};
  PQcancel(std::shared_ptr<PGcancel>(PQgetCancel(client.raw()), PQfreeCancel).get(), error.data(),
           error.size());
  EXPECT_EQ(to_answer(ResultPtr(PQgetResult(client.raw())).get()).sqlstate, "57014");
}

TEST_F(ServerTlsTest, a_pool_smaller_than_the_number_of_children_serves_everyone) {
  constexpr int kClients = 8;
  constexpr int kEach = 100;
  sql(0, "ALTER ROLE app SET synchronous_commit = local; "
         "CREATE TABLE turns (pid int, open int); GRANT ALL ON turns TO app");
  start({{"num_init_children", "4"},
         {"default_pool_size", "2"},
         {"max_pool", "2"}, // spreads the clients over all children
         {"query_wait_timeout", "20"},
         {"log_per_node_statement", "off"}});
  // Every client stays busy until the slowest has finished, so a starved one times out.
  std::atomic<int> unfinished = kClients;
  const auto work = [&] {
    Connection client(conninfo());
    for (int done = 1; unfinished > 0 && !HasFailure(); ++done) {
      client.must(
          "INSERT INTO turns SELECT pg_backend_pid(), count(*) FROM pg_stat_activity WHERE usename = 'app'");
      if (done == kEach) --unfinished;
    }
  };
  const auto begun = std::chrono::steady_clock::now();
  std::array<std::thread, kClients> threads;
  for (std::thread& thread : threads) thread = std::thread(work);
  for (std::thread& thread : threads) thread.join();
  const std::chrono::duration<double> took = std::chrono::steady_clock::now() - begun;
  const int connections = std::stoi(sql(0, "SELECT count(DISTINCT pid) FROM turns"));
  fmt::print("{} transactions on {} connections in {:.1f} s\n",
             sql(0, "SELECT count(*) FROM turns"), connections, took.count());
  EXPECT_LE(std::stoi(sql(0, "SELECT max(open) FROM turns")), 2);
  EXPECT_LE(connections, kClients + 20 * took.count());
}

// The files are damaged first: health checks and promotion must use what was loaded.
TEST_F(ServerTlsTest, fails_over_after_a_failed_reload) {
  sql(0,
      "CREATE TABLE tls_rows (id text); GRANT ALL ON tls_rows TO app; ALTER ROLE weir_scram SUPERUSER");
  cluster.wait_replayed();
  files.write("passwords", "weir_scram:scram secret\napp:unused\n");
  start({{"pool_passwd", files.quoted("passwords")},
         {"recovery_user", "weir_scram"},
         {"sr_check_user", "weir_scram"}});
  for (const char* name : {"passwords", "pgweir.key"}) files.write(name, "");
  weir->signal(SIGHUP);
  expect_logged("reload failed");
  for (const int standby : {1, 2}) end_connections(standby);
  Writers writers(conninfo(), "tls_rows", 4);
  writers.expect_progress("the start");
  cluster.kill_hard(0);
  int primary = 1;
  expect_soon("a new primary with a standby", [&] {
    primary = 3 - primary;
    return sql(primary, "SELECT count(*) FROM pg_stat_replication") == "1";
  });
  writers.expect_progress("the failover");
  writers.stop();
  EXPECT_LE(writers.lost_connections(), 4);
  EXPECT_EQ(writers.compare(local(primary)), "");
}

TEST_F(ServerTlsTest, an_upgrade_keeps_the_connections_of_both_sides) {
  start({{"shared_listen", "on"}});
  Connection pinned(conninfo());
  Connection listener(conninfo());
  pinned.must("CREATE TEMP TABLE mine AS SELECT pg_backend_pid() AS pid");
  listener.must("LISTEN kept");
  for (int round = 0; round < 2; ++round) {
    expect_upgrade(*weir);
    EXPECT_EQ(pinned.value("SELECT ssl FROM mine JOIN pg_stat_ssl USING (pid) "
                           "WHERE pid = pg_backend_pid()"),
              "t");
    pinned.must("NOTIFY kept");
    expect_soon("the notification", [&] {
      PQconsumeInput(listener.raw());
      return std::unique_ptr<PGnotify, decltype(&PQfreemem)>(PQnotifies(listener.raw()),
                                                             PQfreemem) != nullptr;
    });
  }
  pinned = Connection(conninfo());
  listener = Connection(conninfo());
  expect_soon("the relays end", [&] { return weir->processes_named("relay").empty(); });
}

TEST_F(ServerTlsTest, switchover_and_commands_use_tls) {
  if (std::stoi(sql(0, "SHOW server_version_num")) < 150000)
    GTEST_SKIP() << "this psql does not match an IP address in a certificate";
  const std::string out = files.folder.path("out");
  start(
      {{"failover_command",
        fmt::format(
            "'{}/psql -XAt -h %H -p %r -U app -c \"SELECT client_dn FROM pg_stat_ssl WHERE pid = pg_backend_pid()\" >{}'",
            postgres_bin(), out)}});
  files.write("out", "");
  cluster.kill_hard(2);
  expect_soon("the command's login", [&] { return read_file(out) == "/O=pgweir/CN=pgweir\n"; });
  Connection(weir->conninfo("postgres", "pgweir")).must("SWITCHOVER TO 1");
  EXPECT_EQ(sql(1, "SELECT pg_is_in_recovery()"), "f");
}

TEST_F(ServerTlsTest, drivers_work_with_scram_from_a_verifier) {
  sql(0, "ALTER ROLE app PASSWORD 'app secret'");
  sql(0, "ALTER SYSTEM SET synchronous_standby_names = '2 (n1, n2)'");
  cluster.wait_replayed();
  for (int node = 0; node < kNodes; ++node) {
    write_file(data(node) + "/pg_hba.conf",
               std::string("hostssl all app all scram-sha-256") + kHostsslRules);
    reload_server(node);
  }
  files.write("passwords",
              sql(0, "SELECT 'app:' || rolpassword FROM pg_authid WHERE rolname = 'app'"));
  files.write("pgpass", "*:*:*:app:app secret\n");
  start({{"auth_type", "scram-sha-256"}, {"pool_passwd", files.quoted("passwords")}});
  SpawnOptions options;
  options.as_server_user = false;
  options.environment = {{"PGHOST", "127.0.0.1"},
                         {"PGPORT", std::to_string(weir->port())},
                         {"PGUSER", "app"},
                         {"PGDATABASE", "app"},
                         {"PGPASSWORD", "app secret"},
                         {"PGPASSFILE", files.folder.path("pgpass")}, // for JDBC
                         {"PGSSLMODE", "verify-full"},
                         {"PGCHANNELBINDING", "require"},
                         {"PGSSLROOTCERT", files.folder.path("ca.crt")},
                         {"NODE_EXTRA_CA_CERTS", files.folder.path("ca.crt")},
                         {"NODE_PATH", source_dir() + "/build/node/node_modules"},
                         {"LC_ALL", "C.UTF-8"}};
  options.folder = source_dir() + "/test/integration/clients";
  for (const auto& argv : std::vector<std::vector<std::string>>{
           {postgres_bin() + "/psql", "-Xw", "-c", "TABLE plain"},
           {"/usr/bin/python3", "-B", "psycopg3.py"},
           {"/usr/bin/python3", "-c", kAsyncpgScript},
           {"/usr/bin/java", "-cp", "/usr/share/java/postgresql.jar", "Jdbc.java"},
           {"/usr/bin/env", "node", "node_pg.js"}}) {
    options.argv = argv;
    const Output output = run(options);
    EXPECT_EQ(output.code, 0) << argv.back() << ": " << output.out;
  }
}

} // namespace
} // namespace weir::test
