// Which writable server may be the primary under Patroni (rule 48). Pure.
//
// With patroni_urls, it is the member that last held the leader lock. The lock expires while
// Patroni is stopped for maintenance, so that lasts until another member has it. While the API is
// silent, another server replaces that leader only if the leader no longer works and a standby
// follows the other.
//
// Without patroni_urls, only the standbys can show which of two writable servers is the leader.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "common/shmem/observations.h"

namespace weir::cluster {

// The last view of Patroni's API, by node number.
struct PatroniOrders {
  enum class Api : std::uint8_t { Unused, Awaited, Answers, Silent };
  Api api = Api::Unused;
  bool paused = false;
  std::string leader_name{}; // empty: no leader has been seen
  int leader = -1;           // also -1 if the leader is not a node
  std::set<int> replicas{};  // the other nodes that are known to be members
  std::set<int> no_load_balance{};

  bool decides() const { return api != Api::Unused && !leader_name.empty(); }
  bool operator==(const PatroniOrders&) const = default;
};

// The nodes that must get no write even if they are writable, with the reasons.
std::map<int, std::string> withheld_by_patroni(const PatroniOrders& orders,
                                               const shmem::NodeView& view,
                                               const std::vector<shmem::Observation>& seen);

// Without the API: whether a rival of the primary is Patroni's leader. Writes wait while that is
// Unknown. Patroni demotes a replica that was promoted by mistake in its next cycle.
enum class PatroniLeader : std::uint8_t { Unknown, Primary, Rival };
PatroniLeader patroni_leader(const shmem::NodeView& view,
                             const std::vector<shmem::Observation>& seen, int rival);

} // namespace weir::cluster
