// replication_delay_source_cmd: what it is asked, and what its answers mean.
#include "health/delay_command.h"

#include <gtest/gtest.h>

namespace weir::health {
namespace {

config::Config cluster() {
  config::Config config;
  config.backends.resize(4);
  const char* hosts[] = {"one", "two", "it's", ""};
  for (std::size_t i = 0; i < 4; ++i) {
    config.backends[i].hostname = hosts[i];
    config.backends[i].port = i == 3 ? 0 : 5432 + static_cast<int>(i);
  }
  config.replication_delay_source_cmd = "./delays -x";
  return config;
}

TEST(DelayCommandLine, NamesTheStandbysInTheirOrder) {
  const config::Config config = cluster();
  EXPECT_EQ(delay_command_nodes(config, 0), (std::vector<int>{1, 2}));
  EXPECT_EQ(delay_command_nodes(config, 1), (std::vector<int>{0, 2}));
  EXPECT_EQ(delay_command_line(config, {0, 2}), "./delays -x 'one:5432' 'it'\\''s:5434'");
}

TEST(DelayCommandOutput, EachWordIsANode) {
  struct Row {
    const char* output;
    std::vector<std::int64_t> delays;
  };
  for (const Row& row :
       {Row{"25 50", {25'000, 50'000}}, Row{"25.5\t100.75\n", {25'500, 100'750}},
        Row{" 0\n0.0004 ", {0, 0}}, Row{"-1 7", {-1, 7000}}, Row{"junk 50.5", {-1, 50'500}},
        Row{"-25 50", {-1, 50'000}}, Row{"nan inf", {-1, -1}}, Row{"1e300 1x", {-1, -1}},
        Row{"9999999 1", {9'999'999'000, 1000}}}) {
    const auto delays = parse_delays(row.output, 2);
    ASSERT_TRUE(delays.has_value()) << row.output;
    EXPECT_EQ(*delays, row.delays) << row.output;
  }
  for (const char* output : {"", " \n", "25", "1 2 3"})
    EXPECT_FALSE(parse_delays(output, 2).has_value()) << output;
}

} // namespace
} // namespace weir::health
