// The watchdog reaches an etcd that listens on only the second address of its host name.
#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <sys/socket.h>

#include <functional>
#include <optional>
#include <string>

#include "common/etcd/http_client.h"
#include "test/support/network.h"
#include "test/support/private_names.h"
#include "test/support/wait.h"
#include "watchdog/store_probe.h"

namespace weir::watchdog {
namespace {

class NextAddressTest : public testing::Test {
protected:
  static constexpr int kPort = 2379; // in the test's own network

  void SetUp() override {
    if (const std::string why = test::Network::why_not(); !why.empty()) GTEST_SKIP() << why;
    names_.emplace();
    names_->set_hosts("127.0.0.2 etcd.test\n127.0.0.3 etcd.test\n");
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(kPort);
    inet_pton(AF_INET, "127.0.0.3", &address.sin_addr);
    listener_.reset(socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    ASSERT_EQ(bind(listener_.get(), reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
    ASSERT_EQ(listen(listener_.get(), SOMAXCONN), 0);
  }
  bool run_until(const std::function<bool()>& condition) {
    Timer tick;
    tick.set(loop_, [] {});
    return test::wait_until([&] {
      tick.arm(Milliseconds(1));
      loop_.turn();
      return condition();
    });
  }
  // Whether one request arrives at the listener before it ends.
  bool request_arrives(HttpClient& client, Milliseconds limit) {
    bool ended = false;
    bool arrived = false;
    const HttpClient::Id id = client.call({"etcd.test", kPort}, {.path = "/", .limit = limit},
                                          [&](const HttpAnswer&) { ended = true; });
    run_until([&] {
      arrived = UniqueFd(accept(listener_.get(), nullptr, nullptr)).valid();
      return arrived || ended;
    });
    client.cancel(id);
    return arrived;
  }

  std::optional<test::PrivateNames> names_;
  EventLoop loop_;
  UniqueFd listener_;
};

TEST_F(NextAddressTest, ARefusedRequestGoesToTheNextAddress) {
  HttpClient client(loop_);
  EXPECT_TRUE(request_arrives(client, test::kPatience));
}

TEST_F(NextAddressTest, TheRequestAfterASilentConnectGoesToTheNextAddress) {
  test::PrivateNames::drop_connects("127.0.0.2");
  HttpClient client(loop_);
  EXPECT_FALSE(request_arrives(client, Milliseconds(100)));
  EXPECT_TRUE(test::wait_until([&] { return request_arrives(client, Milliseconds(100)); }));
}

TEST_F(NextAddressTest, AMemberIsGoneOnlyIfAllItsAddressesRefuse) {
  // Two addresses take two turns of the loop, which must fit between two looks.
  StoreProbe probe(loop_, {{"etcd.test", kPort}});
  const auto member = [&] {
    probe.look();
    return probe.members().front();
  };
  ASSERT_TRUE(run_until([&] { return member() != StoreMember::Silent; }));
  EXPECT_EQ(probe.members().front(), StoreMember::There);
  listener_.reset();
  EXPECT_TRUE(run_until([&] { return member() == StoreMember::Gone; }));
}

} // namespace
} // namespace weir::watchdog
