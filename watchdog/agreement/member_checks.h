// What the members' records say about their releases, the VIP, their disks and their
// configurations. Pure.
#pragma once

#include <string>

#include "watchdog/agreement/cluster_state.h"

namespace weir::watchdog {

// The message about a present member whose release is too old for this one, or empty. Such a member
// may hold the VIP without the advisory lock, and may ignore relayed commands.
std::string old_member_refusal(const ClusterState& state);

// The member that has set the VIP, or -1.
int vip_holder(const ClusterState& state);

// Why `self` cannot hand the VIP to `successor`, or to any member if that is -1. Empty if it can.
std::string handover_obstacle(const ClusterState& state, int self, int successor);

// A present member that is known not to have `node` in its configuration, or -1.
int member_without(const ClusterState& state, int node);

// The first node that another member has configured differently from `self`. Empty if there is
// none.
std::string node_list_difference(const ClusterState& state, int self);

// Another member whose disk has no more than `space`, or -1.
int member_with_disk(const ClusterState& state, int self, shmem::DiskSpace space);

} // namespace weir::watchdog
