#include "common/command/command.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <optional>
#include <utility>

#include "common/command/launch.h"

namespace weir::command {
namespace {

constexpr Milliseconds kLook{20}; // where the kernel does not tell of a process's end
// who has not ended then sits in the kernel: nobody waits for that
constexpr std::chrono::seconds kDying{5};
constexpr int kReads = 64; // at a time: others want their turn

} // namespace

Command::~Command() {
  if (pid_ <= 0) return;
  ::kill(-pid_, SIGKILL);
  ::waitpid(pid_, nullptr, WNOHANG);
}

void Command::run(Order order, Done done) {
  if (running())
    return done(
        {-1, {}, "was not started: its previous run is still active and could not be killed"});
  order_ = std::move(order);
  done_ = std::move(done);
  outcome_ = {};
  line_.clear();
  const auto not_started = [this](const std::string& why) {
    outcome_.problem = "was not started: " + why;
    finish();
  };
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return not_started(std::strerror(errno));
  out_ = UniqueFd(ends[0]);
  const UniqueFd theirs(ends[1]);
  ::fcntl(out_.get(), F_SETFL, O_NONBLOCK);
  Launched launched =
      launch(order_.line, {order_.input, theirs.get(), order_.purpose == Purpose::Deed});
  if (launched.pid <= 0) return not_started(launched.problem);
  pid_ = launched.pid;
  watch();
}

void Command::adopt(Running running, Order order, Done done) {
  order_ = std::move(order);
  done_ = std::move(done);
  pid_ = running.pid;
  out_ = std::move(running.output);
  lifeline_ = std::move(running.lifeline);
  watch();
}

Command::Running Command::release() {
  on_output_.release();
  Running running{pid_, std::move(out_), std::move(lifeline_)};
  leave();
  return running;
}

void Command::watch() {
  on_output_.watch_read(loop_, out_.get(), [this] { read_output(); });
  look_.set(loop_, [this] { look(); });
  process_ = UniqueFd(static_cast<int>(::syscall(SYS_pidfd_open, pid_, 0)));
  if (process_.valid()) {
    on_end_.watch_read(loop_, process_.get(), [this] { look(); });
  } else {
    look_.arm(kLook);
  }
  limit_.set(loop_, [this] {
    if (!outcome_.problem.empty()) return finish(); // it was killed before
    kill(fmt::format("took longer than {:g} s and was killed",
                     std::chrono::duration<double>(order_.limit).count()));
  });
  if (order_.limit.count() > 0) limit_.arm(order_.limit);
}

void Command::stop() {
  if (running()) kill("was stopped");
}

void Command::leave() {
  pid_ = -1;
  on_end_.release();
  look_.release();
  process_.reset();
  done_ = nullptr;
  finish();
}

void Command::read_output() {
  std::array<char, 4096> buffer{};
  for (int i = 0; i < kReads && out_.valid(); ++i) {
    const ssize_t count = ::read(out_.get(), buffer.data(), buffer.size());
    if (count < 0 && errno == EINTR) continue;
    if (count < 0 && errno == EAGAIN) return;
    if (count > 0) {
      take({buffer.data(), static_cast<std::size_t>(count)});
      continue;
    }
    on_output_.release(); // nobody has it open any more
    out_.reset();
  }
}

void Command::take(std::string_view piece) {
  outcome_.output += piece.substr(0, kMostOutput - outcome_.output.size());
  const bool too_much = order_.purpose == Purpose::Answer && outcome_.output.size() == kMostOutput;
  if (too_much && outcome_.problem.empty()) return kill("produced too much output and was killed");
  if (order_.on_line == nullptr) return;
  for (const char c : piece) {
    if (c != '\n' && line_.size() < kLongestLine) line_ += c;
    if (c == '\n') order_.on_line(std::exchange(line_, {}));
  }
}

void Command::kill(std::string problem) {
  // else it has ended, and what it left to be read was too much
  if (running()) ::kill(-pid_, SIGKILL);
  if (outcome_.problem.empty()) outcome_.problem = std::move(problem);
  limit_.arm(kDying);
}

void Command::look() {
  // While the shell is not reaped nobody else can have the number of its group.
  siginfo_t info{};
  if (::waitid(P_PID, static_cast<id_t>(pid_), &info, WEXITED | WNOHANG | WNOWAIT) == 0 &&
      info.si_pid == 0) {
    if (!process_.valid()) look_.arm(kLook);
    return;
  }
  if (order_.purpose == Purpose::Answer) ::kill(-pid_, SIGKILL);
  int status = 0;
  const pid_t reaped = ::waitpid(pid_, &status, WNOHANG);
  pid_ = -1;
  on_end_.release();
  process_.reset();
  look_.release();
  ended(reaped > 0 ? status : -1);
}

void Command::ended(int status) {
  read_output();
  if (order_.on_line != nullptr && !line_.empty()) order_.on_line(std::exchange(line_, {}));
  if (!outcome_.problem.empty()) return finish(); // it was killed, and that is the problem
  if (status == -1) {
    if (!lifeline_.valid()) outcome_.exit_code = 0;
    outcome_.problem = "ended with an unknown exit status"; // somebody else has reaped it
  } else if (WIFSIGNALED(status)) {
    const int signal = WTERMSIG(status);
    outcome_.problem = fmt::format("was terminated by signal {} ({})", signal, strsignal(signal));
  } else {
    const int code = outcome_.exit_code = WEXITSTATUS(status);
    if (code != 0) outcome_.problem = fmt::format("ended with exit code {}", code);
  }
  finish();
}

void Command::finish() {
  on_output_.release();
  limit_.disarm();
  out_.reset();
  lifeline_.reset();
  if (const Done done = std::exchange(done_, nullptr)) done(std::exchange(outcome_, {}));
}

Outcome run_and_wait(Order order) {
  EventLoop loop;
  Command command(loop);
  std::optional<Outcome> outcome;
  command.run(std::move(order), [&outcome](Outcome ended) { outcome = std::move(ended); });
  while (!outcome) loop.turn();
  return *std::move(outcome);
}

} // namespace weir::command
