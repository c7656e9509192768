// What "pgweir init" prepares for a cluster's life after a failover, and what "doctor" checks of
// it.
#include <gtest/gtest.h>

#include <filesystem>
#include <fmt/format.h>
#include <fstream>

#include "test/support/ini_fixture.h"
#include "test/support/network.h"

namespace weir::test {
namespace {

Output shell(const Pgweir& host, const std::string& script) {
  SpawnOptions options;
  options.argv = {"/bin/sh", "-c", script, host.binary()};
  options.folder = host.folder();
  return run(options);
}

// The output of a doctor that finds no problem.
std::string doctor(const Pgweir& host, const std::string& file = "new.conf") {
  const Output output = shell(host, R"("$0" doctor -f )" + file);
  EXPECT_EQ(output.code, 0) << output.out;
  return output.out;
}

void expect_text(const std::string& text, std::initializer_list<const char*> parts) {
  for (const char* part : parts) EXPECT_TRUE(contains(text, part)) << part << " in\n" << text;
}

class RejoinSetupTest : public testing::Test {
protected:
  // Runs init and its SQL, and returns init's messages.
  std::string install(const Pgweir& host) {
    const std::string ports = std::to_string(cluster.port(0)) + ',' +
                              std::to_string(cluster.port(1)) + ',' +
                              std::to_string(cluster.port(2));
    const Output output =
        shell(host, R"(rm -f pool_passwd; "$0" init -f new.conf --auto-promote ')" + primary +
                        " host=127.0.0.1,127.0.0.1,127.0.0.1 port=" + ports + "' > roles.sql && " +
                        postgres_bin() + "/psql -Xq -f roles.sql '" + primary + "'");
    EXPECT_EQ(output.code, 0) << output.out;
    std::ofstream(host.folder() + "/new.conf", std::ios::app)
        << "port = " << host.port()
        << "\nhttp_port = 0\npcp_listen_addresses = ''\nwork_dir = '.'\n";
    cluster.wait_replayed();
    return output.out;
  }
  void change(const std::string& sql) {
    admin.must(sql);
    cluster.wait_replayed();
  }

