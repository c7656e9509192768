#include "cluster/patroni/patroni_leader.h"

#include <fmt/format.h>

#include <cstddef>

#include "cluster/nodes/rival_primary.h"

namespace weir::cluster {
namespace {

const shmem::Observation& last_check(const std::vector<shmem::Observation>& seen, int id) {
  return seen.at(static_cast<std::size_t>(id));
}

bool has_succeeded_leader(int id, int leader, const shmem::NodeView& view,
                          const std::vector<shmem::Observation>& seen) {
  if (view.primary == id && id != leader) return true; // it has passed this test before
  const bool leader_works = view.has(leader) && last_check(seen, leader).in_recovery == 0 &&
                            last_check(seen, leader).belief == shmem::Belief::Up;
  return !leader_works && has_follower(view, seen, id);
}

} // namespace

std::map<int, std::string> withheld_by_patroni(const PatroniOrders& orders,
                                               const shmem::NodeView& view,
                                               const std::vector<shmem::Observation>& seen) {
  using enum PatroniOrders::Api;
  std::map<int, std::string> withheld;
  for (int id = 0; id < view.count; ++id) {
    if (orders.api == Awaited && id != view.primary)
      withheld[id] = "it is writable, but Patroni has not answered yet";
    // The leader may be a node under an address that Patroni does not know.
    const bool is_other = orders.leader >= 0 ? id != orders.leader : orders.replicas.contains(id);
    if (!orders.decides() || !is_other) continue;
    if (orders.api == Answers) {
      withheld[id] = fmt::format("it is writable, but Patroni's leader is {}", orders.leader_name);
    } else if (!has_succeeded_leader(id, orders.leader, view, seen)) {
      withheld[id] =
          fmt::format("it is writable, but Patroni does not answer, and its last leader was {}",
                      orders.leader_name);
    }
  }
  return withheld;
}

PatroniLeader patroni_leader(const shmem::NodeView& view,
                             const std::vector<shmem::Observation>& seen, int rival) {
  const shmem::Observation& primary = last_check(seen, view.primary);
  if (last_check(seen, rival).timeline <= primary.timeline) return PatroniLeader::Primary;
  const bool is_abandoned =
      !primary.replication.has_patroni && last_check(seen, rival).replication.has_patroni;
  // A cascading standby follows its upstream whoever has promoted that.
  const bool has_all_followers =
      has_follower(view, seen, rival) && !has_follower(view, seen, view.primary);
  return is_abandoned || has_all_followers ? PatroniLeader::Rival : PatroniLeader::Unknown;
}

} // namespace weir::cluster
