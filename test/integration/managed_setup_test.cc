// "pgweir init" and "pgweir doctor" against an imitation of a managed service.
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "test/support/ini_fixture.h"
#include "test/support/managed_service.h"
#include "test/support/meddler.h"

namespace weir::test {
namespace {

// Replaces the functions that Aurora rejects.
constexpr const char* kFailingWalFunctions = R"(DO $do$ DECLARE name text; BEGIN
  FOREACH name IN ARRAY '{pg_current_wal_lsn, pg_current_wal_insert_lsn, pg_last_wal_replay_lsn,
                          pg_last_wal_receive_lsn}'::text[] LOOP
    EXECUTE format('ALTER FUNCTION pg_catalog.%I() RENAME TO %I', name, 'real_' || name);
    EXECUTE format($f$CREATE FUNCTION pg_catalog.%I() RETURNS pg_lsn LANGUAGE plpgsql AS
      'BEGIN RAISE feature_not_supported USING message = ''not supported here''; END'$f$, name);
  END LOOP; END $do$)";

class ManagedSetupTest : public testing::Test {
protected:
  Output command(const Pgweir& host, std::vector<std::string> argv) const {
    SpawnOptions options;
    options.argv = std::move(argv);
    options.folder = host.folder();
    options.environment = service.trusting();
    options.environment["HOME"] = host.folder(); // libpq looks for certificates there
    return run(options);
  }
  Output doctor(const Pgweir& host) const {
    return command(host, {host.binary(), "-f", host.config_file(), "doctor"});
  }
  std::string all_servers(const std::string& login) const {
    const Cluster& cluster = service.cluster;
    return fmt::format(
        "host=localhost,localhost,localhost port={},{},{} dbname=app sslrootcert=system {}",
        cluster.port(1), cluster.port(0), cluster.port(2), login);
  }

  // Runs init, and its SQL as boss. Returns the messages of init.
  std::string install(const Pgweir& host, const std::string& conninfo) const {
    std::filesystem::remove(host.config_file());
    const Output init =
        command(host, {"/bin/sh", "-c", R"("$0" -f "$1" init --auto-promote "$2" > roles.sql)",
                       host.binary(), host.config_file(), conninfo});
    EXPECT_EQ(init.code, 0) << init.out;
    const Output sql =
        command(host, {postgres_bin() + "/psql", "-X", "-f", "roles.sql", service.boss()});
    EXPECT_EQ(sql.code, 0) << sql.out;
    service.wait_replayed();
    std::ofstream(host.config_file(), std::ios::app)
        << "port = " << host.port()
        << "\nhttp_port = 0\npcp_listen_addresses = ''\nwork_dir = '.'\n"
        << "unix_socket_directories = '" << host.folder() << "'\npcp_socket_dir = '"
        << host.folder() << "'\nlogfile = ''\nnum_init_children = 2\nlog_per_node_statement = on\n";
    return init.out;
  }
  void start(Pgweir& host) const {
    const Output checked = doctor(host);
    EXPECT_EQ(checked.code, 0) << checked.out;
    SpawnOptions how;
    how.environment = service.trusting();
    host.launch({}, how);
    ASSERT_TRUE(host.wait_ready());
  }
  static std::string app(const Pgweir& host) { return host.conninfo() + " password='app secret'"; }

  // Reads reach a standby, but not while it lacks a write that they must see.
  void expect_causal_splitting(Pgweir& host, bool across_clients) const {
    Connection writer(app(host));
    Connection other(app(host));
    ASSERT_TRUE(writer.ok()) << writer.error();
    const std::string count = "SELECT count(*) FROM written";
    EXPECT_TRUE(host.reaches_standby(other, count));
    const int before = std::stoi(other.value(count));
    set_replay("pause");
    writer.must("INSERT INTO written (v) VALUES ('new')");
    EXPECT_EQ(std::stoi(writer.value(count)), before + 1);
    EXPECT_EQ(std::stoi(other.value(count)), across_clients ? before + 1 : before);
    set_replay("resume");
    EXPECT_TRUE(host.reaches_standby(across_clients ? writer : other, count));
  }
  void set_replay(const std::string& verb) const {
    for (const int node : {1, 2})
      Connection(service.superuser(node)).must("SELECT pg_wal_replay_" + verb + "()");
  }

  ManagedService service;
  Pgweir weir{service.cluster, {}, Pgweir::Unstarted{}};
  const std::string as_boss = all_servers("user=boss password='boss secret'");
};

void expect_parts(const std::string& text, std::initializer_list<const char*> parts) {
  for (const char* part : parts) EXPECT_TRUE(contains(text, part)) << part << " in:\n" << text;
}

