// Counts what this child's clients still run on a node that the parent waits for: the primary
// during a switchover, or a node under DRAIN NODE. The counts go to the child's shared row. They
// are polled, so that the end of an exchange has nothing to report.
//
// Other clients may wait for a session's advisory lock, so its holder can go on using the primary
// until no client of any child has work there. This child reports that it is idle only after that.
#pragma once

#include "child/session_table.h"

namespace weir::child {

class NodeWorkReporter {
public:
  NodeWorkReporter(Runtime& runtime, Cluster& cluster, SessionTable& sessions)
      : runtime_(runtime), cluster_(cluster), sessions_(sessions) {}
  // Call after the sessions have seen a new node table.
  void update();

private:
  struct WorkCount;
  // Each returns true while clients are still at work.
  bool report_switchover(shmem::ChildRow& row);
  bool report_drains(shmem::ChildRow& row);
  bool report_primary(shmem::ChildRow& row, int node, WorkCount count);
  bool may_have_work_elsewhere(int node) const;

  Runtime& runtime_;
  Cluster& cluster_;
  SessionTable& sessions_;
  Timer poll_{runtime_.loop(), [this] { update(); }};
};

} // namespace weir::child
