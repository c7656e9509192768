// The status file and the etcd keys in test/samples/format1 were written by release 0.1.0, after
// node 2 was detached, node 1 had replaced node 0 as the primary, and member 1 was stopped.
#include <gtest/gtest.h>

#include <fstream>

#include "cluster/status_file.h"
#include "test/support/paths.h"
#include "watchdog/agreement/cluster_state.h"

namespace weir::cluster {
namespace {

TEST(ReleasedState, the_status_file_loads) {
  const std::string text =
      StatusFile(test::source_dir() + "/test/samples/format1/pgpool_status").read();
  std::vector<config::BackendConfig> backends(3);
  for (std::size_t id = 0; id < backends.size(); ++id) {
    backends[id].hostname = "127.0.0.1";
    backends[id].port = 25700 + static_cast<int>(id);
  }
  EXPECT_TRUE(may_describe(text, backends));
  EXPECT_EQ(detached_in(text, backends), (std::vector<int>{0, 2}));
  EXPECT_EQ(fenced_in(text, backends), std::vector<int>{0});
  EXPECT_EQ(outdated_in(text, backends), std::vector<int>{0});
  EXPECT_EQ(last_primary_in(text), std::nullopt);
  EXPECT_EQ(pause_stamp_in(text), 0);
}

TEST(ReleasedState, the_etcd_keys_load_and_are_written_back_unchanged) {
  std::ifstream file(test::source_dir() + "/test/samples/format1/etcd_keys.tsv");
  watchdog::RangeAnswer answer;
  for (std::string key, value; std::getline(file, key, '\t') && std::getline(file, value);)
    answer.found.push_back({key, value, 4, 9, 0});
  ASSERT_EQ(answer.found.size(), 4U);
  const watchdog::ClusterState state = watchdog::read_cluster({"/pgweir/", 2}, answer, {});
  EXPECT_TRUE(state.damaged.empty());
  EXPECT_EQ(state.leader.value().member, 0);
  EXPECT_EQ(state.left, std::set<int>{1});
  EXPECT_TRUE(state.agreed.node(0).fenced);
  EXPECT_TRUE(state.agreed.node(2).detached);
  EXPECT_TRUE(has_legacy_member(state));
  EXPECT_EQ(to_text(state.agreed), answer.found[0].value);
  EXPECT_EQ(to_text(state.members.at(0).record), answer.found[3].value);
}

} // namespace
} // namespace weir::cluster