  Cluster cluster;
  std::string primary = cluster.conninfo(0, "postgres", "postgres");
  Connection admin{primary};
  Pgweir first{cluster, {}, Pgweir::Unstarted{}};
  Pgweir second{cluster, {}, Pgweir::Unstarted{}};
};

TEST_F(RejoinSetupTest, init_creates_the_role_once_and_also_for_an_earlier_installation) {
  expect_text(install(first), {"pgweir export --server -f ", "pgweir prepare"});
  expect_text(read_file(first.folder() + "/rejoin.conf"),
              {"host=127.0.0.1,127.0.0.1,127.0.0.1\n", "user=pgweir_rejoin\n"});
  EXPECT_EQ(admin.value("SELECT rolreplication AND NOT rolsuper FROM pg_roles "
                        "WHERE rolname = 'pgweir_rejoin'"),
            "t");
  EXPECT_EQ(
      admin.value("SELECT string_agg(username, ' ') FROM pg_roles, pgweir_auth.lookup(rolname) "
                  "WHERE rolname ~ '^(pgweir|app$)'"),
      "app");

  const std::string query = "SELECT string_agg(rolpassword, ' ' ORDER BY rolname) FROM pg_authid "
                            "WHERE rolname LIKE 'pgweir%'";
  const std::string passwords = admin.value(query);
  expect_text(install(second), {"pgweir_rejoin already exists"});
  EXPECT_FALSE(std::filesystem::exists(second.folder() + "/rejoin.conf"));
  EXPECT_EQ(admin.value(query), passwords);

  change("DROP OWNED BY pgweir_rejoin; DROP ROLE pgweir_rejoin");
  const std::string earlier_passwords = admin.value(query);
  expect_text(doctor(second), {"warning  the role pgweir_rejoin does not exist"});
  std::filesystem::remove(second.folder() + "/new.conf");
  install(second);
  expect_text(doctor(second), {"ok       pgweir_rejoin: privileges"});
  EXPECT_TRUE(admin.value(query).starts_with(earlier_passwords));
}

TEST_F(RejoinSetupTest, prepare_shows_its_changes_and_replaces_nothing_unasked) {
  install(first);
  const std::string data = cluster.socket_folder() + "/n1";
  const std::string installed = second.folder() + "/rejoin.conf";
  const std::string hba = read_file(data + "/pg_hba.conf");
  const auto prepare = [&](const std::string& option) {
    return shell(first, R"("$0" export --server -f new.conf | "$0" prepare -D )" + data +
                            " --servers-file " + installed + " " + option);
  };
  const char* rule = "host replication,postgres pgweir_rejoin 127.0.0.1/32 scram-sha-256";
  expect_text(prepare("--dry-run").out, {"create  ", rule, "wal_log_hints = on"});
  EXPECT_FALSE(std::filesystem::exists(installed));
  second.add_file("rejoin.conf", "host=mine");
  EXPECT_EQ(prepare("").code, 1);
  EXPECT_EQ(read_file(data + "/pg_hba.conf"), hba);

  const Output done = prepare("--overwrite");
  EXPECT_EQ(done.code, 0) << done.out;
  EXPECT_EQ(read_file(installed), read_file(first.folder() + "/rejoin.conf"));
  EXPECT_EQ(read_file(installed + ".old"), "host=mine");
  EXPECT_EQ(read_file(data + "/pg_hba.conf"), hba + rule + '\n');
  cluster.stop(1);
  cluster.start(1);
  EXPECT_EQ(Connection(cluster.conninfo(1, "postgres")).value("SHOW wal_log_hints"), "on");
  const Output again = prepare("");
  EXPECT_EQ(again.code, 0);
  EXPECT_FALSE(contains(again.out, "add to") || contains(again.out, "set in")) << again.out;
}

TEST_F(RejoinSetupTest, prepare_creates_the_tls_directory_that_only_debian_has) {
  if (const std::string why = Network::why_not(); !why.empty()) GTEST_SKIP() << why;
  install(first);
  first.add_file("ca.crt", "the authority");
  // Release 0.9.0 wrote this path.
  std::ofstream(first.folder() + "/rejoin.conf", std::ios::app)
      << "sslrootcert=/etc/pgweir/ca.crt\n";
  expect_text(doctor(first), {"names /etc/pgweir/ca.crt, which PostgreSQL may be unable to read"});
  // The whiteout hides /etc/postgresql from this mount namespace only.
  const std::string script = R"(
    echo "server_tls_ca_file = 'ca.crt'" >> new.conf
    "$0" export --server -f new.conf > bundle
    mkdir layers && mount -t tmpfs tmpfs layers && mkdir layers/upper layers/work
    mknod layers/upper/postgresql c 0 0
    mount -t overlay overlay -o lowerdir=/etc,upperdir=layers/upper,workdir=layers/work /etc
    "$0" prepare -D "$1" --servers-file "$2" < bundle
    stat -c '%a %U %n' /etc/postgresql /etc/postgresql/*
    cat /etc/postgresql/*)";
  const Output output =
      run({.argv = {"/usr/bin/unshare", "--mount", "/bin/sh", "-ec", script, first.binary(),
                    cluster.socket_folder() + "/n1", second.folder() + "/rejoin.conf"},
           .environment = {},
           .folder = first.folder(),
           .output = {},
           .as_server_user = false});
  EXPECT_EQ(output.code, 0) << output.out;
  expect_text(output.out, {"700 postgres /etc/postgresql\n",
                           "600 postgres /etc/postgresql/pgweir-rejoin-ca.crt\nthe authority"});
  expect_text(read_file(second.folder() + "/rejoin.conf"),
              {"sslrootcert=/etc/postgresql/pgweir-rejoin-ca.crt\n"});
}

TEST_F(RejoinSetupTest, a_standby_is_removed_and_added_in_both_files) {
  install(first);
  const std::string port = std::to_string(cluster.port(1));
  const auto edit = [&](const std::string& command) {
    return shell(first, R"("$0" )" + command + " -f new.conf");
  };
  EXPECT_EQ(edit("remove-node 1").code, 0);
  for (const char* file : {"/new.conf", "/rejoin.conf"})
    EXPECT_FALSE(contains(read_file(first.folder() + file), port)) << file;
  for (const char* bad :
       {"remove-node 1", "add-node \"a'b\"", "add-node db:70000", "add-node db:x"})
    EXPECT_EQ(edit(bad).code, 1) << bad;
  expect_text(edit("add-node 127.0.0.1:" + port).out, {"Node 3 is 127.0.0.1"});
  expect_text(edit("add-node 127.0.0.1:" + port).out, {"already node 3"});
  const std::string checked = doctor(first);
  expect_text(checked, {"ok       node 3: streams WAL", "node 3: pg_rewind may not work"});
  EXPECT_FALSE(contains(checked, "rejoin.conf lists")) << checked;
}

TEST_F(RejoinSetupTest, doctor_warns_about_each_missing_part) {
  install(first);
  const auto restart_with = [&](int node, const std::string& hba, const std::string& settings) {
    const std::string data = cluster.socket_folder() + "/n" + std::to_string(node);
    write_file(data + "/pg_hba.conf", hba + '\n' + read_file(data + "/pg_hba.conf"));
    std::ofstream(data + "/postgresql.conf", std::ios::app) << settings;
    cluster.stop(node);
    cluster.start(node);
  };
  restart_with(1, "host replication,postgres pgweir_rejoin samenet scram-sha-256",
               "wal_log_hints = on\nfull_page_writes = on\n");
  restart_with(2, "host replication pgweir_rejoin all reject", "max_replication_slots = 2\n");
  cluster.wait_streaming();
  change("REVOKE EXECUTE ON FUNCTION pg_read_binary_file(text) FROM pgweir_rejoin");
  expect_text(doctor(first),
              {"ok       node 1: settings for pg_rewind", "warning  node 2: pg_rewind may not work",
               "warning  node 2: max_replication_slots is too low",
               "warning  pgweir_rejoin may not use pg_rewind"});

  EXPECT_FALSE(contains(doctor(first), "cannot log in")) << "only the database machines need to";

  first.add_file("rejoin.conf", "host=localhost,db1 user=pgweir_rejoin password=wrong");
  expect_text(doctor(first),
              {"lists 2 servers, but the configuration has 3", "has a local address"});
  first.add_file("rejoin.conf", "password=two words");
  const std::string malformed = doctor(first);
  expect_text(malformed, {"is not a libpq connection string"});
  EXPECT_FALSE(contains(malformed, "words"));
  change("ALTER ROLE pgweir_rejoin NOREPLICATION");
  expect_text(doctor(first), {"LOGIN REPLICATION;"});
}

TEST(DoctorReplicationTest, a_standby_without_weight_and_an_inactive_slot_are_warnings) {
  const Cluster& cluster = Cluster::shared();
  Pgweir weir(cluster,
              {{"primary_weight", ""},
               {"backend_weight0", "0"},
               {"backend_weight2", "0"},
               {"inactive_slot_warning_size", "1"}},
              Pgweir::Unstarted{});
  Connection admin(cluster.conninfo(0, "postgres"));
  admin.must("SELECT pg_create_physical_replication_slot('forgotten', true)");
  cluster.wait_replayed();
  const std::string report = doctor(weir, "pgweir.conf");
  weir.set("inactive_slot_warning_size", "1099511627776");
  const std::string below_limit = doctor(weir, "pgweir.conf");
  admin.must("SELECT pg_drop_replication_slot('forgotten')");
  expect_text(report, {"warning  node 2: this standby has weight 0",
                       "fix: set backend_weight0 = 1 and primary_weight = 0",
                       "warning  node 0: replication slot \"forgotten\" is inactive and retains"});
  EXPECT_FALSE(contains(report, "node 1: this standby")) << report;
  EXPECT_FALSE(contains(below_limit, "forgotten")) << below_limit;
}

TEST_F(RejoinSetupTest, uninstall_undoes_init_and_prepare_and_keeps_replication) {
  install(first);
  const std::string data = cluster.socket_folder() + "/n1";
  const std::string hba = read_file(data + "/pg_hba.conf");
  const std::string server = " -D " + data + " --servers-file " + second.folder() + "/rejoin.conf";
  ASSERT_EQ(shell(first, R"("$0" export --server -f new.conf | "$0" prepare)" + server).code, 0);
  std::ofstream(data + "/pg_hba.conf", std::ios::app)
      << "host all all 192.0.2.1/32 scram-sha-256\n"
         "host replication,postgres pgweir_rejoin 192.0.2.1/32 scram-sha-256\n";
  Connection standby(cluster.conninfo(1, "postgres"));
  const std::string login = standby.value("SHOW primary_conninfo");
  const auto replicate_as = [&](const std::string& role, const char* senders) {
    standby.must("ALTER SYSTEM SET primary_conninfo = $$" + login + " user=" + role + "$$");
    standby.must("SELECT pg_reload_conf()");
    expect_soon("the sender", [&] {
      return admin.value(
                 "SELECT count(*) FROM pg_stat_replication WHERE usename = 'pgweir_rejoin'") ==
             senders;
    });
  };
  replicate_as("pgweir_rejoin", "1");
  // A plain RESET would bring this list back.
  std::ofstream(cluster.socket_folder() + "/n0/postgresql.conf", std::ios::app)
      << "synchronous_standby_names = 'renamed'\n";
  for (Connection* one : {&admin, &standby}) {
    one->must(R"(ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 ( "gone" )')");
    one->must("SELECT pg_reload_conf(), pg_create_physical_replication_slot('pgweir_primary_2')");
    expect_soon("the list", [&] { return !one->value("SHOW synchronous_standby_names").empty(); });
  }
  const auto uninstall = [&](const std::string& arguments) {
    return shell(first, R"("$0" uninstall -f new.conf )" + arguments).out;
  };
  const std::string all = fmt::format("'{} host=127.0.0.1,127.0.0.1,127.0.0.1 port={},{},{}'",
                                      cluster.conninfo(0, "postgres"), cluster.port(2),
                                      cluster.port(1), cluster.port(0));
  const auto roles = [&] {
    return admin.value(
        "SELECT concat(string_agg(rolname, ' ' ORDER BY rolname)) FROM pg_roles WHERE rolname ~ '^pgweir'");
  };
  expect_text(uninstall("--apply '" + primary + "'"), {"does not list"});
  {
    const Connection proxy(cluster.conninfo(2, "pgweir"));
    expect_text(uninstall("--apply " + all), {"pgweir is connected"});
  }
  expect_soon("the plan", [&] { return !contains(uninstall(all), "First:"); });
  expect_text(uninstall(all), {"DROP ROLE pgweir_auth", "omits the standby"});
  EXPECT_EQ(roles(), "pgweir pgweir_auth pgweir_rejoin");

  expect_text(uninstall("--apply --server" + server), {"all all 192.0.2.1", "Done."});
  EXPECT_TRUE(contains(read_file(data + "/pg_hba.conf"), "pgweir_rejoin 127.0.0.1"));
  EXPECT_FALSE(std::filesystem::exists(second.folder() + "/rejoin.conf"));
  expect_text(uninstall("--apply " + all), {"is not restored", "pgweir_rejoin stays", "Done."});
  EXPECT_EQ(roles(), "pgweir_rejoin");
  for (Connection* one : {&admin, &standby}) {
    expect_soon("no list", [&] { return one->value("SHOW synchronous_standby_names").empty(); });
    EXPECT_EQ(one->value("SELECT count(*) FROM pg_replication_slots"), "0");
  }

  replicate_as("postgres", "0");
  expect_text(uninstall("--apply " + all), {"Done."});
  EXPECT_EQ(roles(), "");
  cluster.wait_replayed();
  expect_text(uninstall("--apply --server" + server), {"Done."});
  EXPECT_EQ(read_file(data + "/pg_hba.conf"), hba);
}

} // namespace
} // namespace weir::test
