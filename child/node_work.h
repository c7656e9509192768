// Counts what this child's clients still run on a node that the parent waits for: the primary
// during a switchover, or a node under DRAIN NODE. The counts go to the child's shared row. They
// are polled, so that the end of an exchange has nothing to report.
#pragma once

#include "child/session_table.h"

namespace weir::child {

class NodeWorkReporter {
public:
  NodeWorkReporter(Runtime& runtime, const Cluster& cluster, SessionTable& sessions);
  // Call after the sessions have seen a new node table.
  void update();

private:
  // Each returns true while clients are still at work.
  bool report_switchover(shmem::ChildRow& row);
  bool report_drains(shmem::ChildRow& row);

  Runtime& runtime_;
  const Cluster& cluster_;
  SessionTable& sessions_;
  Timer poll_;
};

} // namespace weir::child
