// What pgweir writes to standard error when JOURNAL_STREAM says that it leads to the journal.
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <regex>
#include <sstream>

#include "test/support/ini_fixture.h"

namespace weir::test {
namespace {

SpawnOptions with_journal(const Pgweir& weir) {
  weir.add_file("log", "");
  struct stat status {};
  EXPECT_EQ(::stat((weir.folder() + "/log").c_str(), &status), 0);
  SpawnOptions how;
  how.environment["JOURNAL_STREAM"] =
      std::to_string(status.st_dev) + ":" + std::to_string(status.st_ino);
  return how;
}

TEST(JournalTest, every_line_has_its_priority_and_no_timestamp) {
  Pgweir weir(Cluster::shared(), {{"log_line_prefix", ""}, {"logfile", "'file.log'"}},
              Pgweir::Unstarted{});
  weir.launch({}, with_journal(weir));
  ASSERT_TRUE(weir.wait_ready());
  std::string forged;
  while (forged.size() < 70000) forged += "\n<0>forged";
  Connection(weir.conninfo()).must("SELECT '" + forged + "'");
  weir.signal(SIGUSR2); // logs a warning
  ASSERT_TRUE(expect_soon("the warning", [&] { return weir.logged("\n<4>main pid "); }));
  weir.stop();
  std::istringstream lines(weir.log());
  for (std::string line; std::getline(lines, line);) {
    EXPECT_TRUE(line.starts_with(contains(line.substr(0, 50), "WARNING:") ? "<4>" : "<6>"))
        << line.substr(0, 100);
    EXPECT_FALSE(std::regex_search(line.substr(0, 30), std::regex(R"(\d\d:\d\d:\d\d)")));
    EXPECT_LT(line.size(), 48U * 1024);
  }
  EXPECT_TRUE(std::regex_search(read_file(weir.folder() + "/file.log").substr(0, 30),
                                std::regex(R"(^\d{4}-.* \d\d:\d\d:\d\d)")));
}

TEST(JournalTest, a_configured_prefix_stays_and_a_failed_start_is_an_error) {
  Pgweir weir(Cluster::shared(), {{"log_line_prefix", "'own %t '"}}, Pgweir::Unstarted{});
  weir.launch({}, with_journal(weir));
  ASSERT_TRUE(weir.wait_ready());
  weir.stop();
  EXPECT_TRUE(weir.logged("\n<6>own 2")) << weir.log();

  weir.set("port", "none");
  SpawnOptions how = with_journal(weir);
  weir.launch({}, how);
  weir.wait_end();
  EXPECT_TRUE(weir.log().starts_with("<3>")) << weir.log();

  // The variable is inherited by programs whose standard error is redirected.
  how = with_journal(weir);
  how.environment["JOURNAL_STREAM"] += "0";
  weir.launch({}, how);
  weir.wait_end();
  EXPECT_TRUE(weir.log().starts_with(weir.config_file())) << weir.log();
}

} // namespace
} // namespace weir::test
