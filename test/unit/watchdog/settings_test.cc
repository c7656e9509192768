#include "common/config/topology.h"
#include "watchdog/settings.h"

#include <gtest/gtest.h>

#include "common/config/loader.h"

namespace weir::watchdog {
namespace {

std::shared_ptr<const config::Config> load(const std::string& text) {
  const auto outcome = config::load_with(
      {"/c/pgweir.conf", {}, {}}, [&](const std::string&) -> Result<std::string> { return text; });
  return outcome.config;
}

constexpr const char* kPair =
    "use_watchdog = on\nhostname0 = a\nwd_port0 = 7000\npgpool_port0 = 5432\nhostname2 = b\nwd_authkey = secret\nwd_priority = 4\n"
    "failover_require_consensus = off\nwd_lost_node_removal_timeout = 1min\nwork_dir = /w\n";

TEST(settings, own_id) {
  const auto config = load(kPair);
  ASSERT_NE(config, nullptr);
  EXPECT_EQ(own_id("2", *config).value_or(-1), 2);
  EXPECT_EQ(own_id(" 0 \r\n", *config).value_or(-1), 0);
  for (const char* bad : {"", "\n", "1", "3", "-1", "x", "0x", "99999999999999999999"})
    EXPECT_FALSE(own_id(bad, *config)) << bad;
}

TEST(settings, each_part_gets_its_own) {
  const auto config = load(kPair);
  ASSERT_NE(config, nullptr);
  const ParticipantSettings own = participant_settings(*config, 0, "run");
  EXPECT_EQ(own.keys.prefix, "/pgweir/");
  EXPECT_EQ(own.keys.members, 3);
  EXPECT_EQ(own.record.port, 5432);
  EXPECT_EQ(own.record.priority, 4);
  EXPECT_FALSE(own.agreement.consensus);
  EXPECT_TRUE(own.agreement.quorum);
  EXPECT_EQ(own.membership.remove_lost, Milliseconds(60000));
  const MemberSettings member = member_settings(*config, 2);
  EXPECT_EQ(member.machine, 2);
  ASSERT_EQ(member.machines.size(), 3U);
  EXPECT_EQ(member.machines[0].port, 7000);
  EXPECT_EQ(member.folder, "/w/pgweir_etcd");
  EXPECT_EQ(member.authkey, "secret");
  EXPECT_EQ(isolation_mode(*config), IsolationMode::ReadOnly);
}

TEST(settings, somebody_elses_store) {
  const auto config = load(
      "use_watchdog = on\nhostname0 = a\nwd_etcd = external\nwd_etcd_endpoints = 'e1:2379,https://e2:2379'\nwd_etcd_prefix = /mine\n");
  ASSERT_NE(config, nullptr);
  const auto store = read_external_store(*config);
  ASSERT_TRUE(store);
  EXPECT_EQ(store->endpoints.size(), 2U);
  EXPECT_FALSE(store->endpoints[0].tls);
  EXPECT_TRUE(store->endpoints[1].tls);
  EXPECT_EQ(participant_settings(*config, 0, "").keys.prefix, "/mine/");
}

} // namespace
} // namespace weir::watchdog
