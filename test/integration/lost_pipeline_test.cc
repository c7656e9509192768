// Clients that send ahead, or a batch in parts, while their server's connection ends: they keep
// their connection, and each thing that they have sent is answered in its order.
#include <gtest/gtest.h>

#include <chrono>
#include <csignal>
#include <string>
#include <vector>

#include "test/support/pgweir.h"
#include "test/support/raw_client.h"

namespace weir::test {
namespace {

using namespace msg; // NOLINT: the builders read as the protocol's own names

class LostPipelineTest : public testing::TestWithParam<const char*> {
protected:
  void SetUp() override {
    client_.login();
    Connection(Cluster::shared().conninfo(0)).must("DELETE FROM written WHERE v LIKE '%lost%'");
  }

  // Ends the connection on which the last statement with MARK ran; WORKING: not before the server
  // is at a pg_sleep(60).
  void end(const std::string& mark, bool working = true) {
    std::string who;
    expect_soon(mark + " runs", [&] {
      const std::vector<NodeStatement> sent = weir_.statements(mark);
      if (sent.empty()) return false;
      who = " FROM pg_stat_activity WHERE pid = " + std::to_string(sent.back().backend_pid);
      return super_.value("SELECT count(*)" + who +
                          (working ? " AND wait_event = 'PgSleep'" : "")) == "1";
    });
    super_.must("SELECT pg_terminate_backend(pid)" + who);
    expect_soon("it is gone", [&] { return super_.value("SELECT count(*)" + who) == "0"; });
  }
  std::string next() { return outline(client_.read_to_ready()); }
  void expect_well() {
    EXPECT_EQ(
        outline(client_.ask(query("SELECT 'still here' FROM written LIMIT 0; SELECT 'here'"))),
        "T C:SELECT 0 T D:here C:SELECT 1 Z:I");
  }
  int rows(const std::string& value) {
    return std::stoi(Connection(Cluster::shared().conninfo(0))
                         .value("SELECT count(*) FROM written WHERE v = '" + value + "'"));
  }
  static std::string run(const std::string& sql) {
    return parse("", sql) + bind("", "") + execute("");
  }

