// Enforces max_total_client_state_size. Each child publishes its memory use. At the limit, the
// child that has the largest client disconnects it. The query cache shrinks well before that.
#pragma once

#include "child/memory_limit.h"
#include "child/runtime/runtime.h"
#include "common/base/io/event.h"

namespace weir::child {

class QueryCache;
class SessionTable;

class MemoryGuard {
public:
  MemoryGuard(Runtime& runtime, SessionTable& sessions, QueryCache& cache);

  // Schedules a check after each megabyte of growth.
  void on_growth(std::size_t bytes);
  // Another child may have found the limit exceeded.
  void on_wake();
  // Call once a second, and never from within a session.
  void check();

private:
  struct Largest {
    int slot = -1;
    std::uint64_t bytes = 0;
  };

  Largest publish_state();
  // Publishes this child's resident memory, and returns its address space in use.
  std::uint64_t measure();
  MemoryUse use(std::uint64_t address_space) const;
  MemoryShortage shortage(std::uint64_t address_space) const {
    return memory_shortage(limits_, use(address_space));
  }
  int child_with_largest_client() const;
  void disconnect(int slot, MemoryShortage cause);

  Runtime& runtime_;
  SessionTable& sessions_;
  QueryCache& cache_;
  MemoryLimits limits_;
  Timer check_soon_{runtime_.loop(), [this] { check(); }};
  std::size_t growth_ = 0; // since the last check
};

} // namespace weir::child
