// Every example configuration of the README and the manual loads without an error or a warning.
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <regex>

#include "common/config/indexed.h"
#include "common/config/loader.h"
#include "common/config/parameter.h"
#include "test/support/paths.h"

namespace weir::config {
namespace {

// The indented blocks of a page, without the indentation. Blank lines do not end a block.
std::vector<std::string> code_blocks(const std::filesystem::path& page) {
  std::vector<std::string> blocks(1);
  std::ifstream file(page);
  for (std::string line; std::getline(file, line);) {
    if (line.starts_with("    ")) {
      blocks.back() += line.substr(std::min(line.find_first_not_of(' '), line.size())) + '\n';
    } else if (!line.empty() && !blocks.back().empty()) {
      blocks.emplace_back();
    }
  }
  return blocks;
}

// Others are for a shell, for SQL or for postgresql.conf.
bool is_configuration(const std::string& block) {
  static const std::regex start(
      R"(^(?:#.*\n)*(?:\[(?:pgbouncer|databases|users|pools|tenants|peers)\]|(\w+) = ))");
  std::smatch match;
  if (!std::regex_search(block, match, start, std::regex_constants::match_continuous)) return false;
  const std::string name = match[1];
  return name.empty() || find_parameter(name) != nullptr || Indexed::is_indexed(name);
}

LoadOutcome load_example(const std::string& text) {
  LoadRequest request;
  request.path = "example.conf";
  return load_with(request,
                   [&](const std::string& path) { return path == request.path ? text : ""; });
}

TEST(ManualConfigurations, LoadCleanly) {
  const std::filesystem::path top = test::source_dir();
  std::vector<std::filesystem::path> pages{top / "README.md"};
  for (const char* folder : {"doc", "doc/reference"}) {
    for (const auto& entry : std::filesystem::directory_iterator(top / folder)) {
      if (entry.path().extension() == ".md") pages.push_back(entry);
    }
  }
  int count = 0;
  for (const auto& page : pages) {
    for (const std::string& block : code_blocks(page)) {
      if (!is_configuration(block)) continue;
      ++count;
      const LoadOutcome outcome = load_example(block);
      for (const auto& problems : {outcome.errors, outcome.warnings}) {
        for (const ConfError& one : problems)
          ADD_FAILURE() << page.filename() << ": " << one.message << '\n' << block;
      }
    }
  }
  EXPECT_GE(count, 20);
}

TEST(ManualConfigurations, AHostWithoutAPortIsAWarning) {
  const LoadOutcome outcome =
      load_example("backend_hostname0 = 'a'\nbackend_port0 = 1\nbackend_hostname1 = 'b'\n");
  ASSERT_EQ(outcome.warnings.size(), 1U);
  EXPECT_EQ(outcome.warnings[0].message, "node 1 is not used, because backend_port1 is not set");
  EXPECT_TRUE(load_example("backend_hostname1 = 'b'\nbackend_port1 = 0\n").warnings.empty());
}

} // namespace
} // namespace weir::config
