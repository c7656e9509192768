// Online recovery: who can be recovered, what is run for it, and when it is over.
#include "cluster/standbys/recovery_plan.h"

#include <gtest/gtest.h>

#include <functional>
#include <string>

namespace weir::cluster {
namespace {

using shmem::NodeAdmin;
using shmem::NodeStatus;

config::Config cluster() {
  config::Config config;
  config.backend_clustering_mode = "streaming_replication";
  config.recovery_1st_stage_command = "first";
  config.backends.resize(3);
  for (std::size_t id = 0; id < 3; ++id) {
    config.backends[id].hostname = id == 0 ? "/run/pg" : "db" + std::to_string(id);
    config.backends[id].port = 5432 + static_cast<std::int64_t>(id);
    config.backends[id].data_directory = "/data" + std::to_string(id);
  }
  return config;
}

// Node 0 is the primary, node 1 down, node 2 detached.
shmem::NodeView nodes() {
  shmem::NodeView view;
  view.count = 3;
  view.primary = 0;
  for (std::size_t id = 0; id < 3; ++id) {
    view.nodes[id].status = id == 1 ? NodeStatus::Down : NodeStatus::Up;
    view.nodes[id].admin = id == 2 ? NodeAdmin::Detached : NodeAdmin::Ready;
    view.nodes[id].port = 5432 + static_cast<std::int32_t>(id);
  }
  return view;
}

TEST(RecoveryObstacle, IsTold) {
  const auto obstacle = [](int node,
                           const std::function<void(config::Config&, shmem::NodeView&)>& change) {
    config::Config config = cluster();
    shmem::NodeView view = nodes();
    change(config, view);
    return recovery_obstacle(config, view, node);
  };
  const auto nothing = [](config::Config&, shmem::NodeView&) {};
  EXPECT_EQ(obstacle(1, nothing), "");
  EXPECT_EQ(obstacle(2, nothing), "");
  EXPECT_EQ(obstacle(0, nothing), "primary server cannot be recovered by online recovery.");
  EXPECT_EQ(obstacle(1, [](auto&, auto& view) { view.nodes[1].status = NodeStatus::Up; }),
            "node 1 is in use: detach it first");
  EXPECT_EQ(obstacle(1,
                     [](auto&, auto& view) {
                       view.nodes[1].status = NodeStatus::Up;
                       view.nodes[1].exclusion = shmem::Exclusion::NotFollowing;
                     }),
            "");
  EXPECT_EQ(obstacle(1, [](auto&, auto& view) { view.primary = -1; }),
            "there is no primary to copy the data from");
  EXPECT_NE(obstacle(1, [](auto& config, auto&) { config.recovery_1st_stage_command = ""; }), "");
  EXPECT_NE(obstacle(1, [](auto& config, auto&) { config.backend_clustering_mode = "raw"; }), "");
  EXPECT_EQ(obstacle(1, [](auto& config, auto&) { config.backends[0].data_directory = ""; }),
            "backend_data_directory0 is not set");
  EXPECT_NE(
      obstacle(1, [](auto& config, auto&) { config.backends[1].data_directory = "/data$(id)"; }),
      "");
  EXPECT_EQ(obstacle(1, [](auto& config, auto&) { config.backends[0] = config.backends[1]; }),
            "backend_data_directory1 is the data directory of the primary, node 0");
}

TEST(RecoveryOrder, GivesScriptsTheArgumentsOfPgpool) {
  const RecoveryOrder order = recovery_order(cluster(), nodes(), 1);
  EXPECT_EQ(
      stage_statement({"public", 7}, "first", order),
      "SET LOCAL statement_timeout TO 0; SELECT public.pgpool_recovery(E'first', E'db1', E'/data1', E'5432', 1, E'5433', E'localhost')");
  EXPECT_EQ(
      stage_statement({"public", 4}, "it's", order),
      "SET LOCAL statement_timeout TO 0; SELECT public.pgpool_recovery(E'it''s', E'db1', E'/data1', E'5432')");
  EXPECT_EQ(
      start_statement({"\"a b\"", 7}, order),
      "SET LOCAL statement_timeout TO 0; SELECT \"a b\".pgpool_remote_start(E'db1', E'/data1')");
  EXPECT_EQ(stage_command("/etc/my first", order),
            "'/etc/my first' '/data0' 'db1' '/data1' '5432' '1' '5433' 'localhost'");
  EXPECT_EQ(start_command("/etc/start", order), "'/etc/start' 'db1' '/data1'");
}

TEST(RecoveryState, OneStepAfterTheOther) {
  RecoveryOrder order = recovery_order(cluster(), nodes(), 1);
  const auto steps = [&order] {
    std::string out;
    RecoveryState state = RecoveryState::Idle;
    do {
      state = next_state(state, order);
      out += std::string(enum_name(state)) + " ";
      EXPECT_EQ(recovery_text(state, order).empty(), state == RecoveryState::Idle);
    } while (state != RecoveryState::Idle);
    return out;
  };
  EXPECT_EQ(steps(), "Asking FirstStage Starting Waiting Idle ");
  order.second_stage = "second";
  EXPECT_EQ(steps(), "Asking FirstStage SecondStage Starting Waiting Idle ");
}

TEST(RecoveryLook, SaysWhenItIsOver) {
  struct Row {
    const char* what;
    RecoveryState state;
    std::function<void(shmem::NodeView&, shmem::Observation&)> change;
    std::int64_t now;
    const char* why; // null: it goes on; empty: it has succeeded
  };
  const auto streams = [](auto&, auto& seen) { seen.streams = true; };
  const Row rows[] = {
      {"nothing is under way", RecoveryState::Idle, streams, 1, nullptr},
      {"it streams", RecoveryState::Waiting, streams, 2000, ""},
      {"the primary says so", RecoveryState::Waiting,
       [](auto&, auto& seen) { seen.replication_state.assign("streaming"); }, 2000, ""},
      {"it streamed before", RecoveryState::FirstStage, streams, 2000, nullptr},
      {"an answer from before", RecoveryState::Waiting,
       [](auto&, auto& seen) { seen.streams = true, seen.asked_at_ms = 1000; }, 2000, nullptr},
      {"it does not stream yet", RecoveryState::Waiting, [](auto&, auto&) {}, 2000, nullptr},
      {"it never does", RecoveryState::Waiting, [](auto&, auto&) {}, 91000,
       "did not start streaming within 90 s"},
      {"it does not answer", RecoveryState::Waiting,
       [](auto&, auto& seen) { seen.belief = shmem::Belief::Down, seen.text.assign("it refuses"); },
       91000, "(recovery_timeout): it refuses"},
      {"a copy takes its time", RecoveryState::FirstStage, [](auto&, auto&) {}, 9'000'000, nullptr},
      {"no standby", RecoveryState::Waiting, [](auto&, auto& seen) { seen.in_recovery = 0; }, 2000,
       "started as a primary"},
      {"attached", RecoveryState::FirstStage,
       [](auto& view, auto&) { view.nodes[1].admin = NodeAdmin::Ready; }, 2000,
       "attached during the recovery"},
      {"another primary", RecoveryState::FirstStage, [](auto& view, auto&) { view.primary = 2; },
       2000, "node 2 became the primary"},
      {"a primary in doubt", RecoveryState::FirstStage,
       [](auto& view, auto&) { view.primary = -1; }, 2000, nullptr},
      {"a primary that is down", RecoveryState::FirstStage,
       [](auto& view, auto&) { view.primary = -1, view.nodes[0].status = NodeStatus::Down; }, 2000,
       "is down"},
      {"another server", RecoveryState::FirstStage,
       [](auto& view, auto&) { view.nodes[1].port = 1; }, 2000, "changed its port"},
  };
  for (const Row& row : rows) {
    const RecoveryOrder order = recovery_order(cluster(), nodes(), 1);
    shmem::NodeView view = nodes();
    view.nodes[1].admin = NodeAdmin::Detached;
    shmem::Observation seen;
    seen.belief = shmem::Belief::Up;
    seen.in_recovery = 1;
    seen.asked_at_ms = 1500;
    row.change(view, seen);
    const auto problem = look_at_recovery(row.state, order, view, seen, 1000, row.now, 90000);
    EXPECT_EQ(problem.has_value(), row.why != nullptr) << row.what;
    if (!problem || row.why == nullptr) continue;
    EXPECT_EQ(problem->empty(), *row.why == '\0') << row.what;
    EXPECT_NE(problem->find(row.why), std::string::npos) << row.what << ": " << *problem;
  }
}

} // namespace
} // namespace weir::cluster