TEST_F(ManagedSetupTest, an_administrator_without_pg_authid_gets_a_working_proxy) {
  service.as_provider(
      "REVOKE CONNECT ON DATABASE app FROM PUBLIC; GRANT CONNECT ON DATABASE app TO app; "
      "GRANT CONNECT ON DATABASE app TO boss WITH GRANT OPTION");
  expect_parts(install(weir, as_boss), {"pg_authid", "auto_promote is off"});
  expect_parts(read_file(weir.config_file()),
               {"server_tls_sslmode = verify-full", "server_tls_ca_file = 'system'",
                "auto_promote = off", "\nbackend_port2", "listen_addresses = 'localhost'"});
  expect_parts(read_file(weir.folder() + "/roles.sql"), {"SCRAM-SHA-256$", "IN ROLE pg_monitor"});
  EXPECT_EQ(
      Connection(service.boss())
          .value("SELECT string_agg(rolname, ' ') FROM pg_roles WHERE rolname LIKE 'pgweir%'"),
      "pgweir");
  start(weir);
  expect_causal_splitting(weir, true);
  EXPECT_FALSE(Connection(weir.conninfo() + " password=wrong").ok());

  const Pgweir second(service.cluster, {}, Pgweir::Unstarted{});
  expect_parts(install(second, as_boss), {"The role pgweir already exists"});
}

TEST_F(ManagedSetupTest, a_role_that_creates_no_roles_checks_the_servers_itself) {
  service.as_provider("CREATE ROLE \"a: b\" LOGIN PASSWORD 'AES \"x\" '");
  expect_parts(install(weir, all_servers("user='a: b' password='AES \"x\" '")),
               {"may not create roles"});
  start(weir);
  expect_causal_splitting(weir, true);
  expect_parts(doctor(weir).out, {"is not a member of pg_monitor"});

  // It cannot see the standbys either.
  const Pgweir alone(service.cluster, {}, Pgweir::Unstarted{});
  expect_parts(install(alone, service.cluster.conninfo(0) + " password='app secret'"),
               {"host=PRIMARY,STANDBY"});
  EXPECT_EQ(doctor(alone).code, 0);
}

TEST_F(ManagedSetupTest, without_wal_positions_reads_are_split_until_a_client_writes) {
  service.as_provider(std::string("CREATE ROLE neon_superuser; ") + kFailingWalFunctions);
  expect_parts(install(weir, as_boss),
               {"does not report WAL positions", "refuses hashed passwords"});
  EXPECT_FALSE(contains(read_file(weir.folder() + "/roles.sql"), "SCRAM-SHA-256$"));
  expect_parts(doctor(weir).out, {"WAL positions are unavailable: not supported here",
                                  "all reads of tables stay on the primary"});
  std::ofstream(weir.config_file(), std::ios::app) << "causal_reads = session\n";
  expect_parts(doctor(weir).out, {"a client that has written"});
  start(weir);
  expect_causal_splitting(weir, false);
}

TEST_F(ManagedSetupTest, a_readable_pg_authid_needs_no_superuser) {
  service.as_provider("GRANT SELECT ON pg_authid TO boss");
  install(weir, as_boss);
  EXPECT_FALSE(contains(read_file(weir.config_file()), "allow_clear_text"));
  start(weir);
  EXPECT_TRUE(Connection(app(weir)).exec("SELECT 1").ok());

  service.as_provider("REVOKE SELECT ON pg_authid FROM boss");
  const Output sick = doctor(weir);
  EXPECT_EQ(sick.code, 1);
  expect_parts(sick.out,
               {"permission denied for table pg_authid", "allow_clear_text_frontend_auth = on"});
  // The function and its role are still there, but are of no use.
  const Pgweir again(service.cluster, {}, Pgweir::Unstarted{});
  install(again, as_boss);
  EXPECT_FALSE(contains(read_file(again.config_file()), "auth_query"));
}

