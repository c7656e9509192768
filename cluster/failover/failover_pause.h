// PAUSE FAILOVER and RESUME FAILOVER. The state is one number, the stamp: it is odd while failover
// is paused, and each command gets a higher one. So the status file, etcd and the other members are
// merged by taking the maximum, and the latest command wins.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "common/base/clock.h"
#include "common/shmem/node_request.h"

namespace weir::cluster {

// `now_ms` is the wall clock. It orders the commands of members that cannot reach each other. Pure.
std::int64_t next_pause_stamp(std::int64_t stamp, bool paused, std::int64_t now_ms);

class FailoverPause {
public:
  using Answer = std::function<void(const shmem::NodeOutcome&)>;

  bool paused() const { return stamp_ % 2 != 0; }
  std::int64_t stamp() const { return stamp_; }
  void merge(std::int64_t stamp);
  // `answer` is called by a later confirm().
  void set(bool paused, Answer answer);
  // `shared`: the stamp that every member can read. Commands that it does not cover are answered
  // with a warning after some seconds.
  void confirm(std::int64_t shared, Monotonic now);

private:
  struct Pending {
    std::int64_t stamp;
    Monotonic since;
    Answer answer;
  };
  std::int64_t stamp_ = 0;
  std::vector<Pending> pending_;
};

} // namespace weir::cluster
