// What a planned change of the primary asks of the two servers, by SQL: see change_machine.h.
//
// SQL can neither stop a primary nor make a standby of it. So its sessions get
// default_transaction_read_only, and those of others are ended. The setting is taken out of the
// server's file again as soon as it is in effect: if everybody died then, a restart or a reload
// would bring back what was before. It is put there for good once another server is the primary.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "cluster/cluster_context.h"
#include "cluster/nodes/node_id.h"
#include "common/base/io/event.h"
#include "common/pgclient/server_query.h"

namespace weir::cluster {

class SwitchoverServers {
public:
  // WHY: why it could not be done; empty: it was. Called once for each task, unless the object is
  // destroyed.
  using Done = std::function<void(const std::string& why)>;
  SwitchoverServers(const ClusterContext& cluster, NodeId source, NodeId target);

  // One task at a time; the next one may be begun before the last is done, which is not told then.
  // Both are there, and the target can become the primary.
  void greet(Done done);
  // Nobody writes at the source from now on, and its last word is on its disk.
  void close_source(Done done);
  // The target has replayed it.
  void follow(Done done);
  // The end of the commits that close_source() has left.
  std::uint64_t last_lsn() const { return last_lsn_; }
  // As before close_source().
  void reopen_source(Done done);
  // For good: also after its restart.
  void keep_source_closed(Done done);

private:
  // With the first row; without columns if there is none.
  using Next = std::function<void(const SqlRow&)>;
  void begin(Done done);
  void ask(ServerQuery& server, std::string text, Next next);
  void again(std::function<void()> what);
  void finish(const std::string& why);
  void await_read_only();
  void end_others(const std::string& before);
  void flush_source();
  void await_replay();

  const ClusterHost& host_;
  const NodeId source_node_;
  ServerQuery source_;
  ServerQuery target_;
  Timer pause_;
  Done done_;
  std::uint64_t task_ = 0;
  std::uint64_t last_lsn_ = 0; // of the source, in bytes
};

} // namespace weir::cluster
