// Measures how busy this child is, tells the others, and gives clients away as placement.h advises.
#pragma once

#include <cstdint>
#include <vector>

#include "child/placement.h"
#include "child/runtime/runtime.h"
#include "common/base/clock.h"

namespace weir::child {

class SessionTable;

// How busy each child has lately said to be, into LOADS.
void read_loads(const process::RoleContext& context, Monotonic now, std::vector<ChildLoad>& loads);

class Balancer {
public:
  Balancer(Runtime& runtime, SessionTable& sessions);
  // Often enough: it measures not more often than four times a second.
  void look(Monotonic now);

private:
  bool measure(Monotonic now);
  void publish(Monotonic now);

  Runtime& runtime_;
  SessionTable& sessions_;
  Monotonic measured_at_;
  std::int64_t used_at_then_ns_; // processor time
  int busy_ = 0;                 // thousandths
  std::vector<ChildLoad> loads_;
  Move last_;
  bool giving_ = false; // some may still be on their way
};

} // namespace weir::child
