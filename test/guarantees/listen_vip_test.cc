// A listen address that comes to the machine only after the start.
#include "test/support/ini_fixture.h"
#include "test/support/network.h"

namespace weir::test {
namespace {

class ListenVipTest : public testing::Test {
protected:
  void SetUp() override {
    if (const std::string why = Network::why_not(); !why.empty()) GTEST_SKIP() << why;
    network_ = std::make_unique<Network>(1);
    inside_ = std::make_unique<InNetwork>(network_->fd(0));
    cluster_ = std::make_unique<Cluster>();
  }
  void expect_service_on_vip(const Pgweir& weir) const {
    network_->run(0, "ip addr add " + vip_ + "/32 dev eth0");
    EXPECT_EQ(Connection(weir.conninfo() + " host=" + vip_).value("SELECT 1"), "1");
  }

  const std::string vip_ = Network::free_address(0);
  std::unique_ptr<Network> network_;
  std::unique_ptr<InNetwork> inside_;
  std::unique_ptr<Cluster> cluster_;
};

TEST_F(ListenVipTest, only_delegate_ip_may_be_absent) {
  Pgweir weir(*cluster_, {{"listen_addresses", "'127.0.0.1," + vip_ + "'"}, {"auth_type", "trust"}},
              Pgweir::Unstarted{});
  weir.launch();
  EXPECT_FALSE(weir.wait_ready());
  EXPECT_TRUE(weir.logged("cannot listen on " + vip_));
  weir.set("delegate_ip", "'" + vip_ + "'");
  weir.start();
  expect_service_on_vip(weir);
}

TEST_F(ListenVipTest, a_pgbouncer_ini_serves_on_any_address_that_arrives) {
  const IniPgweir weir(*cluster_, "app = @0", "listen_addr = 127.0.0.1," + vip_);
  EXPECT_TRUE(weir.logged(vip_ + " is not an address of this machine"));
  expect_service_on_vip(weir);
}

} // namespace
} // namespace weir::test
