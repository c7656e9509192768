// An external command, run by /bin/sh in a process group of its own. Command never waits for it.
//
// It is over when the shell has ended, whoever else holds its output open. A process that reaps
// children by waitpid(-1) would take its exit code away: reap those of the own process group,
// waitpid(0), instead.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "common/base/clock.h"
#include "common/base/io/event.h"
#include "common/base/unique_fd.h"

namespace weir::command {

// Answer: what it prints is wanted. Errors are not part of it, too much of it ends the command, and
// so is whoever it leaves behind. Deed: what it does is wanted. Both outputs are told, their length
// is no matter, and what it leaves in the background goes on.
enum class Purpose : std::uint8_t { Answer, Deed };

struct Order {
  std::string line;
  Purpose purpose = Purpose::Deed;
  // then it is killed with its process group; 0: it may take as long as it likes
  Milliseconds limit{0};
  // each line as soon as it is whole, without its end
  std::function<void(std::string_view)> on_line{};
  int input = -1; // what it reads, the caller's; -1: nothing
};

struct Outcome {
  int exit_code = -1;  // -1: it was not started, or it was killed
  std::string output;  // its first 64 KiB
  std::string problem; // in words, to stand behind "it"; empty: exit code 0
  bool ok() const { return problem.empty(); }
};

class Command {
public:
  using Done = std::function<void(Outcome)>;
  explicit Command(EventLoop& loop) : loop_(loop) {}
  // Kills it.
  ~Command();
  Command(const Command&) = delete;
  Command& operator=(const Command&) = delete;

  bool running() const { return pid_ > 0; }
  // DONE is called once, perhaps at once. It may run the next command, unless this one could not
  // even be killed.
  void run(Order order, Done done);
  // Kills it; DONE will be told that.
  void stop();
  // It goes on by itself, and nobody is told how it ends.
  void leave();

  // A running command that goes to another process. It stays the child of the one that started it,
  // and ends when that does. So that process must wait until `lifeline` is closed.
  struct Running {
    pid_t pid = 0;
    UniqueFd output;
    UniqueFd lifeline; // from release(): invalid if this process has started it
  };
  Running release();
  // As run(). The exit code will be unknown.
  void adopt(Running running, Order order, Done done);

private:
  static constexpr std::size_t kMostOutput = 64U << 10U;
  static constexpr std::size_t kLongestLine = 1024;
  void watch();
  void read_output();
  void take(std::string_view piece);
  void look(); // has it ended?
  void ended(int status);
  void kill(std::string problem);
  void finish();

  EventLoop& loop_;
  pid_t pid_ = -1;
  UniqueFd process_; // readable when it has ended; none on old kernels
  UniqueFd out_;
  UniqueFd lifeline_; // of an adopted one
  FdEvent on_end_;
  FdEvent on_output_;
  Timer limit_;
  Timer look_;
  Order order_;
  Outcome outcome_;
  std::string line_; // that is not whole yet
  Done done_;
};

// Blocks until the command has ended, so it is only for a process that serves nobody yet.
Outcome run_and_wait(Order order);

} // namespace weir::command
