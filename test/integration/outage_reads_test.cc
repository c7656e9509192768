// Causal reads while there is no primary.
#include <future>

#include "test/support/lagging_reads.h"
#include "test/support/lost_work.h"

namespace weir::test {
namespace {

class OutageReadsTest : public LaggingReads {
protected:
  void make_synchronous() {
    Connection admin(cluster_.conninfo(0, "postgres"));
    for (const char* sql :
         {"ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (n1, n2)'",
          "ALTER SYSTEM SET synchronous_commit = on", "ALTER ROLE app RESET synchronous_commit",
          "ALTER SYSTEM SET log_statement = 'all'", "SELECT pg_reload_conf()"})
      admin.must(sql);
  }
  // Until pgweir has had the answers to its queries about synchronous standbys.
  void await_survey() {
    expect_soon("two surveys", [&] {
      const std::string log = cluster_.log(0);
      const char* survey = "SELECT application_name FROM pg_catalog.pg_stat_get_wal_senders()";
      return log.find(survey) != log.rfind(survey);
    });
  }
  static Settings impatient(Settings more = {}) {
    more["query_wait_timeout"] = "1";
    return more;
  }
};

TEST_F(OutageReadsTest, a_synchronous_standby_serves_reads_once_it_has_replayed) {
  make_synchronous();
  Pgweir weir(cluster_, with("strict", {{"query_wait_timeout", "20"}}));
  Connection client(weir.conninfo());
  ASSERT_TRUE(weir.reaches_standby(client, kRead));
  await_survey();
  const PausedReplay second(cluster_, {2});
  std::future<std::string> read;
  std::string value;
  {
    const PausedReplay first(cluster_, {1});
    value = increment(client);
    cluster_.kill_hard(0);
    read = std::async([&] { return client.value(kRead); });
    EXPECT_EQ(read.wait_for(std::chrono::milliseconds(300)), std::future_status::timeout);
  }
  EXPECT_EQ(read.get(), value);
  for (int i = 0; i < 20; ++i) EXPECT_EQ(weir.node_of(client, kRead), 1);
}

TEST_F(OutageReadsTest, a_read_that_fell_back_to_the_primary_runs_again_when_that_dies) {
  Pgweir weir(cluster_, with("strict", {{"causal_reads_outage_timeout", "0"}}));
  Connection client(weir.conninfo());
  const std::string slow = "SELECT n FROM tally, pg_sleep(0.3)";
  ASSERT_TRUE(weir.reaches_standby(client, "SELECT n FROM tally, pg_sleep(0)"));
  const PausedReplay paused(cluster_);
  increment();
  auto read = std::async([&] { return client.exec(slow); });
  expect_soon("the primary has it", [&] { return weir.nodes_of("pg_sleep(0.3)").size() == 1; });
  cluster_.kill_hard(0);
  EXPECT_TRUE(read.get().ok());
}

TEST_F(OutageReadsTest, reads_do_not_fall_back_to_a_frozen_primary) {
  Pgweir weir(cluster_, with("strict", {{"causal_reads_outage_timeout", "100"}}));
  Connection client(weir.conninfo());
  ASSERT_TRUE(weir.reaches_standby(client, kRead));
  cluster_.freeze(0);
  client.must(kRead + std::string(" /* frozen */"));
  EXPECT_EQ(weir.nodes_of("frozen").size(), 1U);
  EXPECT_GT(weir.nodes_of("frozen").at(0), 0);
  EXPECT_TRUE(weir.logged("causal_reads_outage_timeout has passed"));
  expect_soon("the report",
              [&] { return weir.logged("no standby is known to have every commit"); });
  cluster_.thaw(0);
}

// As a switchover through a proxy that this one has no contact with.
TEST_F(OutageReadsTest, strict_reads_leave_a_primary_that_another_proxy_has_replaced) {
  Pgweir weir(cluster_, with("strict"));
  Connection client(weir.conninfo());
  ASSERT_TRUE(weir.reaches_standby(client, kRead));
  Connection admin(cluster_.conninfo(0, "postgres"));
  admin.must("ALTER SYSTEM SET default_transaction_read_only = on");
  admin.must("SELECT pg_reload_conf()");
  expect_soon("the fence", [&] { return admin.value("SHOW transaction_read_only") == "on"; });
  EXPECT_TRUE(weir.reaches_standby(client, kRead));
  cluster_.wait_replayed();
  cluster_.promote(1);
  Connection writer(cluster_.conninfo(1));
  for (int i = 0; i < 20; ++i) {
    const std::string value = increment(writer);
    ASSERT_EQ(client.value(kRead), value);
  }
}

TEST_F(OutageReadsTest, without_proof_only_a_setting_ends_the_wait) {
  Pgweir weir(cluster_, with("strict", impatient()));
  Connection client(weir.conninfo());
  ASSERT_TRUE(weir.reaches_standby(client, kRead));
  const PausedReplay paused(cluster_, {1});
  const std::string value = increment(client);
  Connection ahead(cluster_.conninfo(2));
  expect_soon("node 2 has it", [&] { return ahead.value(kRead) == value; });
  cluster_.kill_hard(0);
  expect_soon("the wait ends in an error that names the setting", [&] {
    Connection waiter(weir.conninfo());
    return is_closed_at(waiter, kRead, "causal_reads_outage_timeout");
  });
  client.must("PGPOOL SET causal_reads_outage_timeout = 100");
  for (int i = 0; i < 10; ++i) EXPECT_EQ(client.value(kRead), value);
}

TEST_F(OutageReadsTest, a_client_that_read_on_the_primary_continues_on_a_complete_standby) {
  Pgweir weir(cluster_, with("session", {{"query_wait_timeout", "20"}}));
  Connection client(weir.conninfo());
  ASSERT_TRUE(weir.reaches_standby(client, kRead));
  const PausedReplay second(cluster_, {2});
  std::future<std::string> read;
  std::string value;
  {
    const PausedReplay first(cluster_, {1});
    value = increment();
    EXPECT_EQ(client.value(std::string("/*pgweir: primary*/ ") + kRead), value);
    cluster_.stop(0);
    read = std::async([&] { return client.value(kRead); });
    EXPECT_EQ(read.wait_for(std::chrono::milliseconds(300)), std::future_status::timeout);
  }
  EXPECT_EQ(read.get(), value);
}

} // namespace
} // namespace weir::test
