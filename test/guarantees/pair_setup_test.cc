// "pgweir init --members" and "pgweir install" make a pair that serves verified TLS on its VIP.
#include "test/support/vip_fixture.h"

namespace weir::test {
namespace {

namespace fs = std::filesystem;

class PairSetupTest : public VipFixture {
protected:
  Output shell(int machine, const std::string& script) {
    SpawnOptions how;
    how.argv = {"/bin/sh", "-c", script, weir(machine).binary()};
    how.folder = weir(machine).folder();
    return run(network_->in(machine, how));
  }
};

TEST_F(PairSetupTest, init_and_install_make_a_secure_pair) {
  network_ = std::make_unique<Network>(3);
  inside_ = std::make_unique<InNetwork>(network_->fd(2));
  cluster_ = std::make_unique<Cluster>(Cluster::Listen::Network);
  sql(0, "ALTER ROLE app PASSWORD 'secret'");
  for (int id = 0; id < 2; ++id) {
    weirs_.push_back(std::make_unique<Pgweir>(*cluster_, Settings{}, Pgweir::Unstarted{}));
    fs::remove(weir(id).config_file());
  }
  const std::string init = R"("$0" init -f pgweir.conf --auto-promote --apply )"
                           "'user=postgres dbname=app host=" +
                           Network::address(2) + " port=" + std::to_string(cluster_->port(0)) +
                           "' --vip " + vip_;
  EXPECT_EQ(shell(0, init + " --members 192.0.2.1,192.0.2.2").code, 1);
  const Output made =
      shell(0, init + " --members " + Network::address(0) + "," + Network::address(1));
  ASSERT_EQ(made.code, 0) << made.out;
  // Both members share this machine's file system.
  const std::string exported = R"("$0" export -f )" + weir(0).config_file();
  ASSERT_EQ(
      shell(
          0,
          R"(printf "work_dir = '.'\npcp_socket_dir = ''\nunix_socket_directories = ''\n" >> pgweir.conf)")
          .code,
      0);
  const std::string install = exported + R"( | "$0" install --directory .)";
  const Output installed = shell(1, install);
  ASSERT_EQ(installed.code, 0) << installed.out;
  EXPECT_EQ(read_file(weir(1).folder() + "/pgpool_node_id"), "1\n");
  for (const char* file : {"/pgweir.conf", "/pool_passwd", "/pgweir.key", "/rejoin.conf"}) {
    for (int id = 0; id < 2; ++id)
      EXPECT_EQ(fs::status(weir(id).folder() + file).permissions(),
                fs::perms::owner_read | fs::perms::owner_write)
          << file;
  }

  observer_ = std::make_unique<VipObserver>(*network_, 2, vip_);
  for (int id = 0; id < 2; ++id) start(id);
  const std::string login =
      "port=9999 user=app password=secret dbname=app connect_timeout=2 host=" + vip_;
  const std::string verified =
      login + " sslmode=verify-full sslrootcert=" + weir(0).folder() + "/pgweir-ca.crt";
  for (int round = 0; round < 2; ++round) {
    expect_soon(
        "the VIP serves", [&] { return Connection(verified).exec("SELECT 1").ok(); }, kLong);
    EXPECT_FALSE(Connection(login + " sslmode=disable").ok());
    weir(holder()).stop();
  }

  EXPECT_EQ(shell(1, R"("$0" replace-member 1 192.0.2.9 -f pgweir.conf)").code, 1);
  ASSERT_EQ(shell(1, R"("$0" replace-member 0 192.0.2.9 -f pgweir.conf)").code, 0);
  const auto names = [&](const std::string& address) {
    return shell(1, "openssl verify -CAfile pgweir-ca.crt -verify_ip " + address + " pgweir.crt")
               .code == 0;
  };
  EXPECT_TRUE(names("192.0.2.9") && names(vip_) && names(Network::address(1)));
  EXPECT_FALSE(names(Network::address(0)));

  weir(1).add_file("pool_passwd", "changed");
  EXPECT_EQ(shell(1, install).code, 1);
  EXPECT_EQ(read_file(weir(1).folder() + "/pool_passwd"), "changed");
}

} // namespace
} // namespace weir::test
