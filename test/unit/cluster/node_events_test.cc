// Node tables one after the other -> what operators have commands for.
#include "cluster/scripts/node_events.h"

#include <gtest/gtest.h>

#include <string>

namespace weir::cluster {
namespace {

using shmem::NodeAdmin;
using shmem::NodeStatus;

// One letter a node: u up, s in doubt, d down, x detached, r draining, ? not checked yet, - unused.
shmem::NodeView view(const std::string& letters, int primary) {
  shmem::NodeView made;
  made.count = static_cast<std::int32_t>(letters.size());
  made.primary = primary;
  for (std::size_t id = 0; id < letters.size(); ++id) {
    const char letter = letters[id];
    made.nodes[id].status = letter == 's'   ? NodeStatus::Suspect
                            : letter == 'd' ? NodeStatus::Down
                            : letter == '?' ? NodeStatus::Unknown
                            : letter == '-' ? NodeStatus::Unused
                                            : NodeStatus::Up;
    made.nodes[id].admin = letter == 'x'   ? NodeAdmin::Detached
                           : letter == 'r' ? NodeAdmin::Draining
                                           : NodeAdmin::Ready;
  }
  return made;
}

std::string told(const std::vector<NodeEvents::Seen>& seen) {
  std::string out;
  for (const auto& [event, change] : seen) {
    out += std::string(out.empty() ? "" : " ") + std::string(enum_name(event)) + ":" +
           std::to_string(change.node) + "," + std::to_string(change.new_main) + "," +
           std::to_string(change.old_main) + "," + std::to_string(change.old_primary);
  }
  return out;
}

TEST(NodeEvents, AStandbyHasReturnedWhenItFollows) {
  NodeEvents events;
  events.look(view("ud", 0));
  shmem::NodeView stale = view("uu", 0);
  stale.nodes[1].exclusion = shmem::Exclusion::NotFollowing;
  EXPECT_EQ(told(events.look(stale)), "");
  EXPECT_EQ(told(events.look(view("uu", 0))), "Attached:1,0,0,0");
}

TEST(NodeEvents, OneTableAfterTheOther) {
  struct Row {
    const char* letters;
    int primary;
    const char* events; // event:node,new main,old main,old primary
  };
  NodeEvents events;
  for (const Row& row : {
           Row{"???", -1, ""},
           Row{"uud", 0, ""}, // the first verdict is no event
           Row{"uuu", 0, "Attached:2,0,0,0"},
           Row{"uus", 0, ""}, // doubt neither
           Row{"uuu", 0, ""},
           Row{"urx", 0, "StandbyLost:2,0,0,0"},
           Row{"uxx", 0, "StandbyLost:1,0,0,0"},
           Row{"uuu", 0, "Attached:1,0,0,0 Attached:2,0,0,0"},
           Row{"suu", -1, ""},
           Row{"duu", -1, "PrimaryLost:0,1,0,0"},
           Row{"duu", -1, ""},
           Row{"xuu", 2, "Follow:0,2,1,0 Follow:1,2,1,0"},
           Row{"uuu", 2, "Attached:0,0,1,2"},
           Row{"uu-", 1, "Follow:0,1,0,2"},
           Row{"ddu", 2, "StandbyLost:0,2,0,1 PrimaryLost:1,2,0,1 Follow:0,2,0,1 Follow:1,2,0,1"},
           Row{"ddd", -1, "PrimaryLost:2,-1,2,2"},
       }) {
    EXPECT_EQ(told(events.look(view(row.letters, row.primary))), row.events) << row.letters;
  }
}

} // namespace
} // namespace weir::cluster
