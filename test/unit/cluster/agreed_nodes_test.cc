#include "cluster/nodes/agreed_nodes.h"

#include <gtest/gtest.h>

#include <string>

namespace weir::cluster {
namespace {

using shmem::Belief;
using shmem::NodeAdmin;
using shmem::NodeRole;
using shmem::NodeStatus;
using shmem::NodeWish;
using Kind = shmem::NodeWish;

TEST(agreed_nodes, a_failure_counts_when_it_is_agreed) {
  const auto judged = [](Belief seen, bool agreed_down) {
    shmem::Observation observation;
    observation.belief = seen;
    return as_agreed(observation, agreed_down).belief;
  };
  EXPECT_EQ(judged(Belief::Up, false), Belief::Up);
  EXPECT_EQ(judged(Belief::Down, false), Belief::Doubtful);
  EXPECT_EQ(judged(Belief::Doubtful, false), Belief::Doubtful);
  EXPECT_EQ(judged(Belief::Unknown, false), Belief::Unknown);
  EXPECT_EQ(judged(Belief::Up, true), Belief::Down);
  EXPECT_EQ(judged(Belief::Doubtful, true), Belief::Down);
  EXPECT_EQ(judged(Belief::Down, true), Belief::Down);
  EXPECT_EQ(judged(Belief::Unknown, true), Belief::Unknown); // this pgweir has just started
}

// One letter a node: r ready, d detached, f fenced; an upper case one is the primary. The role of
// all others is a standby's.
shmem::NodeView view_of(const std::string& letters) {
  shmem::NodeView view;
  for (const char letter : letters) {
    shmem::Node& node = view.nodes[static_cast<std::size_t>(view.count)];
    node.status = NodeStatus::Up;
    node.role = letter == 'R' ? NodeRole::Primary : NodeRole::Standby;
    node.admin = letter == 'd' ? NodeAdmin::Detached : NodeAdmin::Ready;
    if (letter == 'f') node.admin = NodeAdmin::Fenced;
    if (letter == 'R') view.primary = view.count;
    ++view.count;
  }
  return view;
}

AgreedNodes agreed(const std::string& letters) {
  AgreedNodes made{};
  for (std::size_t i = 0; i < letters.size(); ++i)
    made[i] = {false, letters[i] == 'd', letters[i] == 'f'};
  return made;
}

TEST(agreed_nodes, orders_are_what_has_changed) {
  struct Row {
    const char* name;
    const char* here;
    const char* before; // null: nothing is known of it
    const char* now;
    std::vector<NodeProposal> orders;
  };
  const Row rows[] = {
      {"nothing", "Rrr", "rrr", "rrr", {}},
      {"detached elsewhere", "Rrr", "rrr", "rdr", {{Kind::Detach, 1}}},
      {"attached elsewhere", "Rdr", "rdr", "rrr", {{Kind::Attach, 1}}},
      {"replaced", "Rrr", "rrr", "frr", {{Kind::Fence, 0}}},
      {"follows again", "fRr", "frr", "rrr", {{Kind::Release, 0}}},
      {"detached here, and not told yet", "Rdr", "rrr", "rrr", {}},
      {"the first time, all counts",
       "Rdf",
       nullptr,
       "frd",
       {{Kind::Fence, 0}, {Kind::Attach, 1}, {Kind::Detach, 2}}},
  };
  for (const Row& row : rows) {
    const AgreedNodes before = agreed(row.before != nullptr ? row.before : "");
    EXPECT_EQ(orders(view_of(row.here), row.before != nullptr ? &before : nullptr, agreed(row.now)),
              row.orders)
        << row.name;
  }
}

TEST(agreed_nodes, proposals_are_what_is_otherwise_here) {
  struct Row {
    const char* name;
    const char* here;
    const char* agreed;
    int candidate;
    bool leads;
    NodeProposal proposal;
  };
  const Row rows[] = {
      {"nothing", "Rrr", "rrr", -1, true, {}},
      {"an operator detaches", "Rdr", "rrr", -1, false, {NodeWish::Detach, 1, -1}},
      {"and attaches", "Rrr", "rdr", -1, false, {NodeWish::Attach, 1, -1}},
      {"the promotion is over", "fRr", "frr", 1, true, {NodeWish::Settle, 1, -1}},
      {"others leave that to the leader", "fRr", "frr", 1, false, {}},
      {"the old primary came back in time", "Rrr", "frr", 1, true, {NodeWish::Settle, 0, -1}},
      {"it was overtaken", "fRr", "rrr", -1, true, {NodeWish::Fence, 0, -1}},
      {"it follows now", "rRr", "frr", -1, true, {NodeWish::Release, 0, -1}},
      {"while there is no primary nobody is fenced for good", "frr", "rrr", -1, true, {}},
  };
  for (const Row& row : rows) {
    const auto next = proposal(view_of(row.here), agreed(row.agreed), row.candidate, row.leads);
    EXPECT_EQ(next.value_or(NodeProposal{}), row.proposal) << row.name;
  }
}

} // namespace
} // namespace weir::cluster
