#include "test/support/provoked_events.h"

#include <fmt/ranges.h>
#include <fnmatch.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <map>
#include <mutex>
#include <set>
#include <sstream>

#include "test/support/paths.h"
#include "test/support/process.h"

namespace weir::test {
namespace {

// The highest count of each event that a test may cause.
using Limits = std::map<std::string, unsigned long>;

struct ProvokedActions {
  std::mutex mutex;
  std::map<std::string, std::set<std::string>> by_test;
};

ProvokedActions& provoked_actions() {
  static ProvokedActions actions;
  return actions;
}

void add(Limits& limits, const Limits& more) {
  for (const auto& [event, limit] : more) limits[event] = std::max(limits[event], limit);
}

Limits declared_events(std::string_view table, const std::string& test) {
  std::map<std::string, Limits> actions;
  Limits declared;
  std::istringstream lines{std::string(table)};
  for (std::string line; std::getline(lines, line);) {
    std::istringstream words(line.substr(0, line.find('#')));
    std::string subject;
    if (!(words >> subject)) continue;
    const bool is_action = subject.starts_with('@');
    if (!is_action && ::fnmatch(subject.c_str(), test.c_str(), 0) != 0) continue;
    Limits& limits = is_action ? actions[subject] : declared;
    for (std::string word; words >> word;) {
      if (word.starts_with('@')) {
        add(limits, actions.at(word));
      } else if (const std::size_t at = word.find("<="); at != word.npos) {
        add(limits, {{word.substr(0, at), std::stoul(word.substr(at + 2))}});
      } else {
        limits[word] = ULONG_MAX;
      }
    }
  }
  const std::scoped_lock lock(provoked_actions().mutex);
  for (const std::string& action : provoked_actions().by_test[test]) add(declared, actions[action]);
  return declared;
}

std::string current_test_name() {
  const testing::TestInfo* info = testing::UnitTest::GetInstance()->current_test_info();
  if (info == nullptr) return program_invocation_short_name;
  const std::string suite = info->test_suite_name();
  const std::string name = info->name();
  return suite.substr(suite.find('/') + 1) + '.' + name.substr(0, name.find('/'));
}

} // namespace

std::vector<std::string> undeclared_events(std::string_view log, std::string_view table,
                                           const std::string& test) {
  constexpr std::string_view kMark = "events since the start: ";
  Limits declared = declared_events(table, test);
  std::vector<std::string> found;
  for (std::size_t at = 0; (at = log.find(kMark, at)) != log.npos;) {
    at += kMark.size();
    std::istringstream counts{std::string(log.substr(at, log.find_first_of("\"\n", at) - at))};
    for (std::string count; counts >> count;) {
      const std::size_t equals = count.find('=');
      if (std::stoul(count.substr(equals + 1)) > declared[count.substr(0, equals)])
        found.push_back(count);
    }
  }
  return found;
}

void provoke(const std::string& action) {
  const std::scoped_lock lock(provoked_actions().mutex);
  provoked_actions().by_test[current_test_name()].insert(action);
}

void provoke_by_statement(std::string_view sql) {
  static constexpr std::pair<std::string_view, const char*> kActions[] = {
      {"ALTER ROLE", "@login_change"},
      {"ALTER USER", "@login_change"},
      {"ALTER DATABASE", "@login_change"},
      {"DROP ROLE", "@login_change"},
      {"REVOKE CONNECT", "@login_change"},
      {"DROP DATABASE", "@drop_database"},
      {"pg_terminate_backend", "@terminate"},
      {"PAUSE", "@pause"},
      {"LOCK ", "@table_lock"},
      {"advisory_", "@advisory_lock"},
      {"LISTEN ", "@listen"},
      {"TEMP", "@temporary_object"},
      {"pg_temp", "@temporary_object"},
      {"WITH HOLD", "@hold_cursor"},
      {"PREPARE ", "@prepare"},
      {"nextval", "@sequence"},
      {"DO $", "@do_block"}};
  for (const auto& [words, action] : kActions) {
    if (sql.find(words) != sql.npos) provoke(action);
  }
}

void expect_declared_events(std::string_view log) {
  const std::string table = read_file(source_dir() + "/test/tables/provoked_events.tsv");
  const std::string test = current_test_name();
  fmt::print("events of {}: {}\n", test, fmt::join(undeclared_events(log, "", test), " "));
  const std::vector<std::string> events = undeclared_events(log, table, test);
  if (!events.empty())
    ADD_FAILURE() << fmt::format("{} has caused undeclared events: {}\nFind their cause. Declare "
                                 "them in test/tables/provoked_events.tsv only if the test "
                                 "provokes them on purpose.",
                                 test, fmt::join(events, " "));
}

} // namespace weir::test
