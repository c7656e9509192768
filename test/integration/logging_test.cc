// Log files, their rotation, and what a line may contain.
#include <gtest/gtest.h>

#include <csignal>
#include <filesystem>

#include "test/support/pcp_operator.h"
#include "test/support/pgweir.h"

namespace weir::test {
namespace {

namespace fs = std::filesystem;

bool has(const std::string& text, const std::string& part) {
  return text.find(part) != text.npos;
}

TEST(LoggingTest, every_process_reopens_the_logfile) {
  Pgweir weir(Cluster::shared(), {{"logfile", "'own.log'"}});
  const std::string file = weir.folder() + "/own.log";
  Connection client(weir.conninfo());
  client.must("SELECT 'first'");
  fs::rename(file, file + ".1");
  weir.signal(SIGUSR1);
  expect_soon("the new file", [&] {
    client.must("SELECT 'second'");
    return has(read_file(file), "'second'");
  });
  EXPECT_TRUE(has(read_file(file + ".1"), "'first'"));
  EXPECT_EQ(fs::status(file).permissions(), fs::perms(0600));
}

TEST(LoggingTest, pcp_log_rotate_starts_a_new_file) {
  Pgweir weir(Cluster::shared(), {{"logfile", "'own.log'"}}, Pgweir::Unstarted{});
  enable_pcp(weir);
  weir.start();
  const std::string file = weir.folder() + "/own.log";
  fs::rename(file, file + ".1");
  const Output rotated = run_pcp(weir, {"pcp_log_rotate"});
  EXPECT_EQ(rotated.code, 0) << rotated.out;
  expect_soon("the new file", [&] { return fs::exists(file); });
}

TEST(LoggingTest, the_collector_rotates_by_size) {
  Pgweir weir(
      Cluster::shared(),
      {{"logging_collector", "on"}, {"log_directory", "'logs'"}, {"log_rotation_size", "1kB"}},
      Pgweir::Unstarted{});
  weir.launch();
  ASSERT_TRUE(weir.wait_ready());
  Connection client(weir.conninfo());
  expect_soon("two files with statements", [&] {
    client.must("SELECT 'marked'");
    int files = 0;
    for (const auto& entry : fs::directory_iterator(weir.folder() + "/logs"))
      files += has(read_file(entry.path()), "'marked'") ? 1 : 0;
    return files >= 2;
  });
  EXPECT_FALSE(weir.logged("'marked'"));
}

TEST(LoggingTest, an_unwritable_directory_leaves_the_log_on_stderr) {
  Pgweir weir(Cluster::shared(), {{"logging_collector", "on"}, {"log_directory", "'/proc/none'"}});
  EXPECT_TRUE(weir.logged("cannot open the log file"));
}

TEST(LoggingTest, client_text_forges_no_line) {
  Pgweir weir(Cluster::shared(), {{"log_line_prefix", "'%a %u %d '"},
                                  {"log_connections", "on"},
                                  {"log_client_messages", "on"},
                                  {"log_backend_messages", "terse"}});
  const std::string conninfo = weir.conninfo() + " application_name='a\nforged'";
  Connection(conninfo).must("SELECT generate_series(1, 3) AS\nforged");
  EXPECT_TRUE(weir.logged("AS forged"));
  EXPECT_FALSE(weir.logged("\nforged"));
  EXPECT_TRUE(weir.logged("Query message from frontend"));
  expect_soon("the rows", [&] { return weir.logged("DataRow message from backend"); });
  weir.set("log_format", "json");
  weir.reload();
  expect_soon("JSON", [&] {
    Connection(conninfo).must("SELECT 1 AS\n\"q\"");
    return weir.logged(R"(SELECT 1 AS\n\"q\")") && weir.logged(R"("database":"app")");
  });
}

TEST(LogFileTest, it_is_reopened_although_the_reload_fails) {
  Pgweir weir(Cluster::shared(), {{"logfile", "'own.log'"}});
  const std::string file = weir.folder() + "/own.log";
  std::filesystem::rename(file, file + ".1");
  weir.set("no_such_parameter", "1");
  weir.reload(1);
  expect_soon("a child's line", [&] {
    Connection(weir.conninfo()).must("SELECT 'rotated'");
    return read_file(file).find("'rotated'") != std::string::npos;
  });
}

} // namespace
} // namespace weir::test
