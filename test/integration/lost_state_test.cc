// What a session has lost with its connection it is told of; and it is not thrown out for what it
// has not.
#include <gtest/gtest.h>

#include "test/support/meddler.h"
#include "test/support/pgweir.h"
#include "test/support/raw_client.h"
#include "test/support/session_objects.h"

namespace weir::test {
namespace {

using namespace msg;

class LostStateTest : public testing::TestWithParam<const char*> {
protected:
  LostStateTest() { make_session_objects(cluster_); }
  std::string backend() { return client_.value("/*NO LOAD BALANCE*/ SELECT pg_backend_pid()"); }
  void end_backend(const std::string& pid) {
    Connection(cluster_.conninfo(0, "postgres"))
        .must("SELECT pg_terminate_backend(" + pid + ", 30000)");
  }
  void lose_block(const std::string& work) {
    client_.must("BEGIN");
    client_.must(work);
    end_backend(backend());
  }

  const Cluster& cluster_ = Cluster::shared();
  Pgweir weir_{cluster_, {{"pool_mode", GetParam()}, {"num_init_children", "1"}}};
  Connection client_{weir_.conninfo()};
};

TEST_P(LostStateTest, nothing_revives_a_lost_block) {
  for (const char* attempt :
       {"SELECT 1", "COMMIT; SELECT 1", "COMMIT AND CHAIN", "ROLLBACK AND CHAIN; SELECT 1"}) {
    Connection client(weir_.conninfo());
    client.must("BEGIN; INSERT INTO written(v) VALUES ('half')");
    end_backend(client.value("SELECT pg_backend_pid()"));
    EXPECT_FALSE(client.exec(attempt).ok()) << attempt;
    EXPECT_FALSE(client.ok()) << attempt;
  }
}

TEST_P(LostStateTest, a_lost_savepoint_ends_the_session) {
  lose_block("INSERT INTO written(v) VALUES ('half'); SAVEPOINT half");
  EXPECT_FALSE(client_.exec("ROLLBACK TO half").ok());
  EXPECT_FALSE(client_.exec("SELECT 1").ok());
  EXPECT_FALSE(client_.ok());
}

TEST_P(LostStateTest, a_block_that_began_with_the_lost_read_ends_the_session) {
  Meddler standby(cluster_.port(1));
  const Pgweir weir(cluster_, {{"pool_mode", GetParam()},
                               {"backend_port1", std::to_string(standby.port())},
                               {"backend_weight2", "0"}});
  RawClient client(weir.port());
  client.login();
  standby.interrupt("in a block", 1, "");
  client.send(query("BEGIN; SELECT 'in a block'"));
  EXPECT_EQ(outline(client.read_to('C')), "C:BEGIN");
  standby.hang_up();
  EXPECT_EQ(outline(client.read_to_ready()), "E:08006");
  EXPECT_TRUE(client.wait_closed());
}

TEST_P(LostStateTest, what_a_new_function_has_set_is_not_lost_silently) {
  const std::string pid = backend();
  client_.must("SELECT state_sets('3MB')");
  end_backend(pid);
  const Answer answer = client_.exec("/*NO LOAD BALANCE*/ SHOW work_mem");
  EXPECT_TRUE(answer.value() == "3MB" || PQstatus(client_.raw()) == CONNECTION_BAD)
      << answer.text();
}

TEST_P(LostStateTest, what_sql_has_prepared_is_there_again) {
  client_.must("PREPARE p AS DELETE FROM written WHERE false");
  client_.must("SET work_mem = '3MB'");
  end_backend(backend());
  client_.must("EXECUTE p");
}

TEST_P(LostStateTest, half_a_row_goes_to_nobody) {
  Meddler standby(cluster_.port(1));
  const Pgweir weir(cluster_, {{"pool_mode", GetParam()},
                               {"backend_port1", std::to_string(standby.port())},
                               {"backend_weight2", "0"}});
  RawClient client(weir.port());
  client.login();
  standby.interrupt("first row", 2, tagged('D', std::string(40, 'x')).substr(0, 20));
  client.send(query("VALUES ('first row'), ('second')"));
  EXPECT_EQ(outline(client.read_to('D')), "T D:first row");
  standby.hang_up();
  EXPECT_EQ(outline(client.read_to_ready()), "E:08006");
}

TEST_P(LostStateTest, a_read_that_was_drawn_for_the_primary_runs_again) {
  Meddler primary(cluster_.port(0));
  const Pgweir weir(cluster_, {{"pool_mode", GetParam()},
                               {"backend_port0", std::to_string(primary.port())},
                               {"primary_weight", "1"},
                               {"backend_weight1", "0"},
                               {"backend_weight2", "0"}});
  RawClient client(weir.port());
  client.login();
  primary.interrupt("once more", 1, "");
  client.send(query("SELECT 'once more'"));
  expect_soon("it has run", [&] { return primary.interrupted(); });
  primary.hang_up();
  EXPECT_EQ(outline(client.read_to_ready()), "T D:once more C:SELECT 1 Z:I");
}

INSTANTIATE_TEST_SUITE_P(modes, LostStateTest, testing::Values("session", "transaction"),
                         [](const auto& mode) { return std::string(mode.param); });

} // namespace
} // namespace weir::test
