#include "common/process/descriptors.h"

#include <gtest/gtest.h>

#include "common/config/config.h"

namespace weir::process {
namespace {

TEST(Descriptors, Capacity) {
  EXPECT_EQ(client_capacity(20, 1), 0);
  EXPECT_EQ(client_capacity(256, 1), 101);
  EXPECT_EQ(client_capacity(1024, 32), 392);
  EXPECT_EQ(client_capacity(20000, 1), 15850);
  EXPECT_EQ(client_capacity(128, 1, 2), 24);
}

TEST(Descriptors, ASessionMayHoldAConnectionToEachNode) {
  config::Config config;
  config.backends.resize(3);
  config.backends[0].port = config.backends[2].port = 5432;
  config.pool_mode = "session";
  config.load_balance_mode = true;
  EXPECT_EQ(connections_per_client(config), 2);
  config.pool_mode = "transaction";
  EXPECT_EQ(connections_per_client(config), 1);
  config.settings.users["app"].pool_mode = config::PoolMode::Session;
  EXPECT_EQ(connections_per_client(config), 2);
  config.load_balance_mode = false;
  EXPECT_EQ(connections_per_client(config), 1);
}

TEST(Descriptors, TheWarningNamesTheSmallestSufficientLimit) {
  for (const std::int64_t children : {1, 3, 32}) {
    for (const std::int64_t clients : {1000, 50000}) {
      for (const std::int64_t per_client : {1, 3}) {
        const std::string text = descriptor_warning(256, children, clients, per_client);
        const std::int64_t advised = std::stoll(text.substr(text.rfind(' ')));
        EXPECT_EQ(descriptor_warning(advised, children, clients, per_client), "");
        EXPECT_GE(client_capacity(advised, children, per_client) * children, clients);
        EXPECT_LT(client_capacity(advised - 1, children, per_client) * children, clients);
      }
    }
  }
}

} // namespace
} // namespace weir::process
