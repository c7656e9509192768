// Clients that send ahead, send a batch in parts or use savepoints while their server connection
// ends. They are disconnected unless they have lost nothing.
#include <gtest/gtest.h>

#include <chrono>
#include <optional>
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
    client_->login();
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
  std::string next() { return outline(client_->read_to_ready()); }
  // The next error ends the connection. The client then logs in again.
  void expect_closed(const std::string& part_of_message) {
    const Message error = client_->read_to('E').back();
    EXPECT_EQ(outline({error}), "E:08006");
    EXPECT_NE(error.body.find(part_of_message), std::string::npos) << error.body;
    EXPECT_TRUE(client_->wait_closed());
    client_.emplace(weir_.port()).login();
  }
  void expect_well() {
    EXPECT_EQ(
        outline(client_->ask(query("SELECT 'still here' FROM written LIMIT 0; SELECT 'here'"))),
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
  std::optional<RawClient> client_{weir_.port()};
  Connection super_{Cluster::shared().conninfo(0, "postgres", "postgres")};
};

const std::string kSleep = "INSERT INTO written(v) SELECT 'lost pipeline' FROM pg_sleep(60)";

const std::string kInsert = "INSERT INTO written(v) VALUES ('lost pipeline')";

TEST_P(LostPipelineTest, a_pipeline_ends_its_connection) {
  const char* const no_effect = "had no effect";
  const char* const in_doubt = "is unknown";
  const std::string begin = query("BEGIN; " + kInsert);
  const std::pair<std::string, const char*> pipelines[] = {
      {begin + query(kSleep) + query(kInsert) + query("ROLLBACK"), no_effect},
      {begin + query(kSleep) + query("COMMIT"), in_doubt},
      {query(kSleep) + run(kInsert) + sync(), in_doubt},
      {run(kInsert) + run(kSleep) + sync(), in_doubt},
      {run(kSleep) + flush(), no_effect},
      {close('S', "old") + query(kSleep), in_doubt}};
  for (const auto& [messages, outcome] : pipelines) {
    client_->send(messages);
    end("pg_sleep(60)");
    expect_closed(outcome);
  }
  EXPECT_EQ(rows("lost pipeline"), 0);
}

TEST_P(LostPipelineTest, one_statement_ends_its_connection) {
  client_->send(parse("", kSleep) + describe('S', "") + flush());
  client_->read_to('n');
  client_->send(bind("", "") + execute("") + sync());
  end("pg_sleep(60)");
  expect_closed("is unknown");
  client_->ask(query("BEGIN; " + kInsert));
  client_->send(run(kSleep) + sync());
  end("pg_sleep(60)");
  expect_closed("had no effect");
  expect_well();
}

TEST_P(LostPipelineTest, a_transaction_with_savepoints_ends_its_connection) {
  client_->ask(query("BEGIN; " + kInsert + "; SAVEPOINT s"));
  client_->send(query(kSleep));
  end("pg_sleep(60)");
  expect_closed("had no effect");

  client_->ask(query("BEGIN; " + kInsert + "; SAVEPOINT open"));
  end("SAVEPOINT open", false);
  expect_closed("was aborted");

  // Between two nested transactions.
  client_->ask(query("BEGIN; SAVEPOINT s; " + kInsert + "; RELEASE s"));
  end("RELEASE s", false);
  client_->send(query("SAVEPOINT s"));
  expect_closed("server connection was lost");
  EXPECT_EQ(rows("lost pipeline"), 0);
}

TEST_P(LostPipelineTest, what_waited_behind_the_lost_request_does_not_run) {
  client_->send(query("DEALLOCATE ALL; " + kSleep) + query(kInsert));
  end("pg_sleep(60)");
  expect_closed("is unknown");
  EXPECT_EQ(rows("lost pipeline"), 0);
}

TEST_P(LostPipelineTest, an_answered_statement_without_its_sync_ends_its_connection) {
  client_->send(run(kInsert) + flush());
  EXPECT_EQ(outline(client_->read_to('C')), "1 2 C:INSERT 0 1");
  end(kInsert, false);
  expect_closed("had no effect");
  EXPECT_EQ(rows("lost pipeline"), 0);
}

// As after asyncpg's prepare().
TEST_P(LostPipelineTest, a_client_that_has_only_prepared_notices_nothing) {
  const std::string insert = "INSERT INTO written(v) VALUES ('not lost: prepared')";
  client_->send(parse("kept", insert) + flush());
  client_->read_to('1');
  const std::string who = " FROM pg_stat_activity WHERE usename = 'app'";
  super_.must("SELECT pg_terminate_backend(pid)" + who);
  expect_soon("it is gone", [&] { return super_.value("SELECT count(*)" + who) == "0"; });
  EXPECT_TRUE(client_->silent(std::chrono::milliseconds(200)));
  EXPECT_EQ(outline(client_->ask(bind("", "kept") + execute("") + sync())), "2 C:INSERT 0 1 Z:I");
}

TEST_P(LostPipelineTest, a_transaction_that_has_only_prepared_since_ends_its_connection) {
  client_->ask(query("BEGIN; " + kInsert));
  client_->send(parse("later", "SELECT 1") + flush());
  client_->read_to('1');
  end(kInsert, false);
  expect_closed("was aborted");
}

INSTANTIATE_TEST_SUITE_P(modes, LostPipelineTest, testing::Values("session", "transaction"),
                         [](const auto& mode) { return std::string(mode.param); });

} // namespace
} // namespace weir::test
