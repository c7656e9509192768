// What a pgweir lets through that has lost touch with the others: they may have given the primary's
// place to another server, and it would not know. Pure.
#pragma once

#include <cstdint>
#include <vector>

#include "common/base/clock.h"
#include "common/shmem/watchdog_board.h"

namespace weir::watchdog {

// isolation_mode
enum class IsolationMode : std::uint8_t { ReadOnly, Refuse, Serve };

using shmem::Passage;

// How a member of the store answers when it is connected to.
enum class StoreMember : std::uint8_t {
  Silent, // cut off, or not asked yet: it may be deciding with others
  Gone,   // its machine says that nobody listens there: it decides nothing
  There   // it listens
};

// What a pgweir sees without the store.
struct Outlook {
  std::vector<StoreMember> members;
  int nodes = 0;         // that were in service when it last heard of the others
  int nodes_up = 0;      // of those, by its own checks
  bool was_down = false; // nobody_decides() was true a moment ago
  // With wd_remove_shutdown_nodes: the members of the store that were stopped on purpose.
  int stopped = 0;
  bool all_lost_store = false; // every member says so through the primary
};

// The store is down as a whole, and nothing can have changed. A firewall that rejects looks like a
// member that is gone, so no member may be there, and this pgweir must be on the side of most
// nodes. Once that was so, it lasts until a majority of the members may be running. It also begins
// when so many members have announced their stop that the others are no majority. A store that is
// merely silent counts as down while no member reaches it.
bool nobody_decides(const Outlook& outlook);

// LOST: for how long this pgweir has been out of touch; negative: it is not.
Passage passage(IsolationMode mode, Milliseconds lost, const Outlook& outlook);

} // namespace weir::watchdog
