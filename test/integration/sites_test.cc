// Two servers in one site, and one in another.
#include "test/support/replication_fixture.h"
#include "test/support/scoped_folder.h"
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
  void give_standbys_one_name() const {
    for (const int node : {1, 2}) {
      configure(node, "primary_conninfo",
                "host=127.0.0.1 user=postgres application_name=same port=" +
                    std::to_string(cluster_.port(0)));
    }
    expect_value(0, "SELECT count(*) FROM pg_stat_replication WHERE application_name = 'same'",
                 "2");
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

// Until pgweir has renamed them, the standbys have the same name.
TEST_F(SitesTest, init_and_doctor_know_them) {
  give_standbys_one_name();
  const ScopedFolder folder("sites");
  const std::string file = folder.path("pgweir.conf");
  const auto pgweir = [&](std::vector<std::string> arguments) {
    arguments.insert(arguments.begin(), {program_under_test(), "-f", file});
    return run({.argv = std::move(arguments), .folder = folder.path()});
  };
  const auto port = [this](int node) { return std::to_string(cluster_.port(node)); };
  const auto init = [&](const std::string& sites) {
    return pgweir({"init", "--apply", "--auto-promote", "--site", "west", "--node-sites", sites,
                   "user=postgres dbname=app host=127.0.0.1,127.0.0.1,127.0.0.1 port=" + port(0) +
                       "," + port(1) + "," + port(2)});
  };
  const std::string west = "127.0.0.1:" + port(2) + "=west";
  EXPECT_TRUE(has_text(init(west).out, "gives no site to 127.0.0.1:" + port(0)));
  const Output made = init("127.0.0.1=east," + west);
  ASSERT_EQ(made.code, 0) << made.out;
  cluster_.wait_replayed();
  const Output checked = pgweir({"doctor"});
  EXPECT_TRUE(has_text(checked.out, "node 2"));
  EXPECT_FALSE(has_text(checked.out, " site")) << checked.out;

  write_file(file, read_file(file) + "backend_hostname3 = '127.0.0.1'\nbackend_port3 = 1\n");
  EXPECT_TRUE(has_text(pgweir({"doctor"}).out, "backend_site3 is not set"));
}

TEST_F(SitesTest, the_status_names_a_standby_that_cannot_get_its_own_name) {
  give_standbys_one_name();
  sql(0, "GRANT EXECUTE ON FUNCTION pg_promote TO weir_check");
  start({{"auto_promote", "on"}, {"recovery_user", "'weir_check'"}});
  expect_status("detail", "synchronous_mode does not work: node");
}

} // namespace
} // namespace weir::test
