// Clients of different drivers take turns on one server connection, whose TimeZone is UTC.
#include <gtest/gtest.h>

#include "test/session/client.h"

namespace weir::test {
namespace {

using namespace std::chrono_literals;

constexpr const char* kSettings =
    "SELECT pg_catalog.concat_ws('|', current_setting('application_name'), "
    "current_setting('DateStyle'), current_setting('TimeZone'))";
const msg::Parameters kJdbc = {
    {"client_encoding", "UTF8"}, {"DateStyle", "ISO"}, {"TimeZone", "UTC"}};

std::string row(const std::string& text) {
  return "T D:" + text + " C:SELECT 1 Z:I";
}

class DriverSettings : public testing::Test {
protected:
  // What the server runs for 100 reads, besides these.
  int extra_statements(Client& first, Client& second) {
    for (int i = 0; i < 3; ++i) { // lookups
      for (Client* client : {&first, &second}) client->query(kPlainRead);
      stage_.run_for(1s);
    }
    first.query(kPlainRead);
    second.query(kPlainRead);
    int statements = 0;
    stage_.network().observe([&](Link& link, Direction direction, const Message& message) {
      if (link.user() == Client::kUser && direction == Direction::ToProxy && message.tag == 'C')
        ++statements;
    });
    for (int i = 0; i < 50; ++i) {
      first.send(msg::parse("", kPlainRead) + msg::bind("", "", {}) + msg::execute("") +
                 msg::sync());
      EXPECT_EQ(first.read_reply(), "1 2 D:row 1 C:SELECT 1 Z:I");
      EXPECT_EQ(second.query(kPlainRead), row("row 1"));
    }
    stage_.network().observe({});
    return statements - 100;
  }
  // The rows, errors and reported parameters of a reply.
  static std::string hears(Client& client, const std::string& sql) {
    client.send(msg::query(sql));
    std::string heard;
    for (auto message = client.read(); message && message->tag != 'Z'; message = client.read()) {
      if (message->tag == 'D') heard += message->body.substr(6);
      if (message->tag == 'E') heard += message->field('C');
      if (message->tag == 'S')
        heard += " reports " + message->body.substr(0, message->body.find('\0'));
    }
    return heard;
  }
  bool query_commits_prelude() {
    return std::stoi(stage_.servers().direct(0).value("SHOW server_version_num")) < 180000;
  }

  Stage stage_{{{"route", "primary"}, {"default_pool_size", "1"}}};
};

TEST_F(DriverSettings, cost_a_statement_only_if_they_change_a_value) {
  Client jdbc(stage_, kJdbc);
  Client libpq(stage_);
  // Once a second, three are reset and set again.
  EXPECT_LE(extra_statements(jdbc, libpq), 3) << stage_.network().trace();
  Client named(stage_, {{"application_name", "psql"}});
  const int commits = query_commits_prelude() ? 0 : 100;
  EXPECT_LE(extra_statements(jdbc, named), 100 + 3 + commits) << stage_.network().trace();

  Client zoned(stage_, {{"TimeZone", "Etc/UTC"}, {"DateStyle", "SQL"}});
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(hears(zoned, kSettings), "|SQL, MDY|Etc/UTC");
    EXPECT_EQ(hears(libpq, kSettings), "|ISO, MDY|UTC");
    EXPECT_EQ(hears(jdbc, kSettings), "|ISO, MDY|UTC");
    EXPECT_EQ(hears(named, kSettings), "psql|ISO, MDY|UTC");
    EXPECT_EQ(hears(jdbc, kSettings), "|ISO, MDY|UTC");
    EXPECT_EQ(hears(named, "SELECT now() = statement_timestamp()"), "t");
  }
}

TEST_F(DriverSettings, stay_with_their_client_when_its_read_fails) {
  Client tokyo(stage_, {{"TimeZone", "Asia/Tokyo"}, {"application_name", "a"}});
  Client other(stage_, {{"application_name", "b"}});
  const std::string fails = "SELECT 1 / (id - 1) FROM plain WHERE id = 1";
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(hears(other, kSettings), "b|ISO, MDY|UTC");
    EXPECT_EQ(hears(tokyo, fails), "22012");
    EXPECT_EQ(hears(tokyo, kSettings), "a|ISO, MDY|Asia/Tokyo");
    EXPECT_EQ(hears(other, fails), "22012");
    EXPECT_EQ(hears(other, kSettings), "b|ISO, MDY|UTC");
    // The second read arrives while the first is on its way.
    tokyo.send(msg::query(fails));
    stage_.run_for(50us);
    tokyo.send(msg::query(kSettings));
    EXPECT_NE(tokyo.read_reply().find("E:22012"), std::string::npos);
    EXPECT_EQ(tokyo.read_reply(), row("a|ISO, MDY|Asia/Tokyo"));
    stage_.run_for(1s);
  }
}

TEST_F(DriverSettings, do_not_follow_or_hide_a_new_default) {
  Client jdbc(stage_, kJdbc);
  Client libpq(stage_);
  for (int i = 0; i < 3; ++i) {
    stage_.run_for(1s);
    for (Client* client : {&libpq, &jdbc, &libpq, &jdbc}) client->query(kSettings);
  }
  Connection& direct = stage_.servers().direct(0);
  direct.must("ALTER SYSTEM SET TimeZone = 'Asia/Tokyo'");
  direct.must("SELECT pg_reload_conf()");
  expect_soon("the reload", [&] { return direct.value("SHOW TimeZone") == "Asia/Tokyo"; });
  EXPECT_EQ(hears(jdbc, kSettings), "|ISO, MDY|UTC");
  stage_.run_for(1s);
  EXPECT_EQ(hears(libpq, kSettings), " reports TimeZone|ISO, MDY|Asia/Tokyo");
  EXPECT_EQ(hears(jdbc, kSettings), "|ISO, MDY|UTC");
  EXPECT_EQ(hears(libpq, kSettings), "|ISO, MDY|Asia/Tokyo");
  EXPECT_EQ(hears(jdbc, "RESET ALL"), "");
  EXPECT_EQ(hears(jdbc, kSettings), "|ISO, MDY|UTC");
}

} // namespace
} // namespace weir::test
