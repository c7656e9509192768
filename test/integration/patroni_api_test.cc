// patroni_urls with real servers and an imitated API. guarantees/patroni_test.cc has Patroni
// itself.
#include <fmt/format.h>

#include <filesystem>

#include "test/support/paths.h"
#include "test/support/replication_fixture.h"
#include "test/support/tls_files.h"

namespace weir::test {
namespace {

class PatroniApiTest : public ReplicationFixture {
protected:
  std::string member(int node, const std::string& role, const std::string& tags = "") const {
    return fmt::format(R"({{"name": "m{}", "role": "{}", "state": "running", "host": "127.0.0.1",
                           "port": {}, "tags": {{{}}}}})",
                       node, role, cluster_.port(node), tags);
  }
  void reply(const std::string& text) const {
    files_.write("next", text);
    std::filesystem::rename(files_.folder.path("next"), files_.folder.path("reply"));
  }
  void report(const std::vector<std::string>& members, bool paused = false) const {
    reply(fmt::format(R"({{"members": [{}], "pause": {}}})", fmt::join(members, ","), paused));
  }
  void report_leader(int leader) const {
    std::vector<std::string> members;
    members.reserve(kNodes);
    for (int node = 0; node < kNodes; ++node)
      members.push_back(member(node, node == leader ? "leader" : "replica"));
    report(members);
  }
  void start_api() {
    files_.write("api.py", read_file(source_dir() + "/test/support/patroni_api.py"));
    SpawnOptions how = files_.folder.command({"/usr/bin/python3", "api.py", port_});
    how.output = files_.folder.path("log");
    api_ = ChildProcess(how);
    expect_soon("the API listens",
                [&] { return std::filesystem::exists(files_.folder.path("listening")); });
  }
  // With the nodes in the file, their numbers are those of the cluster.
  void follow(Settings settings = {}) {
    start_api();
    settings.insert({"patroni_urls", "'127.0.0.1:" + port_ + "'"});
    start(settings);
  }
  static Settings without_nodes() {
    Settings settings;
    for (const char* id : {"0", "1", "2"}) {
      settings[fmt::format("backend_hostname{}", id)] = "";
      settings[fmt::format("backend_port{}", id)] = "";
    }
    return settings;
  }
  std::string warnings() const { return console("SHOW WARNINGS").text(); }
  void expect_warning(const std::string& part) const {
    EXPECT_TRUE(wait_until([&] { return warnings().contains(part); })) << part << warnings();
  }
  void expect_no_warning() const {
    EXPECT_TRUE(wait_until([&] { return console("SHOW WARNINGS").rows.empty(); })) << warnings();
  }
  void expect_write_on(int node) const {
    EXPECT_EQ(Connection(weir_->conninfo())
                  .value("INSERT INTO written(v) VALUES ('counted') RETURNING inet_server_port()"),
              std::to_string(cluster_.port(node)));
  }

  TlsFiles files_;
  const std::string port_ = std::to_string(reserve_port());
  ChildProcess api_;
};

TEST_F(PatroniApiTest, members_join_are_drained_by_their_tag_and_outlast_a_restart) {
  report({member(0, "leader")});
  follow(without_nodes());
  expect_logged("node 0 is the primary");
  expect_write_on(0);
  report({member(0, "leader"), member(1, "replica")});
  expect_reads_on(1);

  report({member(0, "leader"), member(1, "replica", R"("noloadbalance": true)")});
  expect_reason(1, "noloadbalance");
  Connection client(weir_->conninfo());
  for (int i = 0; i < 10; ++i) EXPECT_EQ(weir_->node_of(client, kCount), 0);
  report({member(0, "leader"), member(1, "replica")});
  expect_reads_on(1);

  api_.kill_and_reap();
  weir_->stop();
  weir_->start();
  expect_warning("patroni_silent");
  expect_write_on(0);
  expect_reads_on(1);
}

TEST_F(PatroniApiTest, a_member_that_cannot_be_checked_is_reported) {
  cluster_.stop(1);
  report({member(0, "leader"), member(1, "replica")});
  follow(without_nodes());
  expect_logged("node 0 is the primary");
  expect_warning("Patroni's member m1 runs, but is not a node");
  cluster_.start(1);
  expect_no_warning();
}

