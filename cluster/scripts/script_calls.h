// Decides which of the operator's node commands run for a change of the node table, and with which
// arguments, as Pgpool-II does. PrimaryChange and Followers start those for a new primary.
#pragma once

#include "cluster/nodes/node_id.h"
#include "cluster/scripts/node_commands.h"
#include "cluster/scripts/node_events.h"

namespace weir::cluster {

class ScriptCalls {
public:
  // `view` must stay valid and current.
  ScriptCalls(NodeCommands& commands, const shmem::NodeView& view)
      : commands_(commands), view_(view) {}

  // Call it after each change of the node table. Only a member that `leads` runs commands.
  void table_changed(const config::Config& config, bool leads, bool fails_over_by_command);
  // Runs the command that promotes `target` in place of `primary`, if one is set.
  void promote(NodeId primary, NodeId target, const config::Config& config,
               NodeCommands::Ended ended);
  // In between, the fence of the old primary runs no command.
  void begin_switchover(NodeId primary) { switched_from_ = primary; }
  void end_switchover() { switched_from_ = {}; }

private:
  NodeCommands& commands_;
  const shmem::NodeView& view_;
  NodeEvents events_;
  NodeChange last_loss_;         // of a primary
  bool loss_unreported_ = false; // no command has run for it
  NodeId switched_from_;         // the old primary of a switchover; its fence is no lost standby
};

} // namespace weir::cluster
