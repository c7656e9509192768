// What holds if causal_reads is written nowhere, and what writing strict adds.
#include <gtest/gtest.h>

#include "test/session/client.h"

namespace weir::test {
namespace {

using namespace std::chrono_literals;

constexpr const char* kRow = "T D:row 1 C:SELECT 1 Z:I";

// How many of ten equal reads reach a server.
std::size_t reads_on_servers(Stage& stage, Client& client) {
  const std::string read = "SELECT v FROM plain WHERE id = 1 AND true";
  const std::size_t before = stage.network().nodes_of(read).size();
  for (int i = 0; i < 10; ++i) EXPECT_EQ(client.query(read), kRow);
  return stage.network().nodes_of(read).size() - before;
}

TEST(DefaultMode, the_query_cache_gives_hits_until_the_session_asks_for_strict) {
  Stage stage(Settings{{"memory_cache_enabled", "on"}});
  Client client(stage);
  EXPECT_EQ(client.query("PGPOOL SHOW causal_reads"), "T D:strict C:SELECT 1 Z:I");
  reads_on_servers(stage, client);
  stage.run_for(100ms); // for the lookup of the table
  EXPECT_LE(reads_on_servers(stage, client), 2U);
  ASSERT_EQ(client.query("PGPOOL SET causal_reads = strict"), "C:SET Z:I");
  EXPECT_EQ(reads_on_servers(stage, client), 10U);
}

TEST(DefaultMode, strict_in_the_file_bypasses_the_query_cache) {
  Stage stage({{"memory_cache_enabled", "on"}, {"causal_reads", "strict"}});
  warm_up(stage);
  Client client(stage);
  EXPECT_EQ(reads_on_servers(stage, client), 10U);
}

TEST(DefaultMode, the_standby_route_needs_no_primary) {
  Stage stage(Settings{{"route", "standby"}});
  Client client(stage);
  ASSERT_EQ(client.query(kPlainRead), kRow);
  stage.network().stop(0, 1h);
  stage.run_for(5s);
  const auto asked = stage.now();
  EXPECT_EQ(client.query(kPlainRead), kRow);
  EXPECT_LT(stage.now() - asked, 100ms);
}

TEST(DefaultMode, a_read_that_finds_no_primary_names_the_setting_that_would_serve_it) {
  Stage stage(Settings{{"query_wait_timeout", "2"}});
  warm_up(stage);
  Client refused(stage);
  Client served(stage);
  stage.network().stop(0, 1h);
  stage.run_for(5s);
  refused.send(msg::query(kPlainRead));
  const Message error = refused.read().value_or(Message{});
  EXPECT_EQ(error.field('C'), "57P03");
  EXPECT_NE(error.field('H').find("causal_reads_outage_timeout"), std::string::npos) << error.body;
  ASSERT_EQ(served.query("PGPOOL SET causal_reads_outage_timeout = 0"), "C:SET Z:I");
  EXPECT_EQ(served.query(kPlainRead), kRow);
}

} // namespace
} // namespace weir::test
