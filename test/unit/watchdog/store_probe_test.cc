#include "watchdog/store_probe.h"

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>

namespace weir::watchdog {
namespace {

int bound_port(const UniqueFd& socket) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  if (::bind(socket.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) != 0) return -1;
  socklen_t size = sizeof address;
  ::getsockname(socket.get(), reinterpret_cast<sockaddr*>(&address), &size);
  return ntohs(address.sin_port);
}

TEST(store_probe, tells_who_listens) {
  const UniqueFd open(::socket(AF_INET, SOCK_STREAM, 0));
  // keeps its port to itself, and does not listen
  const UniqueFd closed(::socket(AF_INET, SOCK_STREAM, 0));
  const int there = bound_port(open);
  const int gone = bound_port(closed);
  ASSERT_EQ(::listen(open.get(), 5), 0);
  EventLoop loop;
  StoreProbe probe(loop, {{"127.0.0.1", there}, {"127.0.0.1", gone}, {"no.such.host.invalid", 1}});
  const std::vector<StoreMember> expected{StoreMember::There, StoreMember::Gone,
                                          StoreMember::Silent};
  Timer look;
  const Monotonic limit = monotonic_now() + std::chrono::seconds(20);
  look.set(loop, [&] {
    probe.look();
    if (probe.members() == expected || monotonic_now() > limit) return loop.stop();
    look.arm(Milliseconds(10));
  });
  look.arm(Milliseconds(0));
  loop.run();
  EXPECT_EQ(probe.members(), expected);
  probe.forget();
  EXPECT_EQ(probe.members(), std::vector<StoreMember>(3, StoreMember::Silent));
}

} // namespace
} // namespace weir::watchdog