  Pgweir weir_{Cluster::shared(),
               {{"pool_mode", std::string("'") + GetParam() + "'"}, {"query_wait_timeout", "60"}}};
  RawClient client_{weir_.port()};
  Connection super_{Cluster::shared().conninfo(0, "postgres", "postgres")};
};

const std::string kSleep = "INSERT INTO written(v) SELECT 'lost pipeline' FROM pg_sleep(60)";

TEST_P(LostPipelineTest, in_a_block) {
  ASSERT_EQ(outline(client_.ask(query("BEGIN"))), "C:BEGIN Z:T");
  ASSERT_EQ(outline(client_.ask(query("INSERT INTO written(v) VALUES ('lost pipeline')"))),
            "C:INSERT 0 1 Z:T");
  client_.send(query(kSleep) + query("INSERT INTO written(v) VALUES ('lost pipeline')") +
               run("SELECT 1") + sync() + query("ROLLBACK") + query("SHOW work_mem"));
  end("pg_sleep(60)");
  EXPECT_EQ(next(), "E:40001 Z:E");
  EXPECT_EQ(next(), "E:25P02 Z:E");
  EXPECT_EQ(next(), "E:25P02 Z:E");
  EXPECT_EQ(next(), "C:ROLLBACK Z:I");
  EXPECT_EQ(next(), "E:40001 Z:I") << "it was sent to the server that is gone";
  expect_well();

  // The block stays a failed one for what the client sends later.
  ASSERT_EQ(outline(client_.ask(query("BEGIN"))), "C:BEGIN Z:T");
  client_.send(run(kSleep) + sync() + query("SELECT 1"));
  end("pg_sleep(60)");
  EXPECT_EQ(next(), "1 2 E:40001 Z:E");
  EXPECT_EQ(next(), "E:25P02 Z:E");
  EXPECT_EQ(outline(client_.ask(query("INSERT INTO written(v) VALUES ('lost pipeline')"))),
            "E:25P02 Z:E");
  EXPECT_EQ(outline(client_.ask(run("COMMIT") + sync())), "1 2 C:ROLLBACK Z:I");

  // A COMMIT that was on its way is in doubt, and so is all of its transaction.
  client_.send(query("BEGIN; INSERT INTO written(v) VALUES ('lost pipeline')") + query(kSleep) +
               query("COMMIT") + query("BEGIN"));
  EXPECT_EQ(next(), "C:BEGIN C:INSERT 0 1 Z:T");
  end("pg_sleep(60)");
  EXPECT_EQ(next(), "E:40003 Z:E");
  EXPECT_EQ(next(), "E:40003 Z:I");
  EXPECT_EQ(next(), "E:40001 Z:E");
  ASSERT_EQ(outline(client_.ask(query("ROLLBACK"))), "C:ROLLBACK Z:I");
  expect_well();
  EXPECT_EQ(rows("lost pipeline"), 0);
}

TEST_P(LostPipelineTest, one_by_one) {
  client_.send(query(kSleep) + run("INSERT INTO written(v) VALUES ('lost pipeline')") + sync() +
               sync() + query("SHOW work_mem"));
  end("pg_sleep(60)");
  EXPECT_EQ(next(), "E:40003 Z:I");
  EXPECT_EQ(next(), "E:40003 Z:I");
  EXPECT_EQ(next(), "Z:I");
  EXPECT_EQ(next(), "E:40001 Z:I");
  expect_well();
  EXPECT_EQ(rows("lost pipeline"), 0);
}

// What waits for the answers before it has not been sent yet.
TEST_P(LostPipelineTest, what_was_not_sent_runs) {
  client_.send(query("DEALLOCATE ALL; " + kSleep) +
               query("INSERT INTO written(v) VALUES ('not lost')") + run("SELECT 'runs'") + sync());
  end("pg_sleep(60)");
  EXPECT_EQ(next(), "C:DEALLOCATE ALL E:40003 Z:I");
  EXPECT_EQ(next(), "C:INSERT 0 1 Z:I");
  EXPECT_EQ(next(), "1 2 D:runs C:SELECT 1 Z:I");
  EXPECT_EQ(rows("not lost"), 1);
  client_.ask(query("DELETE FROM written WHERE v = 'not lost'"));
}

TEST_P(LostPipelineTest, a_batch_without_its_sync) {
  const std::string insert = "INSERT INTO written(v) VALUES ('lost pipeline')";
  client_.send(run(kSleep) + flush());
  end("pg_sleep(60)");
  EXPECT_EQ(outline(client_.read_to('E')), "1 2 E:40001") << "nothing is done before its Sync";
  client_.send(run(insert) + flush() + run(insert) +
               parse("", "SELECT '" + std::string(100000, 'x') + "'") + query(insert));
  EXPECT_TRUE(client_.silent(std::chrono::milliseconds(200)));
  EXPECT_EQ(outline(client_.ask(sync())), "Z:I");
  expect_well();

  // All of it was answered: the client is told with what it sends next.
  client_.send(run(insert) + flush());
  EXPECT_EQ(outline(client_.read_to('C')), "1 2 C:INSERT 0 1");
  end(insert, false);
  EXPECT_TRUE(client_.silent(std::chrono::milliseconds(200)));
  EXPECT_EQ(outline(client_.ask(run("SELECT 1") + sync())), "E:40001 Z:I");
  expect_well();
  client_.send(run(insert) + flush());
  EXPECT_EQ(outline(client_.read_to('C')), "1 2 C:INSERT 0 1");
  end(insert, false);
  const std::string told = outline(client_.ask(sync()));
  EXPECT_TRUE(told == "E:40001 Z:I" || told == "E:40003 Z:I")
      << told << ": in doubt if the Sync went out before the end was heard of";
  EXPECT_EQ(rows("lost pipeline"), 0);

  // In a block.
  ASSERT_EQ(outline(client_.ask(query("BEGIN"))), "C:BEGIN Z:T");
  client_.send(run(kSleep) + flush());
  end("pg_sleep(60)");
  EXPECT_EQ(outline(client_.read_to('E')), "1 2 E:40001");
  EXPECT_EQ(outline(client_.ask(run(insert) + sync())), "Z:E");
  EXPECT_EQ(outline(client_.ask(run(insert) + sync())), "E:25P02 Z:E");
  EXPECT_EQ(outline(client_.ask(query("ROLLBACK"))), "C:ROLLBACK Z:I");
  expect_well();
  EXPECT_EQ(rows("lost pipeline"), 0);
}

TEST_P(LostPipelineTest, a_query_after_an_answered_flush) {
  ASSERT_EQ(outline(client_.ask(query("BEGIN"))), "C:BEGIN Z:T");
  client_.send(run("INSERT INTO written(v) VALUES ('lost flush')") + flush());
  EXPECT_EQ(outline(client_.read_to('C')), "1 2 C:INSERT 0 1");
  end("lost flush", false);
  expect_soon("pgweir knows", [&] { return weir_.logged("lost in the middle of a request"); });
  EXPECT_EQ(outline(client_.ask(query("COMMIT"))), "E:40001 Z:E");
  EXPECT_EQ(outline(client_.ask(query("ROLLBACK"))), "C:ROLLBACK Z:I");
  expect_well();
}

TEST_P(LostPipelineTest, a_transaction_that_has_only_prepared_since_ends_at_once) {
  for (const auto& [last, replies] :
       {std::pair{"ROLLBACK", "C:ROLLBACK Z:I"}, {"COMMIT", "E:40001 Z:I"}}) {
    const std::string insert = std::string("INSERT INTO written(v) VALUES ('lost ") + last + "')";
    client_.ask(query("BEGIN; " + insert));
    client_.send(parse(last, "SELECT 1") + flush());
    client_.read_to('1');
    const std::size_t logged = weir_.log_size();
    end(insert, false);
    expect_soon("pgweir knows",
                [&] { return weir_.log().find("was lost", logged) != std::string::npos; });
    EXPECT_EQ(outline(client_.ask(query(last))), replies);
    EXPECT_EQ(outline(client_.ask(bind("", last) + execute("") + sync())), "2 D:1 C:SELECT 1 Z:I");
  }
}

TEST_P(LostPipelineTest, a_rollback_without_its_sync_skips_nothing) {
  ASSERT_EQ(outline(client_.ask(query("BEGIN"))), "C:BEGIN Z:T");
  client_.ask(query("INSERT INTO written(v) VALUES ('lost pipeline')"));
  client_.send(query(kSleep) + run("ROLLBACK") + flush());
  end("pg_sleep(60)");
  EXPECT_EQ(next(), "E:40001 Z:E");
  EXPECT_EQ(outline(client_.read_to('C')), "1 2 C:ROLLBACK");
  EXPECT_EQ(outline(client_.ask(run("SELECT 'runs'") + sync())), "1 2 D:runs C:SELECT 1 Z:I");
}

TEST_P(LostPipelineTest, a_read_is_not_answered_as_the_rollback_behind_it) {
  ASSERT_EQ(outline(client_.ask(query("BEGIN"))), "C:BEGIN Z:T");
  client_.ask(query("INSERT INTO written(v) VALUES ('lost pipeline')"));
  client_.send(query(kSleep) + run("SELECT 1") + run("ROLLBACK") + sync());
  end("pg_sleep(60)");
  EXPECT_EQ(next(), "E:40001 Z:E");
  EXPECT_EQ(next(), "E:40001 Z:I");
  expect_well();
}

// JDBC sends such a Query for autosave.
TEST_P(LostPipelineTest, a_query_inside_a_batch_is_skipped_with_it) {
  const std::string insert = "INSERT INTO written(v) VALUES ('lost pipeline')";
  client_.send(query(kSleep) + run(insert) + query("SELECT 'inside'"));
  expect_soon("it is sent", [&] { return weir_.logged("SELECT 'inside'"); });
  end("pg_sleep(60)");
  EXPECT_EQ(next(), "E:40003 Z:I");
  EXPECT_EQ(outline(client_.ask(run(insert) + sync())), "E:40003 Z:I") << "a Query commits";
  expect_well();
  EXPECT_EQ(rows("lost pipeline"), 0);
}

// A block that has only read yet is on a standby. What ends on the primary meanwhile, or just when
// the block moves there, is none of its.
TEST_P(LostPipelineTest, a_block_moves_to_a_new_connection) {
  Pgweir weir(Cluster::shared(), {{"pool_mode", std::string("'") + GetParam() + "'"},
                                  {"backend_weight0", "0"},
                                  {"num_init_children", "1"},
                                  {"transaction_routing", "move"},
                                  {"query_wait_timeout", "60"}});
  const std::vector<pid_t> children = weir.processes_named("child");
  ASSERT_EQ(children.size(), 1U);
  Connection client(weir.conninfo());
  const std::string read = "SELECT v FROM plain WHERE id = 1";
  const std::string row = std::string("lost idle ") + GetParam(); // both modes are tried at once
  const std::string insert = "INSERT INTO written(v) VALUES ('" + row + "')";
  ASSERT_TRUE(weir.reaches_standby(client, read));
  const auto end_primarys = [&] {
    const std::string who = " FROM pg_stat_activity WHERE pid = " +
                            std::to_string(weir.statements(row).back().backend_pid);
    super_.must("SELECT pg_terminate_backend(pid)" + who);
    expect_soon("it is gone", [&] { return super_.value("SELECT count(*)" + who) == "0"; });
  };
  for (const bool meanwhile : {true, false, true, false}) {
    client.must(insert);
    expect_soon("a block on a standby", [&] { // what the INSERT does is looked up
      client.must("BEGIN");
      if (weir.node_of(client, read) > 0) return true;
      client.must("ROLLBACK");
      return false;
    });
    if (meanwhile) end_primarys();
    ::kill(children.front(), SIGSTOP);
    ASSERT_EQ(PQsendQuery(client.raw(), insert.c_str()), 1);
    PQflush(client.raw());
    if (!meanwhile) end_primarys();
    ::kill(children.front(), SIGCONT);
    const ResultPtr result(PQgetResult(client.raw()));
    EXPECT_EQ(to_answer(result.get()).tag, "INSERT 0 1") << to_answer(result.get()).text();
    while (ResultPtr(PQgetResult(client.raw())) != nullptr) {
    }
    ASSERT_TRUE(client.ok()) << client.error();
    client.must("ROLLBACK");
  }
  EXPECT_EQ(rows(row), 4);
}

INSTANTIATE_TEST_SUITE_P(modes, LostPipelineTest, testing::Values("session", "transaction"),
                         [](const auto& mode) { return std::string(mode.param); });

} // namespace
} // namespace weir::test
