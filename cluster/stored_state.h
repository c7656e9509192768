// What the parent keeps over a restart, in the status file: detached and fenced nodes, the last
// primary, the synchronous standbys, and whether failover is paused.
#pragma once

#include <optional>

#include "cluster/failover/failover_pause.h"
#include "cluster/nodes/node_table_writer.h"
#include "cluster/status_file.h"

namespace weir::cluster {

class StoredState {
public:
  StoredState(const config::Config& config, NodeTableWriter& nodes, FailoverPause& pause);

  // At the start, when the node table has its nodes. `discard` drops what was stored.
  void restore(const config::Config& config, bool discard);
  // Writes the file if its content changes. Returns false if that fails.
  bool save();
  // If this returns false, synchronous() is unchanged.
  bool save(const SynchronousRecord& record);
  const SynchronousRecord& synchronous() const { return synchronous_; }
  const std::optional<LastPrimary>& primary() const { return primary_; }
  // What ALTER SYSTEM had set on the primary before synchronous_mode began; empty if nothing.
  const std::string& own_list() const { return own_list_; }
  // The server process in which this pgweir last locked the list of synchronous standbys, as its ID
  // and start time. The next save() stores it.
  const std::string& list_holder() const { return list_holder_; }
  void set_list_holder(const std::string& holder) { list_holder_ = holder; }

private:
  void update_primary();
  void update_lost_primary();
  void update_own_list();

  StatusFile file_;
  NodeTableWriter& nodes_;
  FailoverPause& pause_;
  std::optional<LastPrimary> primary_;
  Monotonic position_due_at_{};
  SynchronousRecord synchronous_;
  std::string own_list_;
  std::string list_holder_;
  bool without_nodes_ = false; // since the start
};

} // namespace weir::cluster
