// Roles and catalog facts come from clients' connections when sr_check_user cannot provide them.
#include <gtest/gtest.h>

#include "test/support/node_fixture.h"

namespace weir::test {
namespace {

const char* const kPlainRead = "SELECT v FROM plain WHERE id = 1";
const char* const kInsert = "INSERT INTO written(v) VALUES ('without a check user')";

// As in Pgpool-II's samples for Kubernetes and Aurora.
Settings sample(const std::string& user, Settings more = {}) {
  more.insert({{"sr_check_user", user},
               {"health_check_user", user},
               {"sr_check_period", "0"},
               {"health_check_period", "0"},
               {"causal_reads", "session"}});
  return more;
}

// Each client leaves after one read.
void expect_balanced(Pgweir& weir, const std::string& sql) {
  expect_soon(sql + " on a standby", [&] {
    Connection client(weir.conninfo());
    return weir.node_of(client, sql) > 0;
  });
}

TEST(WithoutCheckUser, reads_are_balanced_with_the_flags_of_the_samples) {
  for (const auto& [user, mode] :
       {std::pair("''", "session"), {"'nobody'", "session"}, {"''", "transaction"}}) {
    Pgweir weir(Cluster::shared(),
                sample(user, {{"backend_flag0", "'ALWAYS_PRIMARY|DISALLOW_TO_FAILOVER'"},
                              {"delay_threshold", "10000000"},
                              {"pool_mode", mode}}));
    expect_balanced(weir, kPlainRead);
    expect_balanced(weir, "SELECT f_stable(1)");
    expect_balanced(weir, "SELECT 1 WHERE 1 %%= 11");
    Connection writer(weir.conninfo());
    EXPECT_EQ(weir.node_of(writer, "SELECT f_writes('without a check user')"), 0);
    EXPECT_EQ(weir.node_of(writer, "SELECT f_writes('without a check user')"), 0);
    EXPECT_TRUE(weir.reaches_standby(writer, kPlainRead));
    expect_soon("the log", [&] { return weir.logged("no health check can log in"); });
  }
}

TEST(WithoutCheckUser, the_primary_is_found_without_flags) {
  const Cluster& cluster = Cluster::shared();
  for (const char* user : {"''", "'nobody'"}) {
    Pgweir weir(cluster, sample(user, {{"backend_port0", std::to_string(cluster.port(2))},
                                       {"backend_port2", std::to_string(cluster.port(0))},
                                       {"backend_weight2", "0"},
                                       {"query_wait_timeout", "20"}}));
    Connection client(weir.conninfo());
    ASSERT_TRUE(client.ok()) << client.error();
    const Answer written = client.exec(kInsert);
    ASSERT_TRUE(written.ok()) << written.text();
    EXPECT_EQ(shown(weir, 2, "role"), "primary");
    Connection reader(weir.conninfo());
    expect_soon("reads on node 1", [&] { return weir.node_of(reader, kPlainRead) == 1; });
  }
}

TEST(WithoutCheckUser, standbys_alone_serve_reads_and_reject_writes) {
  const Cluster& cluster = Cluster::shared();
  Pgweir weir(cluster, sample("''", {{"backend_port0", std::to_string(cluster.port(2))}}));
  Connection client(weir.conninfo());
  EXPECT_EQ(client.value(kPlainRead), "row 1");
  EXPECT_EQ(client.exec(kInsert).sqlstate, "25006");
  expect_balanced(weir, kPlainRead);
}

class CheckUserTest : public NodeFixture {};

TEST_F(CheckUserTest, reads_are_balanced_in_a_database_that_refuses_it) {
  sql(0, "REVOKE CONNECT ON DATABASE app FROM PUBLIC; GRANT CONNECT ON DATABASE app TO app");
  cluster_.wait_replayed();
  start({{"sr_check_database", "'postgres'"},
         {"health_check_database", "'postgres'"},
         {"pool_mode", "session"},
         {"causal_reads", "session"}});
  expect_balanced(*weir_, kPlainRead);
  Connection client(weir_->conninfo());
  client.must(kInsert);
  EXPECT_TRUE(weir_->reaches_standby(client, kPlainRead));
  EXPECT_TRUE(weir_->logged("cannot be read as \"weir_check\""));
}

TEST_F(CheckUserTest, without_one_a_failover_is_followed_and_the_old_primary_stays_out) {
  start(sample("''", {{"causal_reads", "off"}, {"query_wait_timeout", "20"}}));
  ASSERT_TRUE(insert());
  expect_reads_on(1);
  cluster_.wait_replayed();
  Connection client(weir_->conninfo());
  cluster_.stop(0);
  expect_logged("there is no primary any more");
  PQsendQuery(client.raw(), kInsert);
  cluster_.promote(2);
  const ResultPtr result(PQgetResult(client.raw()));
  EXPECT_EQ(to_answer(result.get()).tag, "INSERT 0 1") << to_answer(result.get()).text();

  cluster_.start(0);
  expect_reason(0, "it is writable, but another node is the primary");
  ASSERT_TRUE(insert());
  EXPECT_EQ(sql(2, kCount), "2");
  cluster_.stop(2);
  expect_soon("node 0 is not used", [&] {
    return console("SHOW POOL_NODES").text().find("it lacks the commits of a newer primary") !=
           std::string::npos;
  });
}

} // namespace
} // namespace weir::test
