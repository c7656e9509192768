// Tells a parent's processes to hold, and asks them in rounds until none reports an obstacle.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "upgrade/generation.h"
#include "upgrade/link/follower.h"

namespace weir::upgrade {

// A process that the running program has forked. The channel is the supervisor's.
struct Forked {
  Member::Kind kind = Member::Kind::Child;
  pid_t pid = 0;
  Channel* channel = nullptr;
};

class RollCall {
public:
  // Call it every millisecond or so, with the processes that exist then. True once all of them have
  // been ready in one round.
  bool poll(const std::vector<Forked>& processes);
  // What it waits for, as a list in a sentence.
  std::string obstacles() const;
  // By the last round.
  std::uint32_t connections_of(pid_t pid) const;

private:
  std::int64_t round_ = 0;                         // 0: none is running
  std::map<pid_t, std::optional<Report>> answers_; // of that round
  std::map<pid_t, Report> last_;
};

} // namespace weir::upgrade
