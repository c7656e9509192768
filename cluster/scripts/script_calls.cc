#include "cluster/scripts/script_calls.h"

#include <algorithm>
#include <utility>

#include "common/config/topology.h"

namespace weir::cluster {
namespace {

bool all_are_out(const shmem::NodeView& view) {
  return std::all_of(view.nodes.begin(), view.nodes.begin() + view.count, [](const auto& node) {
    return node.detached() || node.status == shmem::NodeStatus::Down ||
           node.status == shmem::NodeStatus::Unused;
  });
}

} // namespace

void ScriptCalls::table_changed(const config::Config& config, bool leads,
                                bool fails_over_by_command) {
  // Without roles there is no PrimaryChange, so all commands run from here.
  const bool sees_roles = config::knows_roles(config);
  for (const auto& [event, change] : events_.look(view_)) {
    if (event == NodeEvent::PrimaryLost) {
      last_loss_ = change;
      loss_unreported_ = sees_roles;
    }
    const bool of_primary = event == NodeEvent::PrimaryLost || event == NodeEvent::Follow;
    const bool of_switchover =
        event == NodeEvent::StandbyLost && change.node == switched_from_.number();
    if (leads && !of_switchover && !(of_primary && sees_roles))
      commands_.run(event, change, config);
  }
  if (view_.primary >= 0) loss_unreported_ = false;
  // Without a standby no failover begins. Pgpool-II still runs the command, with %m = -1.
  if (loss_unreported_ && leads && fails_over_by_command && all_are_out(view_))
    promote(NodeId(last_loss_.node), {}, config, {});
}

void ScriptCalls::promote(NodeId primary, NodeId target, const config::Config& config,
                          NodeCommands::Ended ended) {
  loss_unreported_ = false;
  const int old = primary.number();
  int old_main = last_loss_.node == old ? last_loss_.old_main : old;
  if (view_.primary == old) { // a switchover: no node has left the service yet
    old_main = 0;
    while (old_main < old && !view_.at(old_main).usable()) ++old_main;
  }
  commands_.run(NodeEvent::PrimaryLost, {old, target.number(), old_main, old}, config,
                std::move(ended));
}

} // namespace weir::cluster
