#include "tools/doctor/doctor_advice.h"

#include <gtest/gtest.h>

#include "health/replication.h"

namespace weir::tools {
namespace {

config::Config one_proxy(const char* causal_reads) {
  config::Config config;
  config.backends.resize(2);
  config.backend_discovery = "off";
  config.backend_clustering_mode = "streaming_replication";
  config.load_balance_mode = true;
  config.causal_reads = causal_reads;
  return config;
}

TEST(DoctorAdviceTest, each_sign_of_other_proxies_is_named) {
  config::Config config = one_proxy("global");
  EXPECT_EQ(stale_reads_warning(config), "");
  config.settings.peers[2] = {};
  EXPECT_TRUE(stale_reads_warning(config).starts_with("[peers] shows"));
  config.budget_coordination = "etcd";
  EXPECT_TRUE(stale_reads_warning(config).starts_with("the shared connection budget shows"));
  config.use_watchdog = true;
  EXPECT_TRUE(stale_reads_warning(config).starts_with("use_watchdog shows"));
}

TEST(DoctorAdviceTest, other_proxies_matter_only_to_causal_reads_on_standbys) {
  const auto warns = [](config::Config config) {
    config.use_watchdog = true;
    return !stale_reads_warning(config).empty();
  };
  for (const char* mode : {"off", "strict"}) EXPECT_FALSE(warns(one_proxy(mode)));
  config::Config config = one_proxy("global");
  config.backends.resize(1);
  EXPECT_FALSE(warns(config));
  config.backend_discovery = "replication";
  EXPECT_TRUE(warns(config));
  config.load_balance_mode = false;
  EXPECT_FALSE(warns(config));
}

TEST(DoctorAdviceTest, strict_reads_stay_on_the_primary_without_wal_positions) {
  EXPECT_TRUE(
      health::reads_without_positions(one_proxy("strict"))
          .starts_with("With causal_reads = strict, all reads of tables stay on the primary"));
}

} // namespace
} // namespace weir::tools
