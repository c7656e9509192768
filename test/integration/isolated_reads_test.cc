// Reads through a pgweir that has no contact with the watchdog's quorum.
#include <gtest/gtest.h>

#include <csignal>
#include <string>

#include "test/support/meddler.h"
#include "test/support/pgweir.h"

namespace weir::test {
namespace {

TEST(IsolatedReadsTest, standbys_serve_new_tables_even_without_weights) {
  const Meddler etcd(reserve_port()); // accepts connections and closes them
  Settings settings{{"use_watchdog", "on"},
                    {"isolation_mode", "read_only"},
                    {"wd_etcd", "external"},
                    {"wd_etcd_endpoints", "'127.0.0.1:" + std::to_string(etcd.port()) + "'"},
                    {"backend_weight0", "0"},
                    {"backend_weight1", "0"},
                    {"backend_weight2", "0"}};
  for (const std::string id : {"0", "1", "2"}) {
    settings["hostname" + id] = "'127.0.0.1'";
    settings["wd_port" + id] = std::to_string(reserve_port());
  }
  Pgweir weir(Cluster::shared(), settings, Pgweir::Unstarted{});
  weir.add_file("pgpool_node_id", "0\n");
  weir.start();
  expect_soon("writes are refused", [&] {
    return Connection(weir.conninfo()).exec("CREATE TEMP TABLE t (i int)").sqlstate == "25006";
  });

  Connection client(weir.conninfo());
  EXPECT_GT(weir.node_of(client, "SELECT 1"), 0);
  // Another member may have a new primary, whose commits these standbys lack.
  const Answer strict = client.exec("SELECT count(*) FROM written");
  EXPECT_EQ(strict.sqlstate, "25006");
  EXPECT_NE(strict.detail.find("causal_reads = session"), std::string::npos) << strict.detail;
  client.must("PGPOOL SET causal_reads = session");
  // Each of these is the first use of its table.
  EXPECT_GT(weir.node_of(client, "SELECT count(*) FROM plain"), 0);
  const Answer extended = client.exec_params("SELECT v FROM wide WHERE id = $1", {"1"});
  EXPECT_TRUE(extended.ok()) << extended.text();
  client.must("BEGIN");
  client.must("SELECT count(*) FROM parted");
  client.must("COMMIT");
  // The lookup shows that these need the primary.
  EXPECT_EQ(client.exec("SELECT nextval('written_id_seq')").sqlstate, "25006");
  EXPECT_EQ(client.exec("SELECT * FROM no_such_table").sqlstate, "25006");
  weir.stop(SIGQUIT); // a slower stop would wait for etcd
}

TEST(IsolatedReadsTest, weights_that_are_all_zero_cause_a_notice) {
  const std::string notice = "every backend_weightN is 0";
  Pgweir weir(Cluster::shared(),
              {{"backend_weight0", "0"}, {"backend_weight1", "0"}, {"backend_weight2", "0"}});
  EXPECT_TRUE(weir.logged(notice));
  SpawnOptions check;
  check.argv = {weir.binary(), "--check-config", weir.config_file()};
  const Output output = run(check);
  EXPECT_EQ(output.code, 0);
  EXPECT_NE(output.out.find("notice: " + notice), std::string::npos) << output.out;

  weir.set("backend_weight0", "1");
  EXPECT_EQ(run(check).out.find(notice), std::string::npos);
}

} // namespace
} // namespace weir::test
