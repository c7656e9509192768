#include "common/config/tenants.h"

#include <gtest/gtest.h>

#include "common/config/loader.h"

namespace weir::config {
namespace {

LoadOutcome load_tenants(const std::string& lines, SettingPairs console = {}) {
  return load_with(
      {"/c/a.conf", {}, {}, {}, {}, std::move(console)},
      [&](const std::string&) -> Result<std::string> { return "[tenants]\n" + lines; });
}

TEST(Tenants, APoolBelongsToItsLineOrToItself) {
  const auto config =
      load_tenants(
          "web = user=web guarantee=30\nbatch = user=worker database=shop limit=80 weight=2")
          .config;
  ASSERT_NE(config, nullptr);
  EXPECT_EQ(tenant_of(*config, "any", "web"), "web");
  EXPECT_EQ(tenant_of(*config, "shop", "worker"), "batch");
  EXPECT_EQ(tenant_of(*config, "other", "worker"), "worker/other");
  EXPECT_EQ(tenant_policy(*config, "batch"), (TenantPolicy{0, 80, 2}));
  EXPECT_EQ(tenant_policy(*config, "worker/other"), TenantPolicy());
}

TEST(Tenants, BadLinesAreErrorsWithTheirLine) {
  for (const char* lines :
       {"a = user=u\nb = user=u", "a = user=u\na = user=v", "a = user=u\nb = user=u database=d",
        "a = database=d\nb = user=u database=d", "a = database=d\nb = user=u",
        "\nb = user=u guarantee=2 limit=1", "\nb = user=u weight=0", "\nb = guarantee=1"}) {
    const LoadOutcome outcome = load_tenants(lines);
    ASSERT_EQ(outcome.config, nullptr) << lines;
    EXPECT_EQ(outcome.errors.at(0).file + ":" + std::to_string(outcome.errors.at(0).line),
              "/c/a.conf:3")
        << lines;
  }
  EXPECT_NE(load_tenants("a = database=d\nb = user=u database=e").config, nullptr);
}

TEST(Tenants, UnknownKeysAreErrors) {
  const LoadOutcome outcome = load_tenants("a = user=u colour=blue limit=9");
  ASSERT_EQ(outcome.errors.size(), 1U);
  EXPECT_PRED_FORMAT2(testing::IsSubstring, "unknown key \"colour\"", outcome.errors[0].message);
  EXPECT_EQ(load_tenants("a = user=u", {{"[tenants] a", "colour=blue"}}).config, nullptr);
}

TEST(Tenants, SetChangesOnlyTheKeysThatItNames) {
  const auto config = load_tenants("a = user=u guarantee=3 limit=9",
                                   {{"[tenants] a", "weight=2"}, {"[tenants] a", "limit=0"}})
                          .config;
  ASSERT_NE(config, nullptr);
  EXPECT_EQ(tenant_policy(*config, "a"), (TenantPolicy{3, kNoLimit, 2}));
  EXPECT_EQ(load_tenants("a = user=u guarantee=3", {{"[tenants] a", "limit=2"}}).config, nullptr);
}

TEST(OnDemand, ItChangesOneDefaultAndRefusesWhatNeedsConstantChecks) {
  const auto load = [](const std::string& lines) {
    return load_with({"/c/a.conf", {}, {}, {}, {}, {}}, [&](const auto&) -> Result<std::string> {
      return "connect_on_demand = on\nbackend_hostname0 = 'a'\nbackend_port0 = 5432\n" + lines;
    });
  };
  EXPECT_EQ(load("").config->connection_life_time, 1);
  EXPECT_EQ(load("server_idle_timeout = 9").config->connection_life_time, 9);
  for (const char* lines : {"backend_hostname1 = 'b'\nbackend_port1 = 5432",
                            "sr_check_user = 'u'\nbackend_discovery = replication",
                            "sr_check_user = 'u'\nsynchronous_mode = on"}) {
    const LoadOutcome outcome = load(lines);
    ASSERT_EQ(outcome.config, nullptr) << lines;
    EXPECT_EQ(outcome.errors.at(0).line, 1) << lines;
  }
}

} // namespace
} // namespace weir::config
