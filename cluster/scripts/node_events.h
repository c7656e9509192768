// What operators have commands for: a node is lost or detached, or is there again. Pure, but for
// what it remembers.
#pragma once

#include <array>
#include <cstdint>
#include <vector>

#include "common/base/enum_text.h"
#include "common/shmem/views/node_view.h"

namespace weir::cluster {

// Follow: there is a new primary, and `node` shall follow it.
enum class NodeEvent : std::uint8_t { PrimaryLost, StandbyLost, Attached, Follow };
BOOST_DESCRIBE_ENUM(NodeEvent, PrimaryLost, StandbyLost, Attached, Follow)

// Node ids, -1: none. The main node is the lowest that is in service; of PrimaryLost, the one that
// shall be promoted; of Follow, the new primary.
struct NodeChange {
  int node = -1;
  int new_main = -1;
  int old_main = -1;
  int old_primary = -1;
  bool operator==(const NodeChange&) const = default;
};

class NodeEvents {
public:
  struct Seen {
    NodeEvent event;
    NodeChange change;
    bool operator==(const Seen&) const = default;
  };
  // What has happened since the last look. A node that is in doubt is where it was; the first
  // verdict about a node is no event.
  std::vector<Seen> look(const shmem::NodeView& view);

private:
  enum class Service : std::uint8_t { Unknown, In, Out };
  int lowest() const;

  std::array<Service, shmem::kMaxNodes> service_{};
  int primary_ = -1;               // the last one that was known
  bool primary_was_guess_ = false; // it was never seen writable, so its successor is no change
};

} // namespace weir::cluster
