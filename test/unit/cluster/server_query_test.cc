#include "common/pgclient/server_query.h"

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <array>
#include <thread>

#include "common/base/unique_fd.h"

namespace weir::cluster {
namespace {

using namespace std::string_view_literals;

// Accepts a login and completes one statement. Then it is silent until the client leaves.
void answer_halfway(int listener) {
  const UniqueFd client(::accept4(listener, nullptr, nullptr, SOCK_CLOEXEC));
  const timeval patience{30, 0};
  ::setsockopt(client.get(), SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
  std::array<char, 1024> input{};
  for (const auto reply : {"R\0\0\0\10\0\0\0\0Z\0\0\0\5I"sv, "C\0\0\0\10SET\0"sv}) {
    ASSERT_GT(::recv(client.get(), input.data(), input.size(), 0), 0);
    ::send(client.get(), reply.data(), reply.size(), MSG_NOSIGNAL);
  }
  EXPECT_GE(::recv(client.get(), input.data(), input.size(), 0), 0);
}

TEST(ServerQueryDeadline, AppliesAfterTheFirstResult) {
  const UniqueFd listener(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  sockaddr_in address{AF_INET, 0, {htonl(INADDR_LOOPBACK)}, {}};
  socklen_t size = sizeof address;
  ASSERT_EQ(::bind(listener.get(), reinterpret_cast<sockaddr*>(&address), size), 0);
  ASSERT_EQ(::listen(listener.get(), 1), 0);
  ASSERT_EQ(::getsockname(listener.get(), reinterpret_cast<sockaddr*>(&address), &size), 0);
  const std::jthread server(answer_halfway, listener.get());
  ServerLogin login;
  login.address = "127.0.0.1";
  login.port = ntohs(address.sin_port);
  login.user = login.database = "any";
  EventLoop loop;
  ServerQuery query(loop, login);
  query.ask("SET a.b = 1; SELECT 1", Milliseconds(2000), [&](const Result<SqlRows>& rows) {
    EXPECT_EQ(rows ? "" : rows.error().message, "the server did not respond in time");
    loop.stop();
  });
  loop.run();
}

} // namespace
} // namespace weir::cluster
