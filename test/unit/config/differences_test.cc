#include "common/config/differences.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "common/config/loader.h"

namespace weir::config {
namespace {

const std::string kNodes = "backend_hostname0 = a\nbackend_port0 = 1\nbackend_weight0 = 1\n"
                           "backend_hostname1 = b\nbackend_port1 = 1\nsr_check_user = check\n";
const std::string kPgpool = kNodes + "dialect = pgpool\nhealth_check_period = 5\n";
const std::string kPgBouncer = "[databases]\nshop = host=a pool_size=3\n[pgbouncer]\n";

Config loaded(const std::string& text) {
  const LoadOutcome outcome =
      load_with({"/c/main.conf", {}, {}}, [&](const std::string&) { return text; });
  EXPECT_EQ(outcome.errors.size(), 0U) << text;
  EXPECT_EQ(outcome.warnings.size(), 0U) << text;
  return outcome.config != nullptr ? *outcome.config : Config();
}

std::vector<std::string> restoring_lines(const std::string& text) {
  std::vector<std::string> lines;
  for (const Difference& one : find_differences(loaded(text))) {
    if (!one.restoring_line.empty()) lines.push_back(one.restoring_line);
  }
  return lines;
}

TEST(Differences, depend_on_the_file) {
  struct Case {
    std::string file;
    const char* line;
    bool is_listed;
  };
  const char* const pcp = "pcp_compat_version = 4.7  # put the version of your programs here";
  const char* const safe = "session_safe_function_list = 'my_report'  # put your functions here";
  const Case cases[] = {
      {kPgpool, safe, true},
      {kPgpool + "load_balance_mode = off", safe, false},
      {kPgBouncer, safe, false},
      {kPgBouncer + "pool_mode = transaction", safe, true},
      {kPgpool + "failover_command = 'x'", "failover_command_timeout = 0", true},
      {kPgpool, "failover_command_timeout = 0", false},
      {kPgpool, pcp, true},
      {kPgpool + "pcp_listen_addresses = ''\npcp_socket_dir = ''", pcp, false},
      {kPgpool + "num_init_children = 7", "default_pool_size = 7", true},
      {kPgpool + "max_client_conn = 50", "default_pool_size = 32", false},
      {kPgpool + "load_balance_mode = off", "causal_reads = off", false},
      {kPgpool, "causal_reads = off", true},
      {kPgpool + "statement_level_load_balance = off", "load_balance_algorithm = weighted", false},
      {kPgpool, "shared_listen = on", false},
      {kPgpool + "pool_mode = transaction\ndefault_pool_size = 2", "shared_listen = on", true},
      {kPgBouncer, "shared_listen = on", false},
      {kPgBouncer + "pool_mode = transaction", "shared_listen = on", true},
      {kPgBouncer + "[users]\nann = pool_mode=transaction", "shared_listen = on", true},
      {kPgBouncer + "client_idle_timeout = 5", "client_idle_timeout = 0", true}};
  for (const Case& one : cases)
    EXPECT_EQ(std::ranges::count(restoring_lines(one.file), one.line), one.is_listed ? 1 : 0)
        << one.line << " for\n"
        << one.file;
}

TEST(Differences, each_restoring_line_is_valid_and_ends_its_difference) {
  const std::string files[] = {
      kPgpool,
      kPgpool + "failover_command = 'x'\nfollow_primary_command = 'x'\nhealth_check_timeout = 0\n"
                "use_watchdog = on\nhostname0 = 'm'\nmemory_cache_enabled = on\n"
                "recovery_timeout = 0\nrecovery_1st_stage_command = 'x'\n",
      kPgBouncer + "pool_mode = transaction\nclient_idle_timeout = 5\n"};
  for (const std::string& file : files) {
    const std::vector<std::string> lines = restoring_lines(file);
    EXPECT_GE(lines.size(), 5U);
    for (const std::string& line : lines) {
      std::vector<std::string> others = lines;
      std::erase(others, line);
      EXPECT_EQ(restoring_lines(file + line), others);
    }
  }
}

TEST(Differences, a_pair_with_half_votes_learns_that_one_member_does_not_fail_over) {
  const std::string pair = kPgpool + "use_watchdog = on\nhostname0 = 'm'\nhostname1 = 'n'\n";
  const std::string half = pair + "enable_consensus_with_half_votes = on\n";
  const auto is_listed = [](const std::string& file) {
    return differences_report(loaded(file)).find("half_votes") != std::string::npos;
  };
  EXPECT_TRUE(is_listed(half));
  EXPECT_FALSE(is_listed(pair));
  EXPECT_FALSE(is_listed(half + "wd_fence_command = 'x'"));
}

TEST(Differences, the_report_begins_with_the_most_dangerous) {
  const std::string pgpool = differences_report(loaded(kPgpool));
  EXPECT_TRUE(pgpool.starts_with("/c/main.conf: differences from Pgpool-II, the most dangerous "
                                 "first:\n\n 1. After a function"))
      << pgpool;
  EXPECT_NE(pgpool.find("\n    Closest to Pgpool-II: default_pool_size = 32\n\n 3. "),
            std::string::npos);
  const std::string pgbouncer = differences_report(loaded(kPgBouncer + "pool_mode = transaction"));
  EXPECT_LT(pgbouncer.find(" pool has 3,"), pgbouncer.find(" 2. ")) << pgbouncer;
}

TEST(Differences, pgweirs_own_file_gets_at_most_a_hint) {
  EXPECT_EQ(differences_report(loaded(kNodes)), "");
  for (const char* line :
       {"backend_clustering_mode = streaming_replication\n", "insert_lock = on\n"}) {
    EXPECT_NE(differences_report(loaded(kNodes + line)).find("dialect = pgpool"),
              std::string::npos);
    EXPECT_EQ(differences_report(loaded(kNodes + line + "dialect = pgweir")), "");
  }
}

} // namespace
} // namespace weir::config
