// What a child lets through while its pgweir is out of touch with the others (use_watchdog): they
// may have given the primary's place to another server. The end of each touch is known beforehand,
// so a watchdog that is frozen or dead lets nobody write for longer.
#pragma once

#include <cstdint>
#include <functional>

#include "common/base/io/event.h"
#include "common/shmem/mapping.h"

namespace weir::child {

// What counts at NOW, by the monotonic clock.
shmem::Passage passage_at(const shmem::WatchdogBoard& board, std::int64_t now_ms);

// VIEW as a child shall see it. Held: clients wait for the primary. Reads: it is lost, and so are
// transactions that are open there. If no node has a weight, the standbys then share the reads.
void let_through(shmem::NodeView& view, shmem::Passage passage);

class Isolation {
public:
  // CHANGED: the nodes are to be seen otherwise.
  Isolation(EventLoop& loop, shmem::Mapping& mapping, std::function<void()> changed);
  // When this process was woken, and by its own timer.
  void look();
  shmem::Passage passage() const { return passage_; }
  // Nobody waits for a primary then.
  bool refuses_writes() const {
    return passage_ == shmem::Passage::Reads || passage_ == shmem::Passage::None;
  }

private:
  shmem::Mapping& mapping_;
  std::function<void()> changed_;
  shmem::Passage passage_ = shmem::Passage::All;
  Timer end_; // of this touch
};

} // namespace weir::child
