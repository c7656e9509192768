// The alert rules and the manual agree with findings.def.
#include "common/base/findings.h"

#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include <map>
#include <regex>
#include <set>
#include <sstream>

#include "common/config/loader.h"
#include "monitor/problems.h"
#include "test/support/paths.h"

namespace weir::monitor {
namespace {

using findings::kList;
using Codes = std::set<std::string>;
constexpr std::size_t kWarnings = std::tuple_size_v<shmem::Warnings>;

std::istringstream source_file(const std::string& name) {
  return std::istringstream(config::read_file(test::source_dir() + '/' + name).value());
}

// The text of each rule, by its name.
std::map<std::string, std::string> alert_rules() {
  std::map<std::string, std::string> rules;
  auto file = source_file("etc/alerts.yml");
  std::string name;
  for (std::string line; std::getline(file, line);) {
    if (line.find("- alert: ") != line.npos) name = line.substr(line.rfind(' ') + 1);
    if (!name.empty()) rules[name] += line + '\n';
  }
  return rules;
}

void expect_in_rule(std::string_view alert, const std::string& text) {
  EXPECT_NE(alert_rules()[std::string(alert)].find(text), text.npos) << alert << " lacks " << text;
}

// The codes in the table whose first column has this title. A footnote's mark stays with its code.
Codes documented_codes(const std::string& page, const std::string& title) {
  static const std::regex code(R"(`(\w+)`\\?(\*?))");
  Codes codes;
  auto file = source_file(page);
  bool in_table = false;
  for (std::string line; std::getline(file, line);) {
    in_table = line.starts_with(in_table ? "|" : "| " + title + " |");
    const std::string cell = in_table ? line.substr(0, line.find('|', 1)) : "";
    for (std::sregex_iterator at(cell.begin(), cell.end(), code), end; at != end; ++at)
      codes.insert(at->str(1) + at->str(2));
  }
  return codes;
}

TEST(Findings, EachAlertBelongsToAFindingAndHasItsSeverity) {
  // These need Prometheus's history, or compare several proxies.
  Codes expected{"PgweirPrimaryChanged", "PgweirConnectionChurn", "PgweirInternalError",
                 "PgweirMixedVersions", "PgweirDown"};
  std::map<std::string, Codes> shared_alerts;
  for (std::size_t i = 0; i < std::size(kList); ++i) {
    const findings::Definition& row = kList[i];
    if (row.alert.empty()) {
      shared_alerts[row.urgency == Urgency::Critical ? "PgweirCritical" : "PgweirWarning"].emplace(
          row.code);
      continue;
    }
    expected.emplace(row.alert);
    expect_in_rule(row.alert, fmt::format("{{severity: {}}}", urgency_name(row.urgency)));
    if (i < kWarnings)
      expect_in_rule(row.alert, fmt::format("pgweir_warning{{code=\"{}\"}} == 1", row.code));
  }
  for (const auto& [alert, codes] : shared_alerts) {
    expected.insert(alert);
    expect_in_rule(alert,
                   fmt::format("pgweir_warning{{code=~\"{}\"}} == 1", fmt::join(codes, "|")));
  }
  Codes names;
  for (const auto& [name, text] : alert_rules()) names.insert(name);
  EXPECT_EQ(names, expected);
}

TEST(Findings, TheAlertsHaveTheThresholdsOfTheStatusPage) {
  expect_in_rule("PgweirReplicationLag", fmt::format(" > {}\n", kMaxLagSeconds));
  expect_in_rule("PgweirLoginFailures",
                 fmt::format(" * {} > {}\n", kWindowSeconds, kMaxLoginFailures));
  expect_in_rule("PgweirClientLimit", fmt::format(" > {} * ", kMaxClientRatio));
  expect_in_rule("PgweirNodeErrors", fmt::format(" > {}\n", kMaxErrorRatio));
  expect_in_rule("PgweirNodeSlow", fmt::format(" > {}\n", kMaxP99Seconds));
  std::int64_t days = 0;
  while (security::CertificateExpiry{"", "", days * 86400}.needs_renewal(0)) ++days;
  expect_in_rule("PgweirCertificateExpiresSoon", fmt::format(" < {} * 86400\n", days));
}

TEST(Findings, TheManualListsExactlyTheCodes) {
  Codes shown_by_console;
  Codes critical;
  Codes warning;
  for (std::size_t i = 0; i < kWarnings; ++i) shown_by_console.emplace(kList[i].code);
  for (std::size_t i = kWarnings; i < std::size(kList); ++i) {
    Codes& table = kList[i].urgency == Urgency::Critical ? critical : warning;
    table.insert(std::string(kList[i].code) + (kList[i].alert.empty() ? "*" : ""));
  }
  for (const std::string& code : critical) warning.erase(code); // it is listed once
  EXPECT_EQ(documented_codes("doc/reference/problems.md", "code"), shown_by_console);
  EXPECT_EQ(documented_codes("doc/reference/problems.md", "critical code"), critical);
  EXPECT_EQ(documented_codes("doc/reference/problems.md", "warning code"), warning);
}

TEST(Findings, AProblemHasItsNodeItsCauseAndItsFix) {
  Snapshot now;
  now.slot_warning_bytes = 1024;
  now.warnings.front().assign("Cut \xc3");
  NodeState& node = now.nodes.emplace_back();
  node.id = 2;
  node.primary = true;
  node.status = "drained";
  node.inactive_slots = {{"old", 1024}, {"small", 1023}};
  std::string shown;
  for (const Problem& one : find_problems(now))
    shown += fmt::format("{} {} {}\n", one.code, one.node, one.message);
  EXPECT_EQ(
      shown,
      "disk_full -1 Cut \uFFFD\n"
      "node_not_up 2 Node 2 is the primary and is drained, so writes wait. To use it again, run ATTACH NODE 2.\n"
      "inactive_slot 2 Node 2: replication slot \"old\" is inactive and retains 1 kB of WAL. "
      "Start its standby or subscriber. If that is gone, run on this node: "
      "SELECT pg_drop_replication_slot('old');\n");
}

} // namespace
} // namespace weir::monitor
