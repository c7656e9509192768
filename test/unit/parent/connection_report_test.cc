#include "parent/connection_report.h"

#include <gtest/gtest.h>

namespace weir::parent {
namespace {

ConnectionReport report(int max_pool, int default_pool_size, bool primary = false) {
  config::Config config;
  config.num_init_children = 4;
  config.max_service_connections = 7;
  config.max_pool = max_pool;
  config.default_pool_size = default_pool_size;
  shmem::Observation seen;
  seen.hostname.assign("h");
  seen.port = 5432;
  seen.max_connections = 100;
  seen.reserved_connections = 5;
  return connection_report(config, 1, primary, seen);
}

TEST(ConnectionReport, TheArithmetic) {
  const char* const standby =
      "node 1 (h:5432) allows 100 connections: 5 are reserved or in use by others, 2 are for pgweir's health checks and lookups, and 93 are for clients";
  EXPECT_EQ(report(0, 0).text, standby);
  EXPECT_FALSE(report(23, 93).short_of);
  EXPECT_NE(report(0, 0, true)
                .text.find("9 are for pgweir's health checks and lookups, and 86 are for clients"),
            std::string::npos);
}

TEST(ConnectionReport, MoreIsAskedForThanThereIs) {
  EXPECT_TRUE(report(24, 0).short_of);
  EXPECT_NE(report(24, 0).text.find("num_init_children (4) times max_pool (24) is 96"),
            std::string::npos);
  EXPECT_TRUE(report(0, 94).short_of);
}

} // namespace
} // namespace weir::parent
