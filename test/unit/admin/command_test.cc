#include "child/admin/command.h"

#include <gtest/gtest.h>

namespace weir::admin {
namespace {

TEST(ShowCommand, names) {
  EXPECT_EQ(show_command("pool_nodes"), ShowCommand::Nodes);
  EXPECT_EQ(show_command("pool_processes"), ShowCommand::Processes);
  EXPECT_EQ(show_command("pool_pools"), ShowCommand::Pools);
  EXPECT_EQ(show_command("pool_status"), ShowCommand::Status);
  EXPECT_EQ(show_command("pool_backend_stats"), ShowCommand::BackendStats);
  EXPECT_EQ(show_command("pool_route_stats"), ShowCommand::RouteStats);
  EXPECT_EQ(show_command("pool_version"), ShowCommand::Version);
  EXPECT_EQ(show_command("pool_health_check_stats"), ShowCommand::HealthCheckStats);
  EXPECT_EQ(show_command("pool_cache"), ShowCommand::Cache);
  for (const char* other : {"", "pool_", "pool_node", "pool_nodess", "POOL_NODES", "search_path"}) {
    EXPECT_EQ(show_command(other), std::nullopt) << other;
  }
}

} // namespace
} // namespace weir::admin