TEST_F(ManagedSetupTest, doctor_names_each_cause_and_its_fix_works) {
  weir.set("sr_check_user", "boss");
  weir.set("sr_check_password", "'boss secret'");
  weir.set("server_tls_sslmode", "disable");
  expect_parts(doctor(weir).out,
               {"fix: the server accepts only TLS: set server_tls_sslmode = verify-full"});
  weir.set("server_tls_sslmode", "");

  service.files.write("other.crt", CertificateAuthority("other CA").certificate());
  weir.set("server_tls_ca_file", service.files.quoted("other.crt"));
  expect_parts(doctor(weir).out, {"fix: set server_tls_ca_file to the CA"});

  weir.set("server_tls_ca_file", "");
  weir.set("server_tls_sslmode", "verify-full");
  weir.set("allow_clear_text_frontend_auth", "on");
  service.as_provider("REVOKE SELECT ON pg_proc, pg_class FROM PUBLIC");
  const std::string grant = "GRANT SELECT ON pg_class, pg_proc TO \"boss\";";
  expect_parts(doctor(weir).out,
               {"database app: \"boss\" cannot read the catalog", grant.c_str(), "problems: 0"});
  service.as_provider(grant);
  const std::string well = doctor(weir).out;
  for (const char* wrong : {"cannot read the catalog", "in clear text", "several servers"})
    EXPECT_FALSE(contains(well, wrong)) << well;

  weir.set("listen_addresses", "'*'");
  expect_parts(doctor(weir).out, {"cross the network in clear text"});

  weir.set("server_password_command", "'echo stale-token'");
  const std::string rejected = doctor(weir).out;
  expect_parts(rejected, {"fix: the password came from server_password_command"});
  EXPECT_FALSE(contains(rejected, "stale-token"));
  weir.set("server_password_command", "'exit 3'");
  expect_parts(doctor(weir).out, {"login as boss: server_password_command", "PGWEIR_SERVER_HOST"});
  weir.set("sr_check_password", "wrong");
  weir.set("server_password_command", "'echo $PGWEIR_SERVER_USER secret'");
  expect_parts(doctor(weir).out, {"problems: 0"});
}

Output doctor_of(const Pgweir& weir, const std::string& file = "pgweir.conf") {
  SpawnOptions options;
  options.argv = {weir.binary(), "-f", file, "doctor"};
  options.folder = weir.folder();
  return run(options);
}

TEST(ManagedDoctorTest, an_address_with_several_servers_is_reported) {
  const Cluster& cluster = Cluster::shared();
  Meddler balancer(cluster.port(1));
  // Each connection then looks like one to another server.
  balancer.change("pg_postmaster_start_time()", "clock_timestamp()         ");
  const Pgweir weir(cluster, {{"backend_port1", std::to_string(balancer.port())}},
                    Pgweir::Unstarted{});
  const Output standbys = doctor_of(weir);
  EXPECT_EQ(standbys.code, 0);
  expect_parts(standbys.out, {"warning  node 1: 127.0.0.1:", "leads to several servers"});
  balancer.lead_to(cluster.port(0));
  expect_parts(doctor_of(weir).out, {"PROBLEM  node 1: 127.0.0.1:", "one of them is a primary"});
}

TEST(ManagedDoctorTest, a_missing_check_role_is_no_problem_but_a_missing_server_is) {
  Pgweir weir(Cluster::shared(), {{"sr_check_user", ""}, {"health_check_user", ""}},
              Pgweir::Unstarted{});
  expect_parts(doctor_of(weir).out,
               {"sr_check_user is not set. Reads are still balanced", "problems: 0"});
  weir.set("delay_threshold", "1000");
  EXPECT_FALSE(contains(doctor_of(weir).out, "all reads stay on the primary"));
  weir.set("sr_check_user", "nobody");
  weir.set("sr_check_period", "0");
  weir.set("health_check_period", "0");
  expect_parts(doctor_of(weir).out, {"sr_check_user cannot log in", "problems: 0"});
  weir.set("backend_port1", std::to_string(reserve_port()));
  weir.set("backend_hostname2", "'empty..label'"); // invalid, so no name server is queried
  expect_parts(doctor_of(weir).out,
               {"PROBLEM  node 1", "node 2: could not resolve host name", "problems: 2"});
}

TEST(ManagedDoctorTest, a_password_command_for_application_users_is_run) {
  Pgweir weir(Cluster::shared(),
              {{"server_password_users", "'tok'"}, {"server_password_command", "'exit 3'"}},
              Pgweir::Unstarted{});
  expect_parts(doctor_of(weir).out,
               {"PROBLEM  server_password_command for user tok", "exit code 3", "problems: 1"});
  weir.set("server_password_command", "'echo fresh-token'");
  const std::string well = doctor_of(weir).out;
  expect_parts(well, {"prints a password", "problems: 0"});
  EXPECT_FALSE(contains(well, "fresh-token"));
}

TEST(ManagedDoctorTest, the_catalog_of_a_pgbouncer_entry_is_read_as_a_client) {
  const Cluster& cluster = Cluster::shared();
  const IniPgweir weir(cluster, "app2 = @0");
  Connection server(cluster.conninfo(0, "postgres", "app2"));
  server.must("REVOKE SELECT ON pg_proc FROM PUBLIC");
  const Output output = doctor_of(weir, "pgbouncer.ini");
  server.must("GRANT SELECT ON pg_proc TO PUBLIC");
  expect_parts(output.out, {"\"app\" cannot read the catalog", "GRANT SELECT ON pg_proc TO"});
}

} // namespace
} // namespace weir::test
