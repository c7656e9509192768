#include "cluster/nodes/rival_primary.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

namespace weir::cluster {
namespace {

constexpr std::int64_t kStarted = 7;

// Two characters for each node: P (writable), S (a streaming standby) or s (down), and its
// timeline.
int chosen(const std::string& nodes, const Incumbent& incumbent) {
  const auto view = std::make_unique<shmem::NodeView>();
  std::vector<shmem::Observation> seen;
  std::vector<int> writable;
  for (std::size_t at = 0; at < nodes.size(); at += 2) {
    shmem::Observation& one = seen.emplace_back();
    one.belief = nodes[at] == 's' ? shmem::Belief::Down : shmem::Belief::Up;
    one.streams = nodes[at] != 'P';
    one.timeline = static_cast<std::uint32_t>(nodes[at + 1] - '0');
    one.started_at = kStarted;
    one.system = 7;
    view->nodes.at(at / 2).role = one.streams ? shmem::NodeRole::Standby : shmem::NodeRole::Primary;
    if (!one.streams) writable.push_back(view->count);
    ++view->count;
  }
  return choose_primary(*view, writable, seen, incumbent);
}

TEST(WriterEndpoint, table) {
  std::vector<shmem::Observation> seen(4);
  seen[0].started_at = 1; // another server
  seen[1].started_at = seen[2].started_at = seen[3].started_at = kStarted;
  struct Case {
    const char* what = nullptr;
    int primary = -1;
    std::vector<int> writable;
    int first = -1;
    int expected = -1;
  };
  for (const Case& row : {
           Case{"no primary", -1, {1, 2}, 1, -1},
           Case{"only the reader shows it yet", 2, {2}, 1, 2},
           Case{"the writer has followed", 2, {1, 2}, 1, 1},
           Case{"the writer is listed last", 1, {1, 3}, 3, 3},
           Case{"the first primary is a rival", 3, {0, 2, 3}, 0, 2},
           Case{"the primary is in doubt", 1, {2}, 1, 1},
       })
    EXPECT_EQ(writer_endpoint(row.primary, row.writable, seen, {.first = row.first}), row.expected)
        << row.what;
}

TEST(ChoosePrimary, at_the_start_a_server_of_another_cluster_waits_for_the_standbys) {
  EXPECT_EQ(chosen("P1s0", {.node = 0, .awaits_checks = true, .system = 7}), 0);
  EXPECT_EQ(chosen("P1s0", {.node = 0, .awaits_checks = true, .system = 8}), -1);
  EXPECT_EQ(chosen("P1s0", {.node = 0, .system = 8}), 0);
}

TEST(ChoosePrimary, table) {
  const Incumbent watched{.node = 0, .started_at = kStarted, .watched = true};
  const Incumbent stored{.node = 0, .started_at = kStarted};
  const Incumbent restarted{.node = 0, .started_at = 1, .watched = true};
  const Incumbent starting{.node = 0, .started_at = kStarted, .awaits_checks = true};
  const Incumbent unrecorded{.awaits_checks = true};
  struct Case {
    const char* what = nullptr;
    const char* nodes = nullptr;
    Incumbent incumbent;
    int primary = -1;
  };
  for (const Case& row : {
           Case{"a working primary stays", "P1P2S2", watched, 0},
           Case{"the primary is gone", "s1P2s1", watched, 1},
           Case{"it has run since pgweir stopped", "P1P2", stored, 0},
           Case{"... but the standbys have left it", "P1P2S2", stored, -1},
           Case{"a missed failover", "P1P2S2", restarted, 1},
           Case{"a restart beside a restored server", "P1P2S1", restarted, 0},
           Case{"either of these", "P1P2s1", restarted, -1},
           Case{"a former primary returns", "P2P1S1", restarted, 0},
           Case{"no record, and the standby follows the earlier timeline", "P1P2S1", {}, -1},
           Case{"no record, and it follows the later one", "P1P2S2", {}, 1},
           Case{"the last primary is neither", "s1P1P2S1", restarted, -1},
           Case{"no record, and a replaced primary answers first", "P1s0S1", unrecorded, -1},
           Case{"no record, and the other server is down", "P1s0S1", {}, 0},
           Case{"no record and no standby", "P1P2", {}, 1},
           Case{"the rival answers first", "s0P2s0", starting, -1},
           Case{"a new primary with its standby answers first", "s0P2S2", starting, 1},
           Case{"the last primary answers first", "P3s0s0", starting, 0},
       })
    EXPECT_EQ(chosen(row.nodes, row.incumbent), row.primary) << row.what;
}

TEST(HasAllCommits, needs_the_position_of_the_promotion) {
  shmem::Observation primary;
  primary.timeline = 1;
  shmem::Observation rival;
  rival.timeline = 2;
  EXPECT_FALSE(has_all_commits(rival, primary)) << "no position is known";
  primary.insert_lsn = 100;
  rival.lsn = 900;
  EXPECT_FALSE(has_all_commits(rival, primary)) << "its own WAL does not count";
  rival.promoted_at_lsn = 99;
  EXPECT_FALSE(has_all_commits(rival, primary));
  rival.promoted_at_lsn = 100;
  EXPECT_TRUE(has_all_commits(rival, primary));
}

} // namespace
} // namespace weir::cluster
