#include "common/base/io/event_loop.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <functional>
#include <memory>
#include <thread>
#include <utility>
#include <vector>

#include "common/base/io/event.h"
#include "common/base/io/stream.h"
#include "common/base/unique_fd.h"

namespace weir {
namespace {

// What happens is timed by when it happens, not by when the loop began to wait for it.
TEST(EventLoop, NowIsTheTimeOfTheEvent) {
  EventLoop loop;
  std::array<int, 2> ends{};
  ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()), 0);
  constexpr std::chrono::milliseconds kWait{50};
  const Monotonic before = loop.now();
  Monotonic seen{};
  FdEvent readable;
  readable.watch_read(loop, ends[0], [&] {
    seen = loop.now();
    loop.stop();
  });
  readable.arm();
  std::thread writer([&] {
    std::this_thread::sleep_for(kWait);
    EXPECT_EQ(write(ends[1], "x", 1), 1);
  });
  loop.run();
  writer.join();
  EXPECT_GE(seen - before, kWait);
  close(ends[0]);
  close(ends[1]);
}

struct Turn {
  std::size_t streams = 1;             // that have something to say
  std::chrono::milliseconds silent{0}; // for so long before they say it
  std::chrono::milliseconds each_takes{0};
};

// Whether all was heard: while the streams of such a turn are dealt with, and in its deferred work.
struct Heard {
  bool meanwhile = false;
  bool then = false;
};

Heard run_turn(const Turn& turn) {
  struct Handler final : StreamHandler {
    explicit Handler(std::function<void()> act) : call(std::move(act)) {}
    void on_readable() override { call(); }
    void on_drained() override {}
    std::function<void()> call;
  };
  EventLoop loop;
  Heard heard;
  bool deferred = false;
  Handler handler([&] {
    heard.meanwhile = heard.meanwhile || loop.has_heard_all();
    std::this_thread::sleep_for(turn.each_takes);
    if (std::exchange(deferred, true)) return;
    loop.defer([&] {
      heard.then = loop.has_heard_all();
      loop.stop();
    });
  });
  std::vector<UniqueFd> others;
  std::vector<std::unique_ptr<Stream>> streams;
  for (std::size_t i = 0; i < turn.streams; ++i) {
    std::array<int, 2> ends{};
    EXPECT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends.data()), 0);
    others.emplace_back(ends[1]);
    streams.push_back(std::make_unique<Stream>(loop, UniqueFd(ends[0]), handler));
  }
  const auto speak = [&] {
    std::this_thread::sleep_for(turn.silent);
    for (const UniqueFd& other : others) EXPECT_EQ(write(other.get(), "x", 1), 1);
  };
  std::thread later;
  if (turn.silent.count() > 0) {
    later = std::thread(speak);
  } else {
    speak();
  }
  loop.run();
  if (later.joinable()) later.join();
  for (auto& stream : streams) stream->close();
  return heard;
}

TEST(EventLoop, HasHeardAllAtTheEndOfAShortTurn) {
  bool once = false; // on a busy machine a turn may take its time
  for (int i = 0; i < 1000 && !once; ++i) {
    const Heard heard = run_turn({.streams = 8});
    EXPECT_FALSE(heard.meanwhile);
    once = heard.then;
  }
  EXPECT_TRUE(once);
}

TEST(EventLoop, HasNotHeardAllAfterAWaitOrALongTurnOrMoreThanItIsToldOf) {
  EXPECT_FALSE(run_turn({.silent = std::chrono::milliseconds(20)}).then);
  EXPECT_FALSE(run_turn({.each_takes = std::chrono::milliseconds(1)}).then);
  EXPECT_FALSE(run_turn({.streams = 40}).then);
}

} // namespace
} // namespace weir
