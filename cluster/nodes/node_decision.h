// May a node be attached or detached, as somebody asks? Pure. The words of refusals that Pgpool-II
// has too are its own.
#pragma once

#include <string>

#include "common/shmem/node_request.h"
#include "common/shmem/views/node_view.h"

namespace weir::cluster {

struct NodeDecision {
  bool accepted = false;
  std::string reason;      // why not
  bool hands_over = false; // it is the primary: another takes its place first, as by a switchover
};

// STREAMING: the primary cannot simply be another one. PID: of the parent.
NodeDecision decide(const shmem::NodeView& view, const shmem::NodeRequest& request, bool streaming,
                    int pid);

// A promotion of the node changes only the node table, and no server.
bool is_writable(const shmem::NodeView& view, int node);

// The node is writable, and fenced or overtaken. ATTACH NODE must not make it the primary.
bool is_replaced_primary(const shmem::NodeView& view, int node);

// The request as a verb phrase for the log, such as "detach node 1".
std::string request_text(const shmem::NodeRequest& request);

// It answers but cannot commit, so an operator may replace it as if it were down.
bool has_stalled_primary(const shmem::NodeView& view);

// The node that an operator's promotion replaces: a stalled primary, or LAST, the last primary, if
// it is down. If none is known, the first node that is down and was no standby. -1: there is none.
int lost_primary(const shmem::NodeView& view, int last);

// A detached standby that was away, works again and streams: auto_failback. STREAMS: as health sees
// it.
bool may_fail_back(const shmem::NodeView& view, int node, bool streams);

} // namespace weir::cluster
