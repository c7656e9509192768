#include "common/base/io/inbox.h"

#include <gtest/gtest.h>
#include <sys/socket.h>

#include <functional>
#include <list>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "common/base/io/stream.h"
#include "test/unit/socket_pair.h"

namespace weir {
namespace {

struct InboxReader final : StreamHandler {
  explicit InboxReader(EventLoop& loop) {
    SocketPair sockets;
    stream.emplace(loop, std::move(sockets.near), *this);
    peer = std::move(sockets.far);
  }
  void on_readable() override {
    batched += stream->has_buffered_input() ? 1 : 0;
    std::vector<std::byte> bytes(limit);
    const Stream::ReadResult got = stream->read(bytes);
    last = got.outcome;
    received.append(as_text(Bytes(bytes).first(got.count)));
    if (last == Stream::Outcome::Closed || last == Stream::Outcome::Failed) stream->close();
    if (then) then();
  }
  void on_drained() override {}
  void send(const std::string& text) {
    const ssize_t count = ::send(peer.get(), text.data(), text.size(), MSG_NOSIGNAL);
    if (count > 0) sent.append(text, 0, static_cast<std::size_t>(count));
  }

  std::optional<Stream> stream;
  UniqueFd peer;
  std::size_t limit = 4 * Inbox::kSlotSize;
  std::function<void()> then;
  std::string sent;
  std::string received;
  Stream::Outcome last = Stream::Outcome::WouldBlock;
  int batched = 0;
};

// With and without io_uring.
class InboxTest : public testing::TestWithParam<bool> {
protected:
  void SetUp() override {
    if (GetParam() && !loop_.use_io_uring()) GTEST_SKIP() << "this system has no io_uring";
  }
  void turn() {
    loop_.defer([] {});
    loop_.turn();
  }
  // A stream's first read decides whether the inbox reads for it.
  InboxReader& reader() {
    InboxReader& added = readers_.emplace_back(loop_);
    added.send("first");
    turn();
    return added;
  }

  EventLoop loop_;
  std::list<InboxReader> readers_;
};

TEST_P(InboxTest, streams_that_are_readable_together_are_read_together) {
  for (int i = 0; i < 20; ++i) reader();
  for (InboxReader& one : readers_) one.send("for " + std::to_string(one.peer.get()));
  turn();
  for (const InboxReader& one : readers_) {
    EXPECT_EQ(one.received, one.sent);
    EXPECT_EQ(one.batched, GetParam() ? 1 : 0);
  }
}

TEST_P(InboxTest, an_end_and_a_reset_stay_distinct) {
  InboxReader& ended = reader();
  InboxReader& reset = reader();
  reset.stream->write("never read");
  ended.peer.reset();
  reset.peer.reset();
  turn();
  EXPECT_EQ(ended.last, Stream::Outcome::Closed);
  EXPECT_EQ(reset.last, Stream::Outcome::Failed);
}

TEST_P(InboxTest, a_handler_may_pause_or_destroy_another_stream) {
  InboxReader& first = reader();
  InboxReader& paused = reader();
  InboxReader& destroyed = reader();
  turn(); // epoll then reports the sockets in the order of the sends
  first.then = [&] {
    paused.stream->pause_reading();
    destroyed.stream.reset();
  };
  for (InboxReader& one : readers_) one.send(" second");
  turn();
  turn();
  EXPECT_EQ(paused.received, "first");
  EXPECT_EQ(destroyed.received, "first");
  EXPECT_EQ(paused.stream->has_buffered_input(), GetParam());
  paused.stream->resume_reading();
  turn();
  EXPECT_EQ(paused.received, "first second");
}

TEST_P(InboxTest, input_that_has_arrived_comes_before_an_expired_timer) {
  int stopped_calls = 0;
  std::string seen;
  Timer stopped;
  Timer running;
  InboxReader& one = reader();
  stopped.set(loop_, [&] { ++stopped_calls; });
  running.set(loop_, [&] { seen += one.received; });
  one.then = [&] { stopped.disarm(); };
  stopped.arm(Milliseconds(0));
  running.arm(Milliseconds(0));
  one.send(" second");
  turn();
  turn();
  EXPECT_EQ(stopped_calls, 0);
  EXPECT_EQ(seen, "first second");
}

TEST_P(InboxTest, an_owner_that_limits_its_reads_leaves_the_rest_in_the_socket) {
  for (int i = 0; i < 2; ++i) readers_.emplace_back(loop_).limit = 1;
  for (InboxReader& one : readers_) one.send("abc");
  turn();
  turn();
  for (InboxReader& one : readers_) {
    EXPECT_EQ(one.received, "ab");
    EXPECT_FALSE(one.stream->has_buffered_input());
  }
}

TEST_P(InboxTest, random_sizes_pauses_and_partial_reads_keep_every_byte_in_order) {
  std::mt19937 random(1226);
  std::vector<InboxReader*> all(100);
  for (InboxReader*& one : all) one = &reader();
  for (InboxReader* one : all) {
    one->then = [&, one] {
      one->limit = random() % 4 == 0 ? 1 + random() % 3000 : 4 * Inbox::kSlotSize;
      if (random() % 3 == 0) all[random() % all.size()]->stream->pause_reading();
    };
  }
  for (int round = 0; round < 60; ++round) {
    for (InboxReader* one : all) {
      const std::size_t size = random() % 20 == 0 ? random() % 40'000 : random() % 200;
      one->send(std::string(size, static_cast<char>('a' + random() % 26)));
      if (random() % 4 == 0) one->stream->resume_reading();
    }
    turn();
  }
  for (InboxReader* one : all) {
    one->then = nullptr;
    one->limit = 4 * Inbox::kSlotSize;
    one->stream->resume_reading();
  }
  for (int round = 0; round < 50; ++round) turn();
  for (const InboxReader* one : all) EXPECT_TRUE(one->received == one->sent);
}

INSTANTIATE_TEST_SUITE_P(ring, InboxTest, testing::Bool());

} // namespace
} // namespace weir
