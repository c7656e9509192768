// The pcp_* commands: command lines, the file of passwords, what is printed.
#include <gtest/gtest.h>

#include <fstream>
#include <sstream>
#include <string>
#include <vector>

#include "common/base/sqlstate.h"
#include "pcp/client/options.h"
#include "pcp/client/pass_file.h"
#include "pcp/client/print.h"
#include "test/support/paths.h"

namespace weir::pcp {
namespace {

struct Good {
  std::vector<std::string> line;
  Command command;
  int id;
  char letter;
};

TEST(PcpOptions, what_is_asked) {
  for (const Good& each : {
           Good{{"/usr/bin/pcp_node_info"}, Command::NodeInfo, -1, 's'},
           Good{{"pcp_node_info", "2"}, Command::NodeInfo, 2, 's'},
           Good{{"pcp_node_info", "-a", "-n", "2"}, Command::NodeInfo, -1, 's'},
           Good{{"pcp_attach_node", "-n", "1"}, Command::AttachNode, 1, 's'},
           Good{{"pcp_attach_node", "1", "-v"}, Command::AttachNode, 1, 's'},
           Good{{"pcp_detach_node", "-g", "--node-id=1"}, Command::DetachGracefully, 1, 's'},
           Good{{"pcp_promote_node", "1"}, Command::PromoteNode, 1, 'n'},
           Good{
               {"pcp_promote_node", "-g", "--switchover", "1"}, Command::PromoteGracefully, 1, 's'},
           Good{{"pcp_proc_info"}, Command::ProcessInfo, 0, 's'},
           Good{{"pcp_proc_info", "-P", "4711"}, Command::ProcessInfo, 4711, 's'},
           Good{{"pcp_stop_pgpool"}, Command::Stop, 0, 's'},
           Good{{"pcp_stop_pgpool", "-m", "immediate"}, Command::Stop, 0, 'i'},
           Good{{"pcp_stop_pgpool", "-mf", "-sc"}, Command::StopCluster, 0, 'f'},
           Good{{"pcp_reload_config"}, Command::ReloadConfig, 0, 'l'},
           Good{{"pcp_reload_config", "-s", "cluster"}, Command::ReloadConfig, 0, 'c'},
           Good{{"pcp_watchdog_info"}, Command::WatchdogInfo, -1, 's'},
           Good{{"pcp_watchdog_info", "0"}, Command::WatchdogInfo, 0, 's'},
       }) {
    const ParsedLine line = parse_line(each.line);
    ASSERT_EQ(line.kind, ParsedLine::Kind::Run) << each.line[0] << ": " << line.text;
    EXPECT_EQ(line.text, "");
    EXPECT_EQ(line.options.request.command, each.command) << each.line[0];
    EXPECT_EQ(line.options.request.id, each.id) << each.line[0];
    EXPECT_EQ(line.options.request.letter, each.letter) << each.line[0];
  }
}

TEST(PcpOptions, whom) {
  const ClientOptions options =
      parse_line({"pcp_node_count", "-h", "db", "--port=9999", "-U", "op", "-w", "-d", "-v"})
          .options;
  EXPECT_EQ(options.host, "db");
  EXPECT_EQ(options.port, 9999);
  EXPECT_EQ(options.user, "op");
  EXPECT_TRUE(options.never_ask && options.debug && options.verbose && !options.always_ask);
}

TEST(PcpOptions, mistakes) {
  for (const std::vector<std::string>& line :
       std::vector<std::vector<std::string>>{{"pcp_attach_node"},
                                             {"pcp_attach_node", "x"},
                                             {"pcp_attach_node", "128"},
                                             {"pcp_attach_node", "-n", "-1"},
                                             {"pcp_node_count", "-x"},
                                             {"pcp_node_count", "--nonsense"},
                                             {"pcp_node_count", "-p"},
                                             {"pcp_node_count", "-p", "0"},
                                             {"pcp_node_count", "-n", "1"},
                                             {"pcp_stop_pgpool", "-m", "slow"},
                                             {"pcp_reload_config", "-s", "x"},
                                             {"pcp_nothing"},
                                             {}}) {
    const ParsedLine parsed = parse_line(line);
    EXPECT_EQ(parsed.kind, ParsedLine::Kind::Wrong);
    EXPECT_FALSE(parsed.text.empty());
  }
  EXPECT_NE(parse_line({"pcp_node_count", "more"}).text.find("\"more\" ignored"),
            std::string::npos);
}

constexpr std::string_view kToolNames[] = {
#define TOOL(name, ...) name,
#include "pcp/client/tools.def"
#undef TOOL
};

TEST(PcpOptions, help_and_version) {
  EXPECT_EQ(std::size(kToolNames), 15U);
  for (const std::string_view tool : kToolNames) {
    for (const char* option : {"--help", "-?", "-V", "--version"}) {
      const ParsedLine line = parse_line({std::string(tool), option});
      EXPECT_EQ(line.kind, ParsedLine::Kind::Print) << tool << option;
      EXPECT_EQ(line.text.rfind(tool, 0), 0U);
    }
  }
}

// If this fails: pcp_node_count --manual > doc/man/pcp.1
TEST(PcpOptions, the_manual_page_is_current) {
  std::ifstream file(test::source_dir() + "/doc/man/pcp.1", std::ios::binary);
  std::ostringstream text;
  text << file.rdbuf();
  EXPECT_EQ(text.str(), client_manual());
}

TEST(PcpPassFile, the_first_line_that_fits) {
  const char* text =
      "# *:*:op:no\nhost:1:op:one\nhost:*:op:se\\:cr\\\\et\n*:9898:a\\:b:two\nlocalhost:*:*:last:with:colons\r\nbroken";
  EXPECT_EQ(password_in(text, "host", 1, "op"), "one");
  EXPECT_EQ(password_in(text, "host", 2, "op"), "se:cr\\et");
  EXPECT_EQ(password_in(text, "x", 9898, "a:b"), "two");
  EXPECT_EQ(password_in(text, "localhost", 5, "who"), "last:with:colons");
  EXPECT_FALSE(password_in(text, "x", 5, "who"));
  EXPECT_EQ(password_in("\xEF\xBB\xBFhost:1:op:one\r\n", "host", 1, "op"), "one");
  EXPECT_FALSE(password_in("", "x", 5, "who"));
}

std::string printed(std::vector<std::string> line, const Reply& reply) {
  const auto text = print_reply(parse_line(line).options, reply);
  return text ? *text : "error: " + text.error().message;
}

TEST(PcpPrint, nodes_of_old_and_new_releases) {
  const Reply old{{{"127.0.0.1", "11003", "2", "0", "up", "1073741823.500000", "3", "standby",
                    "120", "streaming", "async", "0"}},
                  {}};
  const Reply by_time{
      {{"h", "1", "3", "1", "down", "0", "2", "unknown", "1", "2500000", "", "", "0"}}, {}};
  EXPECT_EQ(
      printed({"pcp_node_info"}, old)
          .rfind("127.0.0.1 11003 2 0.500000 up up standby standby 120 streaming async 19", 0),
      0U)
      << printed({"pcp_node_info"}, old);
  EXPECT_EQ(printed({"pcp_node_info"}, by_time)
                .rfind("h 1 3 0.000000 quarantine down primary unknown 2.500000 none none 19", 0),
            0U)
      << printed({"pcp_node_info"}, by_time);
  EXPECT_NE(printed({"pcp_node_info", "-v"}, old).find("\nReplication Sync State : async\n"),
            std::string::npos);
  EXPECT_EQ(printed({"pcp_node_info"}, {{{"h", "1"}}, {}}).rfind("error: ", 0), 0U);
}

TEST(PcpPrint, processes) {
  const std::vector<std::string> used = {"100", "start", "7", "0", "1", "db",  "user", "b",   "c",
                                         "d",   "5",     "3", "0", "9", "200", "1",    "Idle"};
  std::vector<std::string> unused = used;
  unused[5] = unused[6] = "";
  EXPECT_EQ(printed({"pcp_proc_info"}, {{used, unused}, {}}),
            "db user start 7 3 0 b c 5 d 9 200 1 100 1 Idle\n");
  EXPECT_EQ(printed({"pcp_proc_info", "-a"}, {{unused}, {}}),
            "  start 7 3 0 b c 5 d 9 200 1 100 1 Idle\n");
  EXPECT_EQ(printed({"pcp_proc_info"}, {{unused}, {}}), "No process information available\n\n");
  EXPECT_EQ(printed({"pcp_proc_count"}, {{}, {"2", "100", "200"}}), "100 200 \n");
}

TEST(PcpPrint, others) {
  EXPECT_EQ(printed({"pcp_node_count"}, {{}, {"3"}}), "3\n");
  EXPECT_EQ(printed({"pcp_attach_node", "1"}, {}), "pcp_attach_node -- Command Successful\n");
  EXPECT_EQ(printed({"pcp_watchdog_info"}, {{}, {"["}}).rfind("error: ", 0), 0U);
  EXPECT_EQ(print_error(make_error(sqlstate::kInternalError, "no", "since")),
            "ERROR:  no\nDETAIL:  since\n\n");
}

} // namespace
} // namespace weir::pcp
