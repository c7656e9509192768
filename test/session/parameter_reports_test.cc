// The ParameterStatus messages that a client gets.
#include <gtest/gtest.h>

#include "test/session/client.h"

namespace weir::test {
namespace {

using namespace std::chrono_literals;

std::string run_unnamed(std::string_view sql) {
  return msg::parse("", sql) + msg::bind("", "", {}) + msg::execute("");
}

// The bodies of those that arrive before the next ReadyForQuery.
std::vector<std::string> read_reports(Client& client) {
  std::vector<std::string> reports;
  for (auto message = client.read(); message && message->tag != 'Z'; message = client.read()) {
    EXPECT_NE(message->tag, 'E') << message->field('M');
    if (message->tag == 'S') reports.push_back(message->body);
  }
  return reports;
}

// pgweir adds a Sync to an exchange that has moved the transaction to the primary.
TEST(ParameterReports, a_set_is_reported_if_its_exchange_continues_after_a_flush) {
  Stage stage;
  warm_up(stage);
  Client client(stage);
  ASSERT_EQ(client.query("BEGIN"), "C:BEGIN Z:T");
  ASSERT_EQ(client.query(kPlainRead), "T D:row 1 C:SELECT 1 Z:T");
  ASSERT_GT(stage.network().nodes_of(kPlainRead).back(), 0);
  client.send(run_unnamed("SET DateStyle = 'German, DMY'") + msg::flush());
  stage.run_for(10ms);
  client.send(run_unnamed(kPlainRead) + msg::sync());
  EXPECT_EQ(read_reports(client),
            std::vector{msg::cstring("DateStyle") + msg::cstring("German, DMY")});
  EXPECT_EQ(stage.network().nodes_of(kPlainRead).back(), 0);
  EXPECT_EQ(client.query("COMMIT"), "C:COMMIT Z:I");
}

} // namespace
} // namespace weir::test
