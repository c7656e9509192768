// Without an authentication method, the server's trust in pgweir extends only to its own machine.
#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <sys/socket.h>

#include "common/base/unique_fd.h"
#include "test/support/ini_fixture.h"
#include "test/support/raw_client.h"

namespace weir::test {
namespace {

constexpr const char* kRefused = "28P01";
constexpr const char* kAdmitted = "admitted";
constexpr const char* kPrompted = "asked for a password";

struct ServerTrustTest : testing::Test {
  void start(Settings settings = {}, const std::string& passwords = {}) {
    settings.insert({"admin_users", "postgres"});
    weir.emplace(Cluster::shared(), settings, Pgweir::Unstarted{});
    weir->add_file("pool_passwd", passwords);
    weir->launch();
    ASSERT_TRUE(weir->wait_ready()) << weir->log();
  }

  // The first reply to `bytes` from that loopback address. The servers trust only 127.0.0.1.
  std::string reply_to(const char* source, const std::string& bytes) const {
    const UniqueFd fd(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    sockaddr_in address{};
    address.sin_family = AF_INET;
    ::inet_pton(AF_INET, source, &address.sin_addr);
    EXPECT_EQ(::bind(fd.get(), reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
    ::inet_pton(AF_INET, "127.0.0.1", &address.sin_addr);
    address.sin_port = htons(static_cast<std::uint16_t>(weir->port()));
    EXPECT_EQ(::connect(fd.get(), reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
    EXPECT_GT(::send(fd.get(), bytes.data(), bytes.size(), 0), 0);
    std::string reply(1000, '\0');
    EXPECT_GT(::recv(fd.get(), reply.data(), reply.size(), 0), 8);
    if (reply[0] == 'R') return reply[8] == 0 ? kAdmitted : kPrompted;
    return contains(reply, kRefused) ? kRefused : reply;
  }
  static std::string startup(const std::string& database = "app", msg::Parameters more = {}) {
    more.insert(more.end(), {{"user", "postgres"}, {"database", database}});
    return msg::startup(more);
  }

  std::optional<Pgweir> weir;
};

TEST_F(ServerTrustTest, another_address_is_refused_with_and_without_a_cached_verdict) {
  start();
  EXPECT_EQ(reply_to("127.0.0.9", startup("app", {{"replication", "true"}})), kRefused);
  for (const std::string& packet : {startup(), startup("pgweir")}) {
    EXPECT_EQ(reply_to("127.0.0.9", packet), kRefused);
    EXPECT_EQ(reply_to("127.0.0.1", packet), kAdmitted);
    EXPECT_EQ(reply_to("127.0.0.9", packet), kRefused);
  }
  EXPECT_TRUE(weir->logged("Require a password from pgweir's address in pg_hba.conf"));
  EXPECT_TRUE(Connection(weir->socket_conninfo()).ok());
}

TEST_F(ServerTrustTest, a_host_entry_is_no_way_in) {
  start(with_host_entry(Cluster::shared()));
  EXPECT_EQ(reply_to("127.0.0.1", startup()), kAdmitted);
  EXPECT_EQ(reply_to("127.0.0.9", startup()), kRefused);
}

// The server may have used peer authentication there.
TEST_F(ServerTrustTest, a_server_socket_admits_only_the_same_system_user_or_a_stored_password) {
  // Any node may check a login until the primary is known.
  const std::string folder = "'" + Cluster::shared().socket_folder() + "'";
  start(
      {{"backend_hostname0", folder}, {"backend_hostname1", folder}, {"backend_hostname2", folder}},
      "app:secret\n");
  EXPECT_TRUE(Connection(weir->socket_conninfo("postgres")).ok());
  EXPECT_EQ(reply_to("127.0.0.1", startup()), kRefused);
  EXPECT_FALSE(Connection(weir->conninfo("postgres") + " password=any").ok());
  EXPECT_FALSE(Connection(weir->conninfo()).ok());
  EXPECT_FALSE(Connection(weir->conninfo() + " password=wrong").ok());
  EXPECT_EQ(Connection(weir->conninfo() + " password=secret").value("SELECT current_user"), "app");
}

TEST_F(ServerTrustTest, a_load_balancer_and_its_client_must_both_be_local) {
  start({{"proxy_protocol_networks", "'127.0.0.0/8'"}});
  const auto from = [](const std::string& client) {
    return "PROXY TCP4 " + client + " 127.0.0.1 1234 5432\r\n" + startup();
  };
  EXPECT_EQ(reply_to("127.0.0.1", from("127.0.0.1")), kAdmitted);
  EXPECT_EQ(reply_to("127.0.0.1", from("192.0.2.1")), kRefused);
  EXPECT_EQ(reply_to("127.0.0.9", from("127.0.0.1")), kRefused);
  EXPECT_EQ(reply_to("127.0.0.1", "PROXY UNKNOWN\r\n" + startup()), kRefused);
}

} // namespace
} // namespace weir::test
