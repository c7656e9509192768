#include "monitor/status_api.h"

#include <gtest/gtest.h>

#include <boost/json.hpp>
#include <fstream>
#include <set>
#include <sstream>

#include "monitor/statements_api.h"
#include "test/support/paths.h"

namespace weir::monitor {
namespace {

namespace json = boost::json;
using Paths = std::set<std::string>;

// Every list has an element.
Snapshot full_snapshot() {
  Snapshot now;
  NodeState& node = now.nodes.emplace_back();
  node.status = "up";
  node.traffic = {4};
  node.inactive_slots["old"] = 5;
  node.totals.as_primary[0] = 6;
  now.pools[{"db", "ann"}] = {1, 2, 3, 4};
  now.budgets = {{.node = 0, .budget = 7, .proxies = 1, .granted = 0}};
  now.tenants[{"shop", 0}] = {1, 2, 3};
  now.members = {{0, "a", "LEADER", true, true}};
  now.certificates = {{"client_tls", "a.crt", 0}};
  now.cache.emplace();
  now.failover.has_patroni = true;
  now.patroni.count = 1;
  now.events = {{8, "text"}};
  return now;
}

// Adds the paths of the values that are neither objects nor arrays.
void add_paths(const json::value& value, const std::string& path, Paths& paths) {
  if (value.is_object()) {
    for (const auto& field : value.get_object())
      add_paths(field.value(), path + (path.empty() ? "" : ".") + std::string(field.key()), paths);
  } else if (value.is_array()) {
    for (const json::value& element : value.get_array()) add_paths(element, path + "[]", paths);
  } else {
    paths.insert(path);
  }
}

std::vector<std::string> quoted_words(const std::string& cell) {
  std::vector<std::string> words;
  std::istringstream in(cell);
  for (std::string word; std::getline(in, word, '`') && std::getline(in, word, '`');)
    words.push_back(word);
  return words;
}

// The first cell of a row names an object, and the second its fields.
Paths documented_paths() {
  Paths paths;
  std::ifstream manual(test::source_dir() + "/doc/reference/metrics.md");
  bool in_section = false;
  for (std::string line; std::getline(manual, line);) {
    if (line.starts_with("## ")) in_section = line == "## JSON";
    if (!in_section || !line.starts_with('|')) continue;
    std::istringstream cells(line.substr(1));
    std::string object;
    std::string fields;
    std::getline(std::getline(cells, object, '|'), fields, '|');
    const std::string prefix = quoted_words(object).empty() ? "" : quoted_words(object)[0] + '.';
    for (const std::string& field : quoted_words(fields)) paths.insert(prefix + field);
  }
  return paths;
}

TEST(StatusApi, TheManualListsExactlyItsFields) {
  admin::StatementReport report;
  admin::StatementSummary& statement = report.statements.emplace_back();
  statement.fingerprint = "0123456789abcdef";
  statement.totals.sums.fill(1);
  report.users.push_back({"shop", "ann"});
  Paths paths;
  add_paths(json::parse(status_api(full_snapshot(), statements_api(report, config::Config{}))), "",
            paths);
  EXPECT_EQ(paths, documented_paths());
}

TEST(PrimaryReads, APromotedNodesReadsAsAStandbyAreLeftOut) {
  Snapshot now;
  now.nodes.resize(2);
  now.nodes[1].primary = true;
  now.nodes[1].totals.decisions[0] = now.nodes[1].totals.decisions[2] = 500;
  now.nodes[0].totals.as_primary[0] = 7;
  now.nodes[1].totals.as_primary[0] = 2;
  const json::array rows = json::parse(status_api(now, {})).at("primary_reads").as_array();
  ASSERT_EQ(rows.size(), 1U);
  EXPECT_EQ(rows[0].at("reason").as_string(), "PlainRead");
  EXPECT_EQ(rows[0].at("count").as_int64(), 9);
}

} // namespace
} // namespace weir::monitor
