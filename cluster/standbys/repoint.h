// Lets standbys follow another primary, by SQL and without touching their files: makes their
// replication slots on the new primary first, changes the address in their primary_conninfo, has
// them read it, and looks whether they receive WAL of its timeline.
//
// Left alone: who follows the new primary already, and who follows another living standby (a
// cascade goes on by itself).
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/clock.h"
#include "common/base/io/event.h"
#include "common/base/result.h"
#include "common/pgclient/server_query.h"

namespace weir::cluster {

class ClusterContext;

// A node as pgweir reaches it, and as others do.
struct NodeAddress {
  int node = -1;
  std::string hostname; // as configured; what a standby is told of the new primary
  int port = 0;
  ServerLogin login;
};

class Repointing {
public:
  struct Outcome {
    int node = -1;
    Status status; // an error: what could not be done there, and what to do
  };
  // Called once, when all have ended; must not destroy the Repointing at once.
  using Done = std::function<void(const std::vector<Outcome>&)>;

  // Begins at once, all standbys at the same time. PRIMARY takes writes already, or will soon.
  // LIMIT: for all of it.
  Repointing(ClusterContext& cluster, int primary, const std::vector<int>& standbys,
             Milliseconds limit, Done done);
  ~Repointing();
  Repointing(const Repointing&) = delete;
  Repointing& operator=(const Repointing&) = delete;

private:
  class Follower;

  ClusterContext& cluster_;
  const NodeAddress primary_;
  const Monotonic until_;
  std::vector<NodeAddress> standbys_;
  std::vector<std::unique_ptr<Follower>> followers_;
  std::vector<Outcome> outcomes_;
  const Done done_;
  Timer nobody_; // there is none to be re-pointed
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
