// Sessions and the components of a child, without a server.
#include <gtest/gtest.h>

#include "common/wire/encode.h"
#include "test/unit/child/session_fixture.h"

namespace weir::child {
namespace {

using WorkerTest = SessionFixture;

std::string console_startup() {
  std::string packet;
  wire::encode_startup(packet, ParameterList{{"user", "ann"}, {"database", "pgweir"}});
  return packet;
}

TEST_F(WorkerTest, ALoginMayArriveByteByByte) {
  configure("auth_type = plain\nadmin_users = ann\n", "ann:secret");
  std::string bytes = console_startup();
  wire::encode_password(bytes, "secret");
  const UniqueFd client = connect();
  std::string reply;
  for (const char byte : bytes) {
    EXPECT_EQ(row().unauthenticated, 1U);
    reply = exchange(client, std::string(1, byte));
  }
  EXPECT_TRUE(reply.ends_with(std::string_view("Z\0\0\0\5I", 6)));
  EXPECT_EQ(row().unauthenticated, 0U);
}

TEST_F(WorkerTest, AnOversizePasswordIsRefusedFromItsHeader) {
  configure("auth_type = scram-sha-256\n");
  const UniqueFd client = connect();
  EXPECT_TRUE(exchange(client, console_startup()).starts_with('R'));
  EXPECT_NE(exchange(client, std::string_view("p\0\0\x40\0", 5)).find("08P01"), std::string::npos);
  EXPECT_EQ(worker().sessions().size(), 0U);
  EXPECT_EQ(row().unauthenticated, 0U);
}

TEST_F(WorkerTest, LoginFactsExpireOnlyWithoutClientsAndConnections) {
  Runtime runtime(configure(""));
  LoginCache cache(
      runtime, worker().services().groups, [](const LoginInfo&) {}, [](const LoginInfo&) {});
  const LoginInfoPtr client(&cache.entry({"db", "connected"}));
  cache.entry({"db", "pooled"});
  cache.entry({"db", "unused"});
  const auto release = [](const DatabaseTarget& target) { return target.user != "pooled"; };
  cache.expire(runtime.loop().now(), release);
  EXPECT_TRUE(cache.has_user("unused"));
  cache.expire(runtime.loop().now() + LoginCache::kUnusedLifetime, release);
  EXPECT_FALSE(cache.has_user("unused"));
  EXPECT_TRUE(cache.has_user("connected") && cache.has_user("pooled"));
}

TEST(WaitQueue, WakesInOrderAndSkipsRemovedWaiters) {
  struct Callback final : Waiter {
    std::function<void()> run;
    void resume_parked() override { run(); }
  };
  EventLoop loop;
  WaitQueue queue(loop);
  std::array<Callback, 3> waiters;
  std::string order;
  for (std::size_t i = 0; i < waiters.size(); ++i) {
    waiters[i].run = [&, i] {
      order += std::to_string(i);
      queue.remove(waiters[1]);
    };
    queue.wait(waiters[i]);
  }
  queue.wait(waiters[0]);
  queue.wake();
  EXPECT_EQ(order, "02");
}

} // namespace
} // namespace weir::child
