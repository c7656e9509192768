// Commands that end, fail, hang, never stop printing or leave others behind.
#include "common/command/command.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <fstream>
#include <iterator>
#include <string>
#include <vector>

namespace {
std::vector<pid_t> g_signalled;
}

// In place of the library's, to see who gets signals.
extern "C" int kill(pid_t pid, int signal) noexcept {
  g_signalled.push_back(pid);
  if (pid == 1) return 0;
  return static_cast<int>(::syscall(SYS_kill, pid, signal));
}

namespace weir::command {
namespace {

class CommandTest : public testing::Test {
protected:
  Outcome run(Order order) {
    Outcome outcome;
    EventLoop loop;
    Command command(loop);
    order.on_line = [this](std::string_view line) { lines_.emplace_back(line); };
    command.run(std::move(order), [&](Outcome it) {
      outcome = std::move(it);
      EXPECT_FALSE(command.running());
      loop.stop();
    });
    loop.run();
    EXPECT_EQ(waitpid(-1, nullptr, WNOHANG), -1) << "something is left";
    EXPECT_EQ(errno, ECHILD);
    return outcome;
  }
  Outcome run(const std::string& line, Purpose purpose = Purpose::Deed,
              Milliseconds limit = std::chrono::minutes(1)) {
    Order order;
    order.line = line;
    order.purpose = purpose;
    order.limit = limit;
    return run(std::move(order));
  }
  // PID has ended, though nobody may have reaped it.
  static bool gone(pid_t pid) {
    for (int tries = 0; tries < 1000; ++tries) {
      std::ifstream status("/proc/" + std::to_string(pid) + "/stat");
      std::string text((std::istreambuf_iterator<char>(status)), std::istreambuf_iterator<char>());
      if (text.empty() || text.find(") Z ") != std::string::npos) return true;
      ::usleep(10'000);
    }
    return false;
  }

  EventLoop loop_;
  std::vector<std::string> lines_;
};

TEST_F(CommandTest, TellsWhatItPrintedLineByLine) {
  const Outcome outcome = run("echo one; echo two >&2; printf three");
  EXPECT_TRUE(outcome.ok()) << outcome.problem;
  EXPECT_EQ(outcome.output, "one\ntwo\nthree");
  EXPECT_EQ(lines_, (std::vector<std::string>{"one", "two", "three"}));
}

TEST_F(CommandTest, TellsHowItEnded) {
  Outcome outcome = run("echo x; exit 3");
  EXPECT_EQ(outcome.exit_code, 3);
  EXPECT_EQ(outcome.problem, "ended with exit code 3");
  EXPECT_EQ(run("/no/such/program").exit_code, 127);
  EXPECT_EQ(run("true").exit_code, 0);
}

TEST_F(CommandTest, TellsASignal) {
  const Outcome outcome = run("kill -TERM $$");
  EXPECT_EQ(outcome.exit_code, -1);
  EXPECT_TRUE(outcome.problem.starts_with("was terminated by signal 15 ")) << outcome.problem;
}

TEST_F(CommandTest, OneThatTakesTooLongIsKilledWithAllItStarted) {
  const Outcome outcome = run("sleep 1000 & echo $!; trap '' TERM; sleep 1000; sleep 1000",
                              Purpose::Deed, Milliseconds(300));
  EXPECT_EQ(outcome.exit_code, -1);
  EXPECT_EQ(outcome.problem, "took longer than 0.3 s and was killed");
  ASSERT_EQ(lines_.size(), 1U);
  EXPECT_TRUE(gone(std::stoi(lines_[0])));
}

TEST_F(CommandTest, WhatADeedLeavesInTheBackgroundGoesOn) {
  const Monotonic begin = monotonic_now();
  EXPECT_TRUE(run("sleep 1000 & echo $!").ok());
  ASSERT_EQ(lines_.size(), 1U);
  const pid_t left = std::stoi(lines_[0]);
  EXPECT_EQ(::kill(left, 0), 0);
  ::kill(left, SIGKILL);
  EXPECT_LT(monotonic_now() - begin, std::chrono::seconds(60))
      << "its output is still open: that is nothing to wait for";
}

TEST_F(CommandTest, WhatAnAnswerLeavesBehindIsEnded) {
  EXPECT_TRUE(run("sleep 1000 & echo $!", Purpose::Answer).ok());
  ASSERT_EQ(lines_.size(), 1U);
  EXPECT_TRUE(gone(std::stoi(lines_[0])));
}

TEST_F(CommandTest, AnAnswerHasAnEnd) {
  const Outcome outcome = run("yes", Purpose::Answer);
  EXPECT_EQ(outcome.problem, "produced too much output and was killed");
  EXPECT_EQ(outcome.output.size(), 65536U);
}

// All of it lies in the pipe when the shell has been reaped: there is nobody to kill any more, and
// -(-1) is somebody else.
TEST_F(CommandTest, OneThatHasEndedIsNotKilled) {
  const std::string file = testing::TempDir() + "command-test-" + std::to_string(::getpid());
  const auto wait_for = [](const std::string& path) {
    while (::access(path.c_str(), F_OK) != 0) ::usleep(1000);
  };
  Command command(loop_);
  Order order;
  order.line = "(until [ -e " + file +
               ".go ]; do sleep 0.01; done; head -c 65536 /dev/zero; touch " + file + ".done) &";
  order.purpose = Purpose::Answer;
  Outcome ended;
  g_signalled.clear();
  command.run(std::move(order), [&](const Outcome& outcome) {
    ended = outcome;
    loop_.stop();
  });
  siginfo_t shell{};
  ASSERT_EQ(::waitid(P_ALL, 0, &shell, WEXITED | WNOWAIT), 0);
  std::ofstream(file + ".go") << "go";
  wait_for(file + ".done");
  loop_.run();
  ::unlink((file + ".go").c_str());
  ::unlink((file + ".done").c_str());
  EXPECT_EQ(ended.exit_code, -1);
  EXPECT_EQ(ended.problem, "produced too much output and was killed");
  EXPECT_EQ(g_signalled, std::vector<pid_t>{-shell.si_pid});
}

TEST_F(CommandTest, ADeedMayPrintAsMuchAsItLikes) {
  const Outcome outcome = run("head -c 3000000 /dev/zero | tr '\\0' 'x'; echo; echo end");
  EXPECT_TRUE(outcome.ok()) << outcome.problem;
  EXPECT_EQ(outcome.output.size(), 65536U);
  ASSERT_EQ(lines_.size(), 2U);
  EXPECT_EQ(lines_[0].size(), 1024U);
  EXPECT_EQ(lines_[1], "end");
}

TEST_F(CommandTest, GetsNothingOfOurs) {
  const int open_here = ::dup2(::open("/dev/null", O_RDONLY), 77);
  std::signal(SIGPIPE, SIG_IGN);
  const Outcome outcome = run(
      "cat; test -e /proc/self/fd/77 && echo open; grep SigIgn /proc/self/status; ps -o pgid= -p $$ | grep -qw $$ && echo leader");
  std::signal(SIGPIPE, SIG_DFL);
  ::close(open_here);
  EXPECT_EQ(lines_, (std::vector<std::string>{"SigIgn:\t0000000000000000", "leader"}))
      << outcome.output;
}

TEST_F(CommandTest, OneAfterTheOther) {
  Command command(loop_);
  std::string told;
  command.run({.line = "echo 1", .limit = std::chrono::minutes(1)}, [&](const Outcome& first) {
    told = first.output;
    command.run({.line = "echo 2", .limit = std::chrono::minutes(1)}, [&](const Outcome& second) {
      told += second.output;
      loop_.stop();
    });
  });
  bool refused = false;
  command.run({.line = "echo 3"}, [&](const Outcome& third) {
    refused = third.exit_code == -1 && third.problem.starts_with("was not started");
  });
  EXPECT_TRUE(refused);
  loop_.run();
  EXPECT_EQ(told, "1\n2\n");
}

TEST_F(CommandTest, IsStopped) {
  Command command(loop_);
  Timer soon;
  soon.set(loop_, [&] { command.stop(); });
  soon.arm(Milliseconds(20));
  Outcome ended;
  command.run({.line = "sleep 1000"}, [&](const Outcome& outcome) {
    ended = outcome;
    loop_.stop();
  });
  loop_.run();
  EXPECT_EQ(ended.exit_code, -1);
  EXPECT_EQ(ended.problem, "was stopped");
}

} // namespace
} // namespace weir::command
