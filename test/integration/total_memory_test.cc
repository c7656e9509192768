// max_total_client_state_size and SHOW CLIENT_STATE.
#include <gtest/gtest.h>
#include <sys/resource.h>

#include <algorithm>
#include <fstream>

#include "test/support/pgweir.h"
#include "test/support/shown.h"

namespace weir::test {
namespace {

// Returns the first error, or the last answer.
Answer prepare_large(Connection& client, int count) {
  static int number = 0;
  Answer answer;
  for (int i = 0; i < count && (i == 0 || answer.ok()); ++i) {
    const std::string name = "s" + std::to_string(++number);
    answer = client.prepare(name, "SELECT '" + name + std::string(30000, 'x') + "'");
  }
  return answer;
}

// To a little more than it uses.
void limit_address_space(pid_t child) {
  rlim_t pages = 0;
  std::ifstream("/proc/" + std::to_string(child) + "/statm") >> pages;
  const rlim_t bytes = pages * 4096 / 9 * 10 + (16U << 20U);
  ChildProcess limiter({.argv = {"/usr/bin/prlimit", "--pid", std::to_string(child),
                                 "--as=" + std::to_string(bytes)},
                        .environment = {},
                        .output = {}});
  ASSERT_EQ(limiter.wait(), 0);
}

TEST(TotalMemoryTest, the_largest_client_of_any_child_is_disconnected) {
  Pgweir weir(Cluster::shared(), {{"pool_mode", "'transaction'"},
                                  {"max_total_client_state_size", "'8MB'"},
                                  {"admin_users", "'postgres'"}});
  Connection large(weir.conninfo());
  Connection small(weir.conninfo());
  ASSERT_TRUE(prepare_large(large, 100).ok());
  small.must("SELECT pg_advisory_lock(3206)");

  const Answer state = Connection(weir.conninfo("postgres", "pgweir")).exec("SHOW CLIENT_STATE");
  ASSERT_TRUE(state.ok()) << state.text();
  EXPECT_EQ(state.rows.at(0).at(0), std::to_string(PQbackendPID(large.raw())));
  EXPECT_EQ(state.rows.at(0).at(8), "9");
  EXPECT_EQ(state.rows.at(0).at(9), "prepared statements and portals");
  EXPECT_TRUE(std::ranges::any_of(state.rows, [&](const Row& row) {
    return row.at(0) == std::to_string(PQbackendPID(small.raw())) && !row.at(10)->empty();
  })) << state.text();

  ASSERT_TRUE(prepare_large(small, 60).ok());
  ASSERT_TRUE(wait_until([&] { return weir.logged("for max_total_client_state_size"); }));
  EXPECT_FALSE(large.exec("SELECT 1").ok());
  EXPECT_EQ(small.value("SELECT 1"), "1");
}

TEST(TotalMemoryTest, a_child_survives_the_end_of_its_address_space) {
  if (program_is_sanitized()) GTEST_SKIP() << "the sanitizer has its own address space";
  Pgweir weir(Cluster::shared(), {{"pool_mode", "'transaction'"}, {"num_init_children", "1"}});
  Connection bystander(weir.conninfo());
  bystander.must("SELECT 1");
  const pid_t child = weir.processes_named("child").at(0);
  limit_address_space(child);

  Connection large(weir.conninfo());
  EXPECT_FALSE(prepare_large(large, 1000).ok());
  EXPECT_TRUE(weir.logged("has nearly used up its address space"));
  EXPECT_EQ(bystander.value("SELECT 1"), "1");
  Connection next(weir.conninfo());
  EXPECT_TRUE(prepare_large(next, 50).ok()) << "the freed memory is available again";
  EXPECT_EQ(weir.processes_named("child").at(0), child);
}

TEST(TotalMemoryTest, the_query_cache_stays_within_the_address_space) {
  if (program_is_sanitized()) GTEST_SKIP() << "the sanitizer has its own address space";
  const Pgweir weir(Cluster::shared(), {{"pool_mode", "transaction"},
                                        {"num_init_children", "1"},
                                        {"memory_cache_enabled", "on"},
                                        {"memqcache_total_size", "1GB"}});
  Connection client(weir.conninfo());
  const pid_t child = weir.processes_named("child").at(0);
  int next = 0;
  const auto read = [&] {
    return client.exec("SELECT repeat(v, 300), " + std::to_string(++next) + " FROM wide LIMIT 1")
        .ok();
  };
  expect_soon("15 MB in the cache", [&] {
    return read() && std::stoi(shown(weir, 0, "num_cache_entries", "SHOW POOL_CACHE")) >= 50;
  });
  limit_address_space(child);
  expect_soon("a smaller cache", [&] { return weir.logged("because memory is short"); });
  for (int i = 0; i < 500; ++i) ASSERT_TRUE(read());
  EXPECT_EQ(weir.processes_named("child").at(0), child);
}

} // namespace
} // namespace weir::test
