// The decisions about pointing a standby to another primary. Pure.
//
// Left alone: who follows the new primary already, and who follows another living standby (a
// cascade goes on by itself).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"
#include "common/pgclient/server_query.h"

namespace weir::cluster {

// A node as pgweir reaches it, and as others do.
struct NodeAddress {
  int node = -1;
  std::string hostname; // as configured; what a standby is told of the new primary
  int port = 0;
  ServerLogin login;
};

// Whether a standby that has received WAL up to `received` cannot follow a timeline that forks at
// `fork`. WAL is flushed and sent up to the end of a record or of a page. So the end of a page
// shortly after the fork is taken for an incomplete record, which the standby discards as the new
// primary did. If that guess is wrong, StandbyProgress still keeps reads away from it.
bool is_past_fork(std::uint64_t received, std::uint64_t fork);

// Returns a row if it has created the slot. An invalidated one is replaced.
std::string create_slot_sql(const std::string& slot);

struct NewSender {
  bool is_primary = true;              // false: it follows another standby, and goes on so
  std::optional<std::string> conninfo; // nothing: what it has is right
};
// Whom a standby shall follow that has the primary_conninfo NOW. STANDBYS: all that live. Pure.
Result<NewSender> new_sender(std::string_view now, const NodeAddress& standby,
                             const NodeAddress& primary, const std::vector<NodeAddress>& standbys);

} // namespace weir::cluster
