// "pgweir init" and "pgweir doctor", as the installation page uses them.
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "test/support/pgweir.h"

namespace weir::test {
namespace {

bool has(const std::string& text, const std::string& part) {
  return text.find(part) != text.npos;
}

Output command(const Pgweir& weir, const std::vector<std::string>& arguments) {
  SpawnOptions options;
  options.argv = {weir.binary(), "-f", weir.folder() + "/new.conf"};
  options.argv.insert(options.argv.end(), arguments.begin(), arguments.end());
  return run(options);
}

TEST(SetupTest, doctor_accepts_what_init_writes_once_its_sql_has_run) {
  Cluster cluster;
  const Pgweir weir(cluster, {}, Pgweir::Unstarted{});
  const std::string file = weir.folder() + "/new.conf";
  const std::string primary = cluster.conninfo(0, "postgres");
  std::filesystem::remove(weir.folder() + "/pool_passwd");
  EXPECT_TRUE(has(command(weir, {"init", cluster.conninfo(1, "postgres")}).out, "is a standby"));
  const Output init = command(weir, {"init", "--auto-promote", primary});
  ASSERT_EQ(init.code, 0) << init.out;
  const std::string written = read_file(file);
  EXPECT_TRUE(has(written, "backend_hostname2")) << written;
  EXPECT_TRUE(has(command(weir, {"init", primary}).out, "File exists"));
  EXPECT_EQ(read_file(file), written);

  // The test's ports are arbitrary, so init cannot guess them.
  std::ofstream(file, std::ios::app)
      << "port = " << weir.port() << "\nhttp_port = 0\npcp_listen_addresses = ''\nwork_dir = '.'\n"
      << "backend_port2 = 0\nbackend_hostname1 = '127.0.0.1'\nbackend_port1 = " << cluster.port(1)
      << '\n';
  const Output sick = command(weir, {"doctor"});
  EXPECT_EQ(sick.code, 1);
  EXPECT_TRUE(has(sick.out, "fix: create the role pgweir")) << sick.out;

  Connection admin(primary);
  admin.must(init.out.substr(init.out.find("-- Run this")));
  cluster.wait_replayed();
  const Output well = command(weir, {"doctor"});
  EXPECT_EQ(well.code, 0) << well.out;
  EXPECT_FALSE(has(well.out, "not used")) << well.out;
  EXPECT_TRUE(has(well.out, "auth_query runs") && has(well.out, "node 1: streams WAL")) << well.out;

  EXPECT_TRUE(has(well.out, "2 standbys stream from the primary")) << well.out;

  admin.must("ALTER ROLE pgweir NOSUPERUSER"); // it is one before PostgreSQL 15
  admin.must(
      "REVOKE EXECUTE ON FUNCTION pg_promote(boolean, integer), pg_switch_wal() FROM pgweir");
  cluster.wait_replayed();
  const std::string fixes = command(weir, {"doctor"}).out;
  EXPECT_TRUE(has(fixes, "GRANT EXECUTE ON FUNCTION pg_promote")) << fixes;
  EXPECT_TRUE(has(fixes, "GRANT EXECUTE ON FUNCTION pg_switch_wal")) << fixes;
}

TEST(SetupTest, doctor_reports_a_repeated_node_and_an_unusable_virtual_ip) {
  const Cluster& cluster = Cluster::shared();
  const Pgweir weir(cluster,
                    {{"backend_port2", std::to_string(cluster.port(1))},
                     {"use_watchdog", "on"},
                     {"wd_hostname", "'127.0.0.1'"},
                     {"delegate_ip", "'203.0.113.9'"}},
                    Pgweir::Unstarted{});
  std::filesystem::copy(weir.config_file(), weir.folder() + "/new.conf");
  const Output sick = command(weir, {"doctor"});
  EXPECT_EQ(sick.code, 1);
  EXPECT_TRUE(has(sick.out, "PROBLEM  node 2 is the same server as node 1")) << sick.out;
  EXPECT_TRUE(has(sick.out, "PROBLEM  an interface in the network of 203.0.113.9")) << sick.out;
}

TEST(SetupTest, check_config_reports_cr_line_ends_and_a_missing_choice) {
  const Pgweir weir(Cluster::shared(), {{"auto_promote", ""}}, Pgweir::Unstarted{});
  weir.add_file("pcp.conf", "# users\rop:0123456789abcdef0123456789abcdef\r");
  const std::string said = run({.argv = {weir.binary(), "--check-config", weir.config_file()}}).out;
  EXPECT_TRUE(has(said, "pcp.conf: a line contains a carriage return")) << said;
  EXPECT_TRUE(has(said, "auto_promote is not set, so no standby is promoted")) << said;
}

TEST(SetupTest, remove_node_refuses_the_primary) {
  const Cluster& cluster = Cluster::shared();
  Pgweir weir(cluster, {{"backend_port0", std::to_string(cluster.port(2))},
                        {"backend_port2", std::to_string(cluster.port(0))}});
  const auto remove = [&](const char* node) {
    return run({.argv = {weir.binary(), "remove-node", node, "-f", weir.config_file()}});
  };
  Connection(weir.conninfo()).must("UPDATE plain SET v = v WHERE false");
  const std::string before = read_file(weir.config_file());
  EXPECT_TRUE(has(remove("2").out, "SWITCHOVER"));
  weir.stop();
  EXPECT_TRUE(has(remove("2").out, "SWITCHOVER"));
  EXPECT_EQ(read_file(weir.config_file()), before);
  EXPECT_EQ(remove("0").code, 0);
}

} // namespace
} // namespace weir::test
