#include "common/pgclient/server_query.h"

#include <dlfcn.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <array>
#include <thread>

#include "common/base/unique_fd.h"

// How many more nulls libpq returns in a pipeline, as one before 15.6 does after two errors.
static int& stuck_results() {
  static int count = 0;
  return count;
}

extern "C" PGresult* PQgetResult(PGconn* conn) { // NOLINT(readability-identifier-naming)
  static const auto real =
      reinterpret_cast<decltype(&PQgetResult)>(::dlsym(RTLD_NEXT, "PQgetResult"));
  const bool is_stuck = stuck_results() > 0 && PQpipelineStatus(conn) != PQ_PIPELINE_OFF;
  stuck_results() -= is_stuck ? 1 : 0;
  return is_stuck ? nullptr : real(conn);
}

namespace weir::cluster {
namespace {

using namespace std::string_view_literals;

// Accepts a login, and answers each further request with the next of its replies. Then it is silent
// until the client leaves.
class ServerQueryTest : public testing::Test {
protected:
  ServerLogin serve(std::vector<std::string_view> replies) {
    sockaddr_in address{AF_INET, 0, {htonl(INADDR_LOOPBACK)}, {}};
    socklen_t size = sizeof address;
    auto* raw = reinterpret_cast<sockaddr*>(&address);
    EXPECT_TRUE(::bind(listener_.get(), raw, size) == 0 && ::listen(listener_.get(), 1) == 0 &&
                ::getsockname(listener_.get(), raw, &size) == 0);
    replies.insert(replies.begin(), "R\0\0\0\10\0\0\0\0Z\0\0\0\5I"sv);
    server_ = std::jthread([this, replies] { answer(replies); });
    ServerLogin login;
    login.address = "127.0.0.1";
    login.port = ntohs(address.sin_port);
    login.user = login.database = "any";
    return login;
  }
  ServerQuery::Done expect_error(const char* message) {
    return [this, message](const Result<SqlRows>& rows) {
      EXPECT_EQ(rows ? "" : rows.error().message, message);
      loop_.stop();
    };
  }

  EventLoop loop_;

private:
  void answer(const std::vector<std::string_view>& replies) const {
    const UniqueFd client(::accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC));
    const timeval patience{30, 0};
    ::setsockopt(client.get(), SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
    std::array<char, 1024> input{};
    for (const std::string_view reply : replies) {
      ASSERT_GT(::recv(client.get(), input.data(), input.size(), 0), 0);
      ::send(client.get(), reply.data(), reply.size(), MSG_NOSIGNAL);
    }
    EXPECT_GE(::recv(client.get(), input.data(), input.size(), 0), 0);
  }

  UniqueFd listener_{::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
  std::jthread server_;
};

TEST_F(ServerQueryTest, TheDeadlineAppliesAfterTheFirstResult) {
  ServerQuery query(loop_, serve({"C\0\0\0\10SET\0"sv}));
  query.ask("SET a.b = 1; SELECT 1", Milliseconds(2000),
            expect_error("the server did not respond in time"));
  loop_.run();
}

TEST_F(ServerQueryTest, AStuckPipelineIsALostConnection) {
  // The row has the process ID of a login without BackendKeyData, so the session is its own.
  constexpr auto kOwnSession = "T\0\0\0\31\0\1\0\0\0\0\0\0\0\0\0\0\31\377\377\377\377\377\377\0\0"
                               "D\0\0\0\13\0\1\0\0\0\0010C\0\0\0\15SELECT 1\0Z\0\0\0\5I"sv;
  ServerQuery query(loop_,
                    serve({kOwnSession, "C\0\0\0\10SET\0Z\0\0\0\5I"sv, "1\0\0\0\4Z\0\0\0\5I"sv,
                           "2\0\0\0\4n\0\0\0\4C\0\0\0\10SET\0Z\0\0\0\5I"sv}));
  stuck_results() = 1000;
  query.ask_prepared("SELECT 1", Milliseconds(30'000), expect_error("the connection was lost"));
  loop_.run();
  EXPECT_EQ(std::exchange(stuck_results(), 0), 998);
}

} // namespace
} // namespace weir::cluster
