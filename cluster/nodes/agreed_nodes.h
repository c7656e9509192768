// One of several pgweirs (use_watchdog): how the node table and what is agreed come together. Pure.
//
// Up and down are agreed before they count: a failure that this pgweir sees alone leaves the node
// in doubt here, and nobody takes its place. What operators do takes effect here and is spread. Who
// leads says who the primary is, and who was replaced.
#pragma once

#include <array>
#include <optional>
#include <vector>

#include "common/shmem/observations.h"
#include "common/shmem/views/node_view.h"
#include "common/shmem/watchdog_board.h"

namespace weir::cluster {

using AgreedNodes = std::array<shmem::AgreedNodeState, shmem::kMaxNodes>;

// What health has SEEN of a node, as far as the others agree.
shmem::Observation as_agreed(shmem::Observation seen, bool agreed_down);

// A decision about nodes, from its proposal to its effect. shmem::NodeWish explains the fields.
struct NodeProposal {
  shmem::NodeWish wish = shmem::NodeWish::None;
  int node = -1;
  int other = -1;
  bool operator==(const NodeProposal&) const = default;
};

// What brings the node table from the state that was agreed BEFORE to NOW. Without a BEFORE:
// whatever it takes.
std::vector<NodeProposal> orders(const shmem::NodeView& view, const AgreedNodes* before,
                                 const AgreedNodes& now);

// What the others should agree to since it is so in VIEW. LEADS: this pgweir does. CANDIDATE: who
// is promoted, as agreed; -1: nobody.
std::optional<NodeProposal> proposal(const shmem::NodeView& view, const AgreedNodes& agreed,
                                     int candidate, bool leads);

} // namespace weir::cluster
