// A split transaction holds the locks of its reads on the primary (rule 67).
#include <gtest/gtest.h>

#include <algorithm>

#include "test/session/client.h"

namespace weir::test {
namespace {

using namespace std::chrono_literals;

constexpr const char* kObjects = R"(
CREATE TABLE price AS SELECT 6 AS n;
CREATE TABLE "Stock ""x" AS SELECT 1 AS n, 2 AS secret;
CREATE TABLE viewed AS SELECT 1 AS n;
CREATE VIEW shown AS TABLE viewed;
CREATE MATERIALIZED VIEW summed AS SELECT 1 AS n;
CREATE TABLE called AS SELECT 1 AS n;
CREATE FUNCTION calls() RETURNS int STABLE LANGUAGE plpgsql AS 'BEGIN RETURN n FROM called; END';
CREATE TABLE sliced (n int) PARTITION BY LIST (n);
CREATE TABLE slice PARTITION OF sliced DEFAULT;
CREATE SCHEMA shop;
CREATE TABLE shop.price AS SELECT 9 AS n;
GRANT USAGE ON SCHEMA shop TO PUBLIC;
GRANT ALL ON price, shop.price, shown, summed, called, sliced TO PUBLIC;
GRANT SELECT (n) ON "Stock ""x" TO PUBLIC;
)";
constexpr const char* kPrice = "SELECT n FROM price";

class TableLocks : public testing::Test {
protected:
  TableLocks() {
    direct().must(kObjects);
    stage_.restart_proxy();
    warm_up(stage_);
    client_.emplace(stage_);
  }
  Connection& direct() { return stage_.servers().direct(0); }
  std::string query(const std::string& sql) { return client_->query(sql); }
  void must(std::initializer_list<const char*> statements) {
    for (const char* sql : statements) {
      const std::string reply = query(sql);
      EXPECT_EQ(reply.find("E:"), std::string::npos) << sql << ": " << reply;
    }
  }
  void look_up(const char* sql) {
    must({sql});
    stage_.run_for(1s);
  }
  int node_of(const char* sql) {
    stage_.network().clear_trace();
    must({sql});
    const std::vector<int> nodes = stage_.network().nodes_of(sql);
    return nodes.empty() ? -1 : nodes.back();
  }
  bool is_locked(const std::string& relation) {
    stage_.run_for(10ms); // pgweir does not wait for the end of an anchor
    return direct().value("SELECT count(*) > 0 FROM pg_locks WHERE pid <> pg_backend_pid() AND "
                          "granted AND relation = '" +
                          relation + "'::regclass") == "t";
  }
  void await_lock_wait() {
    ASSERT_TRUE(stage_.run_until(
        [&] { return direct().value("SELECT count(*) FROM pg_locks WHERE NOT granted") == "1"; }));
  }

