// Two servers in one site, and one in another.
#include "test/support/replication_fixture.h"
#include "test/support/writers.h"

namespace weir::test {
namespace {

class SitesTest : public ReplicationFixture {
protected:
  void start_sites(Settings settings) {
    settings.insert({{"backend_site0", "'east'"},
                     {"backend_site1", "'east'"},
                     {"backend_site2", "'west'"},
                     {"auto_promote", "on"},
                     {"promote_delay", ""}});
    start(settings);
    expect_stored("n2");
    expect_status("data_loss", "none");
  }
  std::set<int> readers() const {
    std::set<int> nodes;
    for (int read = 0; read < 8; ++read) {
      Connection client(weir_->conninfo());
      nodes.insert(weir_->node_of(client, kCount));
    }
    return nodes;
  }
};

TEST_F(SitesTest, the_loss_of_the_primarys_site_loses_no_row) {
  sql(0, "CREATE TABLE rows (id text); ALTER TABLE rows OWNER TO app");
  start_sites({{"site", "'west'"}});
  Writers writers(weir_->conninfo(), "rows", 2, std::chrono::milliseconds(20));
  writers.expect_progress("the start");
  cluster_.freeze(0);
  cluster_.freeze(1);
  expect_logged("node 2 has replaced node 0");
  writers.expect_progress("the failover");
  writers.stop();
  std::printf("writes paused for %ld ms\n", static_cast<long>(writers.take_longest_gap().count()));
  EXPECT_EQ(writers.compare(cluster_.conninfo(2)), "");
  kill_together(0, 1);
}

TEST_F(SitesTest, reads_prefer_the_own_site_and_commits_the_other) {
  start_sites({{"site", "'west'"}});
  expect_reads_on(2);
  EXPECT_EQ(readers(), std::set<int>{2});
  EXPECT_TRUE(http_.replies("/api/v1/status", "\"site\":\"west\""));
  cluster_.stop(2);
  expect_reads_on(1);
  expect_stored("n1");
  expect_status("data_loss", "possible: a standby in the primary's site confirms commits");
  weir_->set("synchronous_mode", "strict");
  weir_->reload();
  expect_value(0, "SHOW synchronous_standby_names", "ANY 1 ( \"pgweir_no_standby\" )");
  cluster_.start(2);
  expect_stored("n2");
  EXPECT_TRUE(insert());
}

} // namespace
} // namespace weir::test
