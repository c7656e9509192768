// A session's settings go to a connection in the same write as its statement. Two clients with
// different settings take turns on one connection.
#include <gtest/gtest.h>

#include "test/support/meddler.h"
#include "test/support/pgweir.h"
#include "test/support/raw_client.h"

namespace weir::test {
namespace {

using namespace msg;

class PreludeTest : public testing::Test {
protected:
  PreludeTest() {
    client_.login();
    client_.ask(query("SET work_mem = '3MB'"));
    other_.must("SET work_mem = '5MB'");
  }
  std::string behind_other(const std::string& bytes) {
    EXPECT_EQ(other_.value("SHOW work_mem"), "5MB");
    return outline(client_.ask(bytes));
  }

  const Cluster& cluster_ = Cluster::shared();
  Meddler primary_{cluster_.port(0)};
  Pgweir weir_{cluster_,
               {{"pool_mode", "'transaction'"},
                {"num_init_children", "1"},
                {"max_pool", "1"},
                {"load_balance_mode", "off"},
                {"backend_port0", std::to_string(primary_.port())}}};
  RawClient client_{weir_.port()};
  Connection other_{weir_.conninfo()};
};

TEST_F(PreludeTest, the_statement_does_not_wait_for_its_answer) {
  primary_.interrupt(cstring("SET"), 0, "");
  primary_.change("SELECT 'behind'", "SELECT 'BEHIND'");
  client_.send(query("SELECT 'behind'"));
  expect_soon("the server has it",
              [&] { return primary_.interrupted() && primary_.changed() == 1; });
  primary_.hang_up();
}

TEST_F(PreludeTest, is_a_transaction_of_its_own) {
  EXPECT_EQ(behind_other(query("SELECT 1/0")), "E:22012 Z:I");
  EXPECT_EQ(outline(client_.ask(query("SHOW work_mem"))), "T D:3MB C:SHOW Z:I");
  EXPECT_EQ(behind_other(query("VACUUM (SKIP_LOCKED) plain")), "C:VACUUM Z:I");
  EXPECT_EQ(behind_other(parse("", "VACUUM (SKIP_LOCKED) plain") + msg::bind("", "") + execute("") +
                         sync()),
            "1 2 C:VACUUM Z:I");
  client_.ask(query("SET default_transaction_isolation = serializable"));
  EXPECT_EQ(behind_other(query("SHOW transaction_isolation")), "T D:serializable C:SHOW Z:I");
}

TEST_F(PreludeTest, what_is_sent_behind_the_statement_follows) {
  EXPECT_EQ(
      behind_other(query("COPY written (v) FROM STDIN") + copy_done() + query("SHOW work_mem")),
      "G C:COPY 0 Z:I");
  EXPECT_EQ(outline(client_.read_to_ready()), "T D:3MB C:SHOW Z:I");
}

// The server says nothing then: it is what it has reported last.
TEST_F(PreludeTest, who_sets_what_the_last_client_had_is_told) {
  Connection client(weir_.conninfo());
  other_.must("SET TimeZone = 'Asia/Tokyo'");
  client.must("SET TimeZone = 'Asia/Tokyo'");
  EXPECT_STREQ(PQparameterStatus(client.raw(), "TimeZone"), "Asia/Tokyo");
}

TEST_F(PreludeTest, nothing_runs_behind_one_that_is_refused) {
  const std::string insert =
      "INSERT INTO written(v) VALUES ('prelude ' || current_setting('work_mem'))";
  primary_.change("START TRANSACTION", "STOP  TRANSACTION");
  EXPECT_EQ(outline(client_.ask(query(insert))), "C:INSERT 0 1 Z:I");
  client_.ask(query("SET work_mem = '2MB'"));
  EXPECT_EQ(behind_other(parse("s", insert) + msg::bind("", "s") + execute("") + sync()),
            "1 2 C:INSERT 0 1 Z:I");
  EXPECT_GE(primary_.changed(), 3);
  EXPECT_EQ(
      other_.value(
          "WITH gone AS (DELETE FROM written WHERE v LIKE 'prelude %' RETURNING v) SELECT string_agg(v, ', ' ORDER BY v) FROM gone"),
      "prelude 2MB, prelude 3MB");
}

} // namespace
} // namespace weir::test
