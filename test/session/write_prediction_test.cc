// The prediction of writes. It compares the time of a transaction's reads with the cost of a move,
// which is less than a millisecond.
#include <gtest/gtest.h>

#include "test/session/client.h"

namespace weir::test {
namespace {

using namespace std::chrono_literals;

class WritePrediction : public testing::Test {
protected:
  static constexpr int kTransactionsToLearn = 20;

  void SetUp() override {
    stage_.servers().direct(0).must("GRANT UPDATE ON plain TO PUBLIC");
    warm_up(stage_);
    // pgweir looks up the function and the written table at their first use.
    client_.query("SELECT set_config('app.tenant', '0', true)");
    client_.query(kWrite);
    stage_.run_for(1s);
  }

  // The node of the transaction's first read.
  int run_transaction(const std::string& begin, bool writes) {
    const std::string tenant = std::to_string(++tenants_);
    EXPECT_TRUE(client_.query(begin).ends_with("Z:T"));
    client_.send(set_tenant_(tenant));
    EXPECT_TRUE(client_.read_reply().ends_with("Z:T"));
    const int node = read();
    if (writes) {
      EXPECT_EQ(client_.query(kWrite), "C:UPDATE 1 Z:T");
    }
    EXPECT_EQ(client_.query("SELECT current_setting('app.tenant')"),
              "T D:" + tenant + " C:SELECT 1 Z:T");
    EXPECT_EQ(client_.query("COMMIT"), "C:COMMIT Z:I");
    stage_.run_for(10ms); // a standby is not chosen while it rolls back its part
    return node;
  }

  void learn() {
    for (int i = 0; i < kTransactionsToLearn; ++i)
      ASSERT_GT(run_transaction("BEGIN", true), 0) << "transaction " << i;
  }

  Stage stage_;
  Client client_{stage_};
  std::function<std::string(const std::string&)> set_tenant_ = [](const std::string& tenant) {
    return msg::query("SET LOCAL app.tenant = " + tenant);
  };

private:
  static constexpr const char* kWrite = "UPDATE plain SET v = v WHERE id = 2";

  int read() {
    stage_.network().clear_trace();
    EXPECT_EQ(client_.query(kPlainRead), "T D:row 1 C:SELECT 1 Z:T");
    const std::vector<int> nodes = stage_.network().nodes_of(kPlainRead);
    return nodes.size() == 1 ? nodes.front() : -1;
  }

  int tenants_ = 0;
};

TEST_F(WritePrediction, an_opening_that_leads_to_writes_starts_on_the_primary) {
  learn();
  EXPECT_EQ(run_transaction("BEGIN", true), 0);
  EXPECT_GT(run_transaction("BEGIN READ ONLY", false), 0);
  EXPECT_EQ(run_transaction("BEGIN", false), 0);
  EXPECT_GT(run_transaction("BEGIN", false), 0);
}

TEST_F(WritePrediction, bound_values_do_not_hide_an_opening_that_leads_to_writes) {
  set_tenant_ = [](const std::string& tenant) {
    return msg::parse("", "SELECT set_config('app.tenant', $1, true)") +
           msg::bind("", "", {tenant}) + msg::execute("") + msg::sync();
  };
  learn();
  EXPECT_EQ(run_transaction("BEGIN", true), 0);
}

} // namespace
} // namespace weir::test
