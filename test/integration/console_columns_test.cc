// doc/reference/console-columns.md defines exactly the columns that the console returns.
#include <gtest/gtest.h>

#include <map>
#include <regex>
#include <set>
#include <sstream>

#include "test/support/paths.h"
#include "test/support/pgweir.h"

namespace weir::test {
namespace {

using Names = std::vector<std::string>;

struct Documented {
  Names columns;
  Names rows;
};

// By command.
std::map<std::string, Documented> documented_results() {
  static const std::regex name("`([^`]+)`");
  std::map<std::string, Documented> results;
  std::istringstream page(read_file(source_dir() + "/doc/reference/console-columns.md"));
  std::string command;
  bool lists_rows = false;
  for (std::string line; std::getline(page, line);) {
    if (line.starts_with("### ")) command = line.substr(4);
    if (line.ends_with(" | meaning |")) lists_rows = line.starts_with("| row");
    if (!line.starts_with("| `")) continue;
    const std::string cell = line.substr(0, line.find('|', 1));
    Names& names = lists_rows ? results[command].rows : results[command].columns;
    for (std::sregex_iterator match(cell.begin(), cell.end(), name), end; match != end; ++match)
      names.push_back((*match)[1]);
  }
  return results;
}

std::set<std::string> commands_in(const std::string& table) {
  static const std::regex row(R"re(\n(?:SHOW|COMMAND)\(\w+, "(\w+)")re");
  const std::string text = read_file(source_dir() + "/child/admin/" + table);
  std::set<std::string> commands;
  for (std::sregex_iterator match(text.begin(), text.end(), row), end; match != end; ++match) {
    std::string command = "SHOW " + (*match)[1].str();
    for (char& letter : command) letter = static_cast<char>(std::toupper(letter));
    commands.insert(command);
  }
  return commands;
}

TEST(ConsoleColumnsTest, every_column_of_every_command_is_defined) {
  const Pgweir weir(Cluster::shared(), {{"admin_users", "'app'"}});
  Connection client(weir.conninfo());
  client.must("SELECT 1");
  Connection console(weir.conninfo("app", "pgweir"));
  std::map<std::string, Documented> documented = documented_results();
  std::set<std::string> commands = commands_in("console_commands.def");
  commands.merge(commands_in("commands.def"));
  commands.erase("SHOW HELP"); // a notice, without columns
  ASSERT_GT(commands.size(), 40U);

  for (const std::string& command : commands) {
    const Answer answer = console.exec(command);
    EXPECT_EQ(answer.columns, documented[command].columns) << command << ": " << answer.message;
    Names rows;
    for (const Row& row : answer.rows) rows.push_back(row.front().value_or(""));
    if (!documented[command].rows.empty()) {
      EXPECT_EQ(rows, documented[command].rows) << command;
    }
  }
  EXPECT_EQ(client.exec("SHOW ROUTE 'SELECT 1'").columns, documented["SHOW ROUTE"].columns);
  EXPECT_EQ(documented.size(), commands.size() + 1);
}

} // namespace
} // namespace weir::test
