#include "pcp/watchdog_info.h"

#include <gtest/gtest.h>

#include "pcp/client/watchdog_text.h"

namespace weir::pcp {
namespace {

using Presence = shmem::PgweirView::Presence;

config::Config three() {
  config::Config config;
  config.delegate_ip = "10.0.0.9";
  config.pgweirs = {{"a", 9000, 9999}, {"b", 9000, 9999}, {"c\"", 9000, 9999}};
  return config;
}

shmem::WatchdogWord followed() {
  shmem::WatchdogWord word;
  word.state = shmem::WatchdogState::Follower;
  word.self = 1;
  word.leader = 0;
  word.pgweirs[0] = {Presence::There, 0, false, 5};
  word.pgweirs[1] = {Presence::There, 0, false, 1};
  word.pgweirs[2] = {Presence::Lost, 3, false, 1};
  return word;
}

TEST(watchdog_info, as_its_client_prints_it) {
  const auto text = print_watchdog(watchdog_json(three(), followed(), -1), false);
  ASSERT_TRUE(text) << text.error().one_line();
  EXPECT_EQ(*text, "3 2 NO a:9999 a\n\n"
                   "b:9999 b 9999 9000 7 STANDBY 0 MEMBER YES\n"
                   "a:9999 a 9999 9000 4 LEADER 0 MEMBER YES\n"
                   "c\":9999 c\" 9999 9000 8 LOST 3 REVOKED-LOST YES\n");
}

TEST(watchdog_info, one_of_them) {
  const auto text = print_watchdog(watchdog_json(three(), followed(), 0), false);
  ASSERT_TRUE(text);
  EXPECT_NE(text->find("b:9999 b"), std::string::npos);
  EXPECT_EQ(text->find("LEADER"), std::string::npos);
  EXPECT_EQ(watchdog_json(three(), followed(), 3), "");
}

TEST(watchdog_info, out_of_touch) {
  shmem::WatchdogWord word = followed();
  word.state = shmem::WatchdogState::NoQuorum;
  word.leader = -1;
  const auto text = print_watchdog(watchdog_json(three(), word, -1), true);
  ASSERT_TRUE(text);
  EXPECT_NE(text->find("QUORUM ABSENT"), std::string::npos);
  EXPECT_NE(text->find("NETWORK ISOLATION"), std::string::npos);
}

} // namespace
} // namespace weir::pcp