TEST_F(PatroniApiTest, the_reader_port_refuses_logins_while_every_replica_is_drained) {
  const std::string drained = R"("noloadbalance": true)";
  report({member(0, "leader"), member(1, "replica", drained), member(2, "replica", drained)});
  const std::string port = std::to_string(reserve_port());
  follow({{"standby_port", port}});
  const auto log_in = [&] { return Connection(weir_->conninfo() + " port=" + port).error(); };
  expect_soon("the refusal", [&] { return log_in().contains("no standby is available"); });
  report_leader(0);
  expect_soon("a login", [&] { return log_in().empty(); });
}

TEST_F(PatroniApiTest, doctor_tries_the_addresses_that_the_members_have_published) {
  std::string leader = member(0, "leader");
  leader.insert(1, fmt::format(R"("api_url": "http://127.0.0.1:{}/patroni", )", port_));
  report({leader});
  follow(without_nodes());
  expect_logged("node 0 is the primary");
  weir_->set("patroni_urls", fmt::format("'127.0.0.1:{}'", reserve_port()));
  weir_->reload();
  expect_soon("its finding", [&] { return doctor().contains("the leader is m0"); });
}

TEST_F(PatroniApiTest, only_the_leader_gets_writes) {
  report_leader(0);
  follow();
  expect_write_on(0);
  cluster_.promote(1);
  expect_warning("second_primary");
  expect_write_on(0);

  cluster_.stop(0);
  expect_warning("no_primary");
  report_leader(2);
  expect_logged("Patroni's leader is m2");
  cluster_.promote(2);
  expect_write_on(2);
  EXPECT_EQ(sql(1, kCount), "1");
}

TEST_F(PatroniApiTest, the_last_view_stays_while_replies_are_invalid) {
  report_leader(0);
  follow();
  expect_logged("Patroni's leader is m0");
  reply("<html>");
  expect_warning("not JSON");
  reply(std::string(2'000'000, ' '));
  expect_soon("a long reply is refused", [&] { return !warnings().contains("not JSON"); });
  EXPECT_TRUE(has_text(warnings(), "too large"));
  files_.write("hang", "");
  expect_warning("did not answer");
  cluster_.promote(1);
  expect_warning("second_primary");
  expect_write_on(0);

  report_leader(0);
  std::filesystem::remove(files_.folder.path("hang"));
  expect_logged("Patroni's API answers again");
}

TEST_F(PatroniApiTest, only_patronictl_pauses_the_failover) {
  report_leader(0);
  follow();
  EXPECT_TRUE(has_text(console("PAUSE FAILOVER").message, "patronictl pause"));
  ASSERT_TRUE(console("PAUSE").ok());
  EXPECT_EQ(failover_status(*weir_, "automatic_promotion"), "off");
  ASSERT_TRUE(console("RESUME").ok());
  report({member(0, "leader"), member(1, "replica"), member(2, "replica")}, true);
  expect_warning("patronictl resume");
  expect_status("automatic_promotion", "paused");
}

TEST_F(PatroniApiTest, tls_and_basic_authentication) {
  files_.install("api", files_.ca.issue_for_loopback());
  files_.write("login", "weir:p@ss");
  report_leader(0);
  follow({{"patroni_urls", "'https://weir:wrong@127.0.0.1:" + port_ + "'"},
          {"patroni_cert_file", files_.quoted("proxy.crt")},
          {"patroni_key_file", files_.quoted("proxy.key")}});
  expect_warning("certificate");
  weir_->set("patroni_ca_file", files_.quoted("ca.crt"));
  weir_->reload();
  expect_warning("refused patroni_user or patroni_password");
  weir_->set("patroni_urls", "'https://weir:p%40ss@127.0.0.1:" + port_ + "'");
  weir_->reload();
  expect_no_warning();
  for (const std::string& text : {console("SHOW CONFIG").text(), weir_->log()})
    EXPECT_FALSE(text.contains("p%40ss") || text.contains("p@ss"));
}

TEST_F(PatroniApiTest, without_the_api_a_standby_that_is_no_node_is_reported) {
  const Connection patroni(cluster_.conninfo(0, "postgres") + " application_name=Patroni");
  start({{"backend_hostname2", ""}, {"backend_port2", ""}});
  expect_warning("standby_unlisted");
  cluster_.stop(2);
  expect_no_warning();
}

} // namespace
} // namespace weir::test
