#include "cluster/patroni/patroni_leader.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

namespace weir::cluster {
namespace {

// Two characters for each node: P (writable), p (writable, and Patroni has no session there),
// S (a streaming standby) or x (down), and its timeline.
struct PatroniServers {
  PatroniServers(const std::string& nodes, int primary) {
    view->primary = primary;
    for (std::size_t at = 0; at < nodes.size(); at += 2) {
      shmem::Observation& one = seen.emplace_back();
      one.belief = nodes[at] == 'x' ? shmem::Belief::Down : shmem::Belief::Up;
      one.streams = nodes[at] == 'S';
      one.in_recovery = one.streams ? 1 : 0;
      one.timeline = static_cast<std::uint32_t>(nodes[at + 1] - '0');
      one.replication.has_patroni = nodes[at] != 'p';
      view->nodes.at(at / 2).role =
          one.streams ? shmem::NodeRole::Standby : shmem::NodeRole::Primary;
      ++view->count;
    }
  }
  std::unique_ptr<shmem::NodeView> view = std::make_unique<shmem::NodeView>();
  std::vector<shmem::Observation> seen;
};

TEST(PatroniLeaderTest, the_nodes_that_get_no_write) {
  using enum PatroniOrders::Api;
  const PatroniOrders answers{.api = Answers, .leader_name = "a", .leader = 0, .replicas = {1, 2}};
  const PatroniOrders silent{.api = Silent, .leader_name = "a", .leader = 0, .replicas = {1, 2}};
  const PatroniOrders unlisted{.api = Answers, .leader_name = "a", .replicas = {1}};
  struct Case {
    const char* what = nullptr;
    PatroniOrders orders;
    const char* nodes = nullptr;
    int primary = -1;
    const char* withheld = nullptr;
  };
  for (const Case& row : {
           Case{"no patroni_urls", {}, "P1P2S2", 0, ""},
           Case{"before the first reply", {.api = Awaited}, "P1P2S2", 0, "12"},
           Case{"no leader yet", {.api = Answers}, "P1S1S1", 0, ""},
           Case{"promoted by mistake", answers, "P1P2S2", 0, "12"},
           Case{"... while the leader is down", answers, "x1P2S2", -1, "12"},
           Case{"the leader has an unknown address", unlisted, "P1P2", 0, "1"},
           Case{"silent, and the leader works", silent, "P1P2S2", 0, "12"},
           Case{"silent, and no standby follows", silent, "x1P2x1", -1, "12"},
           Case{"the leader returns after a silent failover", silent, "P1P2x2", 1, "2"},
       }) {
    const PatroniServers servers(row.nodes, row.primary);
    std::string withheld;
    for (const auto& [id, reason] : withheld_by_patroni(row.orders, *servers.view, servers.seen))
      withheld += std::to_string(id);
    EXPECT_EQ(withheld, row.withheld) << row.what;
  }
  const PatroniServers failed_over("x1P2S2", -1);
  EXPECT_FALSE(withheld_by_patroni(silent, *failed_over.view, failed_over.seen).contains(1));
}

TEST(PatroniLeaderTest, two_writable_servers_without_the_api) {
  using enum PatroniLeader;
  for (const auto& [nodes, leader] : {std::pair("P2P1S2", Primary),
                                      {"P1P2", Unknown},
                                      {"P1P2S1", Unknown},
                                      {"P1P2S1S2", Unknown},
                                      {"P1P2S2", Rival},
                                      {"p1P2S1", Rival},
                                      {"p1p2S1", Unknown}}) {
    const PatroniServers servers(nodes, 0);
    EXPECT_EQ(patroni_leader(*servers.view, servers.seen, 1), leader) << nodes;
  }
}

} // namespace
} // namespace weir::cluster
