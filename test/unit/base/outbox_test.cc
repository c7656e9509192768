#include "common/base/io/outbox.h"

#include <gtest/gtest.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>

#include <array>
#include <list>
#include <optional>
#include <string>

#include "common/base/io/stream.h"
#include "test/unit/socket_pair.h"

namespace weir {
namespace {

struct Pair final : StreamHandler {
  explicit Pair(EventLoop& loop) {
    SocketPair sockets;
    stream.emplace(loop, std::move(sockets.near), *this);
    peer = std::move(sockets.far);
  }
  void on_readable() override {}
  void on_drained() override {}
  void soon(const std::string& text) {
    stream->write_soon(as_bytes(text));
    written += text;
  }
  const std::string& received() {
    std::array<char, 4096> bytes{};
    for (ssize_t count = 0; (count = ::recv(peer.get(), bytes.data(), bytes.size(), 0)) > 0;)
      read.append(bytes.data(), static_cast<std::size_t>(count));
    return read;
  }

  std::optional<Stream> stream;
  UniqueFd peer;
  std::string written;
  std::string read;
};

// Exits with 0 if two streams get their bytes under a seccomp filter for this system call.
[[noreturn]] void write_under_filter(std::uint32_t call, std::uint32_t action) {
  std::array<sock_filter, 4> code{{{BPF_LD | BPF_W | BPF_ABS, 0, 0, offsetof(seccomp_data, nr)},
                                   {BPF_JMP | BPF_JEQ | BPF_K, 0, 1, call},
                                   {BPF_RET | BPF_K, 0, 0, action},
                                   {BPF_RET | BPF_K, 0, 0, SECCOMP_RET_ALLOW}}};
  const sock_fprog program{code.size(), code.data()};
  if (::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 ||
      ::prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) != 0)
    ::_exit(2);
  EventLoop loop;
  static_cast<void>(loop.use_io_uring());
  Pair first(loop);
  Pair second(loop);
  first.soon("one");
  second.soon("two");
  loop.outbox().send();
  ::_exit(first.received() == "one" && second.received() == "two" ? 0 : 1);
}

TEST(OutboxDeathTest, a_seccomp_filter_leads_to_plain_writes) {
  const std::array<std::uint32_t, 3> actions{SECCOMP_RET_KILL_PROCESS, SECCOMP_RET_TRAP,
                                             SECCOMP_RET_ERRNO | EPERM};
  for (const std::uint32_t action : actions) {
    EXPECT_EXIT(write_under_filter(SYS_io_uring_setup, action), testing::ExitedWithCode(0), "");
    EXPECT_EXIT(write_under_filter(SYS_io_uring_enter, action), testing::ExitedWithCode(0), "");
  }
}

// With and without io_uring.
class OutboxTest : public testing::TestWithParam<bool> {
protected:
  void SetUp() override {
    if (GetParam() && !loop_.use_io_uring()) GTEST_SKIP() << "this system has no io_uring";
  }
  void turn() {
    loop_.defer([] {});
    loop_.turn();
  }
  EventLoop loop_;
};

TEST_P(OutboxTest, each_gets_its_own_by_the_end_of_the_turn) {
  std::list<Pair> pairs;
  for (int i = 0; i < 70; ++i) pairs.emplace_back(loop_).soon("for " + std::to_string(i));
  EXPECT_EQ(pairs.back().received().empty(), GetParam());
  turn();
  for (Pair& pair : pairs) EXPECT_EQ(pair.received(), pair.written);
}

TEST_P(OutboxTest, consecutive_writes_to_one_stream_keep_the_batch_together) {
  Pair first(loop_);
  Pair second(loop_);
  first.soon("a");
  second.soon("b");
  second.soon("c");
  EXPECT_EQ(first.received().empty(), GetParam());
  first.soon("d");
  first.soon(std::string(4096, 'e'));
  turn();
  EXPECT_EQ(first.received(), first.written);
  EXPECT_EQ(second.received(), "bc");
}

TEST_P(OutboxTest, nothing_overtakes_it) {
  Pair pair(loop_);
  pair.soon("a");
  pair.stream->write("b");
  pair.soon("c");
  pair.stream->cork();
  pair.soon("d");
  pair.stream->uncork();
  pair.stream.reset();
  EXPECT_EQ(pair.received(), "abcd");
}

TEST_P(OutboxTest, who_does_not_read_or_is_gone_holds_up_nobody) {
  Pair slow(loop_);
  Pair gone(loop_);
  Pair well(loop_);
  gone.peer.reset();
  for (int i = 0; slow.stream->pending() < 10'000; ++i) {
    for (Pair* pair : {&slow, &gone, &well}) pair->soon(std::to_string(i) + std::string(3000, ' '));
    turn();
    ASSERT_EQ(well.received(), well.written);
  }
  EXPECT_TRUE(gone.stream->broken());
  while (slow.received(), slow.stream->pending() > 0) turn();
  EXPECT_EQ(slow.received(), slow.written);
}

INSTANTIATE_TEST_SUITE_P(ring, OutboxTest, testing::Bool());

} // namespace
} // namespace weir
