// Runs the manual's examples of "pgweir console" against the configuration that init writes.
#include <gtest/gtest.h>

#include <filesystem>
#include <regex>
#include <set>
#include <sstream>

#include "test/support/ini_fixture.h"
#include "test/support/initialized.h"
#include "test/support/paths.h"

namespace weir::test {
namespace {

namespace fs = std::filesystem;
using Examples = std::vector<std::string>;

// The lines of code blocks that run the command, and the SHOW commands in running text.
Examples examples_in(const fs::path& page) {
  static const std::regex block(R"(^ {4,}(?:\$ )?((?:sudo (?:-u \w+ )?)?pgweir console\b[^\[]*)$)");
  static const std::regex in_text(R"(`((?:sudo )?pgweir console SHOW [^`]+)`)");
  Examples examples;
  std::istringstream lines(read_file(page));
  for (std::string line; std::getline(lines, line);) {
    std::smatch match;
    const bool is_example =
        contains(line, "pgweir console") &&
        (std::regex_match(line, match, block) || std::regex_search(line, match, in_text));
    if (is_example) examples.push_back(match[1]);
  }
  return examples;
}

std::map<std::string, Examples> examples_by_page() {
  std::set<fs::path> pages{fs::path(source_dir()) / "README.md"};
  for (const char* folder : {"/doc", "/doc/reference"}) {
    for (const auto& entry : fs::directory_iterator(source_dir() + folder)) pages.insert(entry);
  }
  std::map<std::string, Examples> all;
  for (const fs::path& page : pages) {
    Examples examples = page.extension() == ".md" ? examples_in(page) : Examples{};
    if (!examples.empty()) all[page.lexically_relative(source_dir())] = std::move(examples);
  }
  return all;
}

bool changes_the_primary(const std::string& example) {
  return contains(example, "SWITCHOVER TO") || contains(example, "PROMOTE NODE");
}

// A cluster of its own, and a pgweir with init's configuration on ports of its own.
class Installation {
public:
  // Starts pgweir without stored state, and with the settings that the page prescribes.
  void start_for(const std::string& page) {
    if (weir_.running()) weir_.stop();
    std::string settings;
    if (page == "doc/reference/connection-budget.md")
      settings = "[tenants]\nbatch = user=worker limit=80\n";
    // The node is only detached, so the script has nothing to copy.
    if (page == "doc/reference/recovery.md")
      settings = "recovery_user = 'postgres'\nrecovery_1st_stage_command = '/bin/true'\n"
                 "backend_data_directory0 = 'a'\nbackend_data_directory1 = 'b'\n";
    weir_.add_file("pgweir.conf", config_ + settings);
    weir_.launch({"-D"});
    ASSERT_TRUE(weir_.wait_ready()) << weir_.log();
    expect_soon("failover is armed",
                [&] { return contains(type("pgweir console SHOW POOL_FAILOVER").out, "armed"); });
  }

  void expect_success(const std::string& example) {
    if (contains(example, "RECOVER NODE 1")) type("pgweir console DETACH NODE 1");
    if (contains(example, "PROMOTE NODE")) {
      type("pgweir console PAUSE FAILOVER");
      cluster_.stop(0);
      expect_soon("the primary is down", [&] {
        return contains(type("pgweir console --csv SHOW POOL_NODES").out, port(0) + ",down");
      });
    }
    const Output output = type(example);
    EXPECT_EQ(output.code, 0) << example << '\n' << output.out;
  }

private:
  std::string port(int node) const { return std::to_string(cluster_.port(node)); }

  Output shell(const std::string& script) const {
    SpawnOptions how;
    how.argv = {"/bin/sh", "-c", script, weir_.binary()};
    how.folder = weir_.folder();
    return run(how);
  }

  // The package's file is replaced by this one, and the user already is pgweir's.
  Output type(const std::string& example) const {
    const std::string command = example.substr(example.find("pgweir console"));
    return shell(R"(pgweir() { "$0" -f pgweir.conf "$@"; }; exec < /dev/null; )" + command);
  }

  Cluster cluster_;
  Pgweir weir_{cluster_, {}, Pgweir::Unstarted{}};
  std::string config_ = initialize(cluster_, weir_);
};

TEST(ManualExamplesTest, run_in_the_order_of_their_page) {
  Installation installation;
  const auto pages = examples_by_page();
  EXPECT_GE(pages.size(), 10U);
  for (const auto& [page, examples] : pages) {
    SCOPED_TRACE(page);
    installation.start_for(page);
    for (const std::string& example : examples) {
      if (!changes_the_primary(example)) installation.expect_success(example);
    }
  }
}

TEST(ManualExamplesTest, that_change_the_primary_run_on_a_new_cluster) {
  int count = 0;
  for (const auto& [page, examples] : examples_by_page()) {
    SCOPED_TRACE(page);
    for (const std::string& example : examples) {
      if (!changes_the_primary(example)) continue;
      Installation installation;
      installation.start_for(page);
      installation.expect_success(example);
      ++count;
    }
  }
  EXPECT_GE(count, 3);
}

} // namespace
} // namespace weir::test
