// Watchdog members on machines of their own, with a VIP. One more machine has the three servers and
// the clients; the test's thread runs there. The test fails if two members ever have the VIP.
#pragma once

#include <gtest/gtest.h>

#include <cstdio>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "test/support/paths.h"
#include "test/support/pgweir.h"
#include "test/support/service_probe.h"
#include "test/support/vip_observer.h"

namespace weir::test {

class VipFixture : public testing::Test {
protected:
  static constexpr std::chrono::seconds kLong{90}; // times are printed, not judged

  void SetUp() override {
    if (const std::string why = Network::why_not(); !why.empty()) GTEST_SKIP() << why;
  }
  void TearDown() override {
    for (const auto& one : weirs_) {
      // Release 0.10.0 logs that falsely when it starts, and is what the upgrade tests begin with.
      const std::string log = one->log();
      const std::size_t start = log.find("version " + project_version());
      EXPECT_EQ(log.find("The disk of member 0 is full", start), log.npos);
    }
    if (observer_ == nullptr) return;
    EXPECT_EQ(observer_->most(), 1) << "holders of the VIP at one time";
  }

  // make() calls it before any member starts.
  virtual void prepare_servers() {}

  void make(int members, Settings settings = {}) {
    network_ = std::make_unique<Network>(members + 1);
    inside_ = std::make_unique<InNetwork>(network_->fd(members));
    for (int machine = 0; vip_.find(':') != std::string::npos && machine <= members; ++machine)
      network_->run(machine,
                    "ip addr add fd77::" + std::to_string(machine + 1) + "/64 dev eth0 nodad");
    cluster_ = std::make_unique<Cluster>(Cluster::Listen::Network);
    prepare_servers();
    settings.insert({{"listen_addresses", "'*'"},
                     {"port", "9999"},
                     {"use_watchdog", "on"},
                     {"wd_authkey", "'a secret of the tests'"},
                     {"delegate_ip", "'" + vip_ + "'"},
                     {"auth_type", "trust"}, // the clients are on another machine
                     {"admin_users", "'app'"},
                     {"auto_promote", "on"},
                     {"synchronous_mode", "off"},
                     {"recovery_user", "'postgres'"},
                     {"health_check_timeout", "3"},
                     {"log_per_node_statement", "off"},
                     {"pool_mode", "transaction"},
                     {"arping_path", "'/nonexistent'"}});
    for (int node = 0; node < kNodes; ++node)
      settings["backend_hostname" + std::to_string(node)] = "'" + Network::address(members) + "'";
    for (int id = 0; id < members; ++id)
      settings["hostname" + std::to_string(id)] = "'" + Network::address(id) + "'";
    for (int id = 0; id < members; ++id) {
      weirs_.push_back(std::make_unique<Pgweir>(*cluster_, settings, Pgweir::Unstarted{}));
      weirs_.back()->add_file("pgpool_node_id", std::to_string(id) + "\n");
    }
    if (witness_ >= 0) weir(witness_).set("wd_role", "witness");
    observer_ = std::make_unique<VipObserver>(*network_, members, vip_);
    for (int id = 0; id < members; ++id) start(id);
    probe_ = std::make_unique<ServiceProbe>(conninfo(vip_));
    expect_served("the start");
    expect_all_present();
  }

  Pgweir& weir(int id) { return *weirs_.at(static_cast<std::size_t>(id)); }
  int members() const { return static_cast<int>(weirs_.size()); }
  static std::string conninfo(const std::string& host, const std::string& database = "app") {
    return "host=" + host + " port=9999 user=app dbname=" + database +
           " sslmode=disable gssencmode=disable connect_timeout=5 keepalives_idle=1 keepalives_interval=1"
           " tcp_user_timeout=4000";
  }
  static Answer console(int id, const std::string& command) {
    return Connection(conninfo(Network::address(id), "pgweir")).exec(command);
  }
  std::string sql(int node, const std::string& text) const {
    return Connection(cluster_->conninfo(node, "postgres")).exec(text).value();
  }

  void start(int id) {
    SpawnOptions how;
    how.sets_addresses = true;
    network_->plug(id);
    weir(id).launch({}, network_->in(id, how));
  }
  // Reaches pgweir and its etcd.
  void signal_machine(int id, int number) {
    for (const pid_t pid : process_tree(weir(id).pid())) ::kill(pid, number);
  }
  void crash(int id) {
    signal_machine(id, SIGKILL);
    weir(id).wait_end();
    std::filesystem::remove(weir(id).pid_file());
  }
  void power_off(int id) {
    network_->unplug(id);
    crash(id);
  }

  int holder() {
    int found = -1;
    expect_soon(
        "a member has the VIP", [&] { return (found = observer_->holder()) >= 0; }, kLong);
    return std::max(found, 0);
  }
  void expect_served(const std::string& after) {
    const int before = probe_->served();
    expect_soon(
        "clients are served after " + after, [&] { return probe_->served() > before + 2; }, kLong);
    std::printf("%s: %.2f s without service\n", after.c_str(), probe_->longest_pause());
  }
  void expect_takeover(int from, const std::string& after) {
    expect_soon(
        "another member has the VIP after " + after,
        [&] { return observer_->holder() >= 0 && observer_->holder() != from; }, kLong);
    expect_served(after);
  }
  void expect_all_present() {
    const int proxies = members() - (witness_ >= 0 ? 1 : 0);
    for (int id = 0; id < proxies; ++id) {
      expect_soon(
          "member " + std::to_string(id) + " sees all others",
          [&] {
            int leaders = 0;
            int standbys = 0;
            for (const Row& row : console(id, "SHOW POOL_WATCHDOG").rows) {
              leaders += row.at(4) == "LEADER" ? 1 : 0;
              standbys += row.at(4) == "STANDBY" ? 1 : 0;
            }
            return leaders == 1 && standbys == proxies - 1;
          },
          kLong);
    }
  }

  std::string vip_ = Network::free_address(0);
  int witness_ = -1; // the last member, if it is one
  std::unique_ptr<Network> network_;
  std::unique_ptr<InNetwork> inside_;
  std::unique_ptr<Cluster> cluster_;
  std::vector<std::unique_ptr<Pgweir>> weirs_;
  std::unique_ptr<VipObserver> observer_;
  std::unique_ptr<ServiceProbe> probe_;
};

} // namespace weir::test