  Stage stage_;
  std::optional<Client> client_;
};

TEST_F(TableLocks, each_read_locks_its_relations_until_the_transaction_ends) {
  struct Case {
    const char* read;
    const char* relation;
    bool uses_standby;
  };
  for (const auto& [read, relation, uses_standby] :
       {Case{kPrice, "price", true},
        {R"(SELECT n FROM "Stock ""x")", R"("Stock ""x")", true},
        {"SELECT n FROM shown", "viewed", true},
        {"WITH w AS (TABLE summed) SELECT * FROM w, w AS again", "summed", true},
        {"SELECT calls()", "called", false},
        {"SELECT n FROM sliced", "slice", false}}) {
    SCOPED_TRACE(read);
    look_up(read);
    for (const bool is_first : {true, false}) {
      must({"BEGIN"});
      if (!is_first) must({kPlainRead});
      EXPECT_FALSE(is_locked(relation));
      EXPECT_EQ(node_of(read) > 0, uses_standby);
      EXPECT_TRUE(is_locked(relation));
      must({"COMMIT"});
      EXPECT_FALSE(is_locked(relation));
    }
  }
}

TEST_F(TableLocks, a_table_is_locked_once_and_in_the_request_that_begins_the_transaction) {
  look_up(kPrice);
  stage_.network().clear_trace();
  must({"BEGIN", kPrice, kPrice, "SELECT n + 1 FROM price", "COMMIT"});
  EXPECT_EQ(stage_.network().nodes_of("pgweir_lock"), std::vector{0});
  EXPECT_EQ(stage_.network().nodes_of("BEGIN; SHOW").size(), 1U);
}

TEST_F(TableLocks, the_lock_follows_the_modes_and_the_search_path_of_the_transaction) {
  look_up(kPrice);
  look_up("SELECT n FROM shop.price");
  must(
      {"BEGIN ISOLATION LEVEL READ COMMITTED", "SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED"});
  EXPECT_GT(node_of(kPrice), 0);
  must({"SET LOCAL search_path = shop"});
  EXPECT_GT(node_of(kPrice), 0);
  EXPECT_TRUE(is_locked("shop.price"));
  EXPECT_EQ(query("UPDATE price SET n = n RETURNING n"), "T D:9 C:UPDATE 1 Z:T");
  EXPECT_EQ(query("SHOW transaction_isolation"), "T D:read uncommitted C:SHOW Z:T");
  must({"COMMIT", "BEGIN", "SAVEPOINT s", "SET LOCAL search_path = shop", kPrice});
  EXPECT_TRUE(is_locked("shop.price"));
  must({"ROLLBACK TO s"});
  EXPECT_EQ(query("UPDATE price SET n = n RETURNING n"), "T D:6 C:UPDATE 1 Z:T");
  must({"COMMIT"});
}

TEST_F(TableLocks, locks_survive_the_move_and_a_lifted_idle_timeout) {
  look_up(kPrice);
  look_up("TABLE shown");
  look_up("SELECT now()");
  must({"SET idle_in_transaction_session_timeout = '1h'", "BEGIN", kPlainRead});
  EXPECT_GT(node_of(kPrice), 0);
  EXPECT_EQ(node_of("DELETE FROM sliced"), 0);
  EXPECT_TRUE(is_locked("plain") && is_locked("price"));
  EXPECT_EQ(query("SHOW idle_in_transaction_session_timeout"), "T D:1h C:SHOW Z:T");
  must({"COMMIT"});
  stage_.run_for(1s);
  must({"BEGIN", "SELECT now()"});
  for (const char* read : {kPrice, "TABLE shown"}) EXPECT_GT(node_of(read), 0);
  must({"DELETE FROM sliced"});
  EXPECT_TRUE(is_locked("price") && is_locked("viewed"));
}

TEST_F(TableLocks, a_read_waits_for_a_migration_and_then_sees_it) {
  look_up(kPrice);
  must({"BEGIN", kPlainRead});
  direct().must("BEGIN; ALTER TABLE price ALTER n TYPE bigint USING n * 100");
  client_->send(msg::query(kPrice));
  await_lock_wait();
  direct().must("COMMIT");
  stage_.servers().before_request(0);
  EXPECT_EQ(client_->read_reply(), "T D:600 C:SELECT 1 Z:T");
}

TEST_F(TableLocks, the_wait_ends_as_on_one_server) {
  look_up(kPrice);
  for (const bool is_first : {true, false}) {
    SCOPED_TRACE(is_first);
    direct().must("BEGIN; LOCK price");
    must({"BEGIN"});
    if (!is_first) must({kPlainRead, "SAVEPOINT s"});
    client_->send(msg::query(kPrice));
    await_lock_wait();
    client_->cancel();
    EXPECT_EQ(client_->read_reply(), "E:57014 Z:E");
    direct().must("COMMIT");
    if (!is_first) must({"ROLLBACK TO s", kPrice});
    EXPECT_EQ(query("COMMIT"), is_first ? "C:ROLLBACK Z:I" : "C:COMMIT Z:I");
  }
  direct().must("BEGIN; LOCK price");
  must({"BEGIN", "SET LOCAL lock_timeout = 1"});
  EXPECT_EQ(query(kPrice), "E:55P03 Z:E");
  direct().must("COMMIT");
}

TEST_F(TableLocks, a_table_that_was_just_dropped_gives_the_primarys_error) {
  look_up(kPrice);
  must({"BEGIN", kPlainRead, "SAVEPOINT s"});
  direct().must("DROP TABLE price");
  EXPECT_EQ(query(kPrice), "E:42P01 Z:E");
  must({"ROLLBACK TO s", kPlainRead});
  EXPECT_EQ(query("COMMIT"), "C:COMMIT Z:I");
}

TEST_F(TableLocks, a_half_fetched_portal_survives_a_pause) {
  constexpr const char* kRows = "SELECT n FROM price, generate_series(1, 3)";
  look_up(kRows);
  must({"BEGIN"});
  client_->send(msg::parse("", kRows) + msg::bind("", "", {}) + msg::execute("", 2) + msg::sync());
  EXPECT_EQ(client_->read_reply(), "1 2 D:6 D:6 s Z:T");
  EXPECT_GT(stage_.network().nodes_of(kRows).back(), 0);
  stage_.run_for(5s);
  client_->send(msg::execute("", 2) + msg::sync());
  EXPECT_EQ(client_->read_reply(), "D:6 C:SELECT 1 Z:T");
}

} // namespace
} // namespace weir::test
