// The layering: which folder may include what. The table here is the rule.
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <map>
#include <regex>
#include <string>
#include <vector>

#include "test/support/paths.h"

namespace {
namespace fs = std::filesystem;
namespace test = weir::test;

struct Rule {
  std::vector<std::string> folders; // of which every header may be included
  std::vector<std::string>
      third_party; // prefixes of what may stand in angle brackets, beside the standard library's
  std::string same_layer = {}; // a folder whose subfolders may all be included
};

// Each subfolder of child/ may include what child/ may, and the subfolders listed before it.
std::map<std::string, Rule> with_child_folders(std::map<std::string, Rule> table) {
  Rule& child = table.at("child");
  for (const std::string name : {"admin",
                                 "protocol",
                                 "state",
                                 "runtime",
                                 "servers",
                                 "backend",
                                 "pool",
                                 "routing",
                                 "read",
                                 "notify",
                                 "console",
                                 "login",
                                 "session/core",
                                 "session/tracking",
                                 "session/prepared",
                                 "session/routing",
                                 "session/setup",
                                 "session/statistics",
                                 "session/admission",
                                 "session/pooling",
                                 "session/recovery",
                                 "session/relay",
                                 "session/reads",
                                 "session/local",
                                 "session"}) {
    table["child/" + name] = child;
    child.folders.push_back("child/" + name);
  }
  return table;
}

// A folder and these subfolders are one layer, and may include each other.
void add_parts(std::map<std::string, Rule>& table, const std::string& folder,
               const std::vector<std::string>& parts) {
  Rule& rule = table.at(folder);
  rule.same_layer = folder;
  for (const std::string& part : parts) table[folder + "/" + part] = rule;
}

std::map<std::string, Rule> with_subfolders(std::map<std::string, Rule> table) {
  add_parts(table, "tools", {"console_client", "deploy", "doctor", "init", "rejoin"});
  add_parts(table, "analysis", {"catalog"});
  add_parts(table, "cluster",
            {"discovery", "failover", "nodes", "patroni", "scripts", "standbys", "synchronous"});
  add_parts(table, "common/base", {"io", "tls"});
  add_parts(table, "common/config", {"reference", "syntax"});
  add_parts(table, "common/shmem", {"counters", "views"});
  add_parts(table, "parser", {"routines", "settings"});
  add_parts(table, "watchdog", {"agreement", "etcd_member", "vip"});
  return with_child_folders(std::move(table));
}

const std::map<std::string, Rule>& rules() {
  static const std::map<std::string, Rule> table{
      {"common/base",
       {{},
        {"event2/", "liburing.h", "openssl/", "fmt/", "tl/", "boost/describe", "boost/mp11",
         "boost/pfr", "boost/json", "boost/locale/utf.hpp", "protozero/"}}},
      {"common/wire", {{"common/base"}, {}}},
      {"common/config", {{"common/base"}, {"re2/", "boost/describe", "fmt/"}}},
      {"common/shmem", {{"common/base"}, {"boost/", "pthread.h"}}},
      {"common/ledger", {{"common/base", "common/config", "common/shmem"}, {"boost/", "fmt/"}}},
      {"common/process", {{"common/base", "common/config", "common/shmem"}, {"bsd/", "event2/"}}},
      {"common/command", {{"common/base"}, {"boost/process/v2", "boost/asio", "fmt/"}}},
      {"common/auth",
       {{"common/base", "common/wire", "common/config"},
        {"openssl/", "stringprep.h", "fmt/", "re2/", "ldap.h", "security/"}}},
      {"common/security",
       {{"common/base", "common/config", "common/shmem", "common/command", "common/auth"},
        {"libpq-fe.h", "openssl/", "fmt/"}}},
      {"common/pgclient",
       {{"common/base", "common/config", "common/shmem", "common/security"},
        {"libpq-fe.h", "fmt/"}}},
      {"common/etcd",
       {{"common/base"}, {"boost/json", "boost/describe", "event2/", "openssl/", "fmt/", "tl/"}}},
      {"common/admin",
       {{"common/base", "common/config", "common/shmem", "common/ledger"}, {"fmt/"}}},
      {"parser",
       {{"common/base"},
        {"pg_query", "protobuf-c/", "boost/", "fmt/", "pthread.h"}}}, // a stack of its own
      {"analysis",
       {{"common/base", "common/config", "common/shmem/views", "parser"},
        {"re2/", "boost/", "fmt/"}}},
      {"lb",
       {{"common/base", "common/config", "common/shmem/views", "parser", "analysis"},
        {"re2/", "boost/", "fmt/"}}},
      {"child",
       {{"common/base", "common/wire", "common/config", "common/shmem", "common/ledger",
         "common/process", "common/auth", "common/security", "common/admin", "parser", "lb",
         "analysis"},
        {"boost/", "event2/", "fmt/", "openssl/", "bsd/"}}},
      {"upgrade/link", {{"common/base"}, {"fmt/"}}},
      {"upgrade",
       {{"common/base", "common/config", "common/shmem", "common/ledger", "common/process",
         "common/auth", "common/security", "common/pgclient", "upgrade/link", "child",
         "child/backend", "child/runtime", "child/session"},
        {"fmt/", "bsd/"}}},
      {"health",
       {{"common/base", "common/config", "common/shmem", "common/ledger", "common/process",
         "common/command", "common/security", "common/pgclient"},
        {"libpq-fe.h", "event2/", "fmt/", "bsd/"}}},
      {"pcp",
       {{"common/base", "common/config", "common/shmem", "common/process", "common/security",
         "common/auth", "common/admin", "pcp/messages"},
        {"boost/json", "event2/", "fmt/"}}},
      {"pcp/messages", {{"common/base", "common/auth"}, {"fmt/"}}},
      {"pcp/client", {{"common/base", "pcp/messages"}, {"fmt/", "boost/json"}}},
      {"watchdog",
       {{"common/base", "common/config", "common/shmem", "common/process", "common/command",
         "common/security", "common/pgclient", "common/etcd", "upgrade/link"},
        {"boost/json", "boost/describe", "boost/mp11", "event2/", "openssl/", "fmt/", "tl/",
         "bsd/"}}},
      {"budget",
       {{"common/base", "common/config", "common/shmem", "common/ledger", "common/process",
         "common/security", "common/pgclient", "common/etcd", "watchdog", "upgrade/link"},
        {"boost/describe", "fmt/"}}},
      {"monitor",
       {{"common/base", "common/config", "common/shmem", "common/process", "common/security",
         "common/admin", "common/ledger"},
        {"boost/json", "event2/", "fmt/"}}},
      {"tools/describe",
       {{"common/base", "common/config", "common/shmem", "common/admin"}, {"fmt/"}}},
      {"tools/password", {{"common/base", "common/config", "common/auth"}, {}}},
      {"cluster",
       {{"common/base", "common/config", "common/shmem", "common/ledger", "common/command",
         "common/security", "common/pgclient", "common/admin", "common/etcd"},
        {"boost/json", "libpq-fe.h", "fmt/"}}},
      {"parent",
       {{"common/base", "common/config", "common/shmem", "common/ledger", "common/process",
         "common/command", "common/security", "common/pgclient", "common/admin", "watchdog",
         "cluster", "monitor", "upgrade"},
        {"openssl/crypto.h", "libpq-fe.h", "event2/", "fmt/", "bsd/"}}},
      {"cli",
       {{"common/base", "common/config", "common/process", "common/admin", "parser", "watchdog",
         "parent", "tools", "upgrade"},
        {"CLI/", "event2/", "openssl/crypto.h", "fmt/", "bsd/"}}},
      // doctor runs the very queries of the health checks and the catalog lookups.
      {"tools",
       {{"common/base", "common/config", "common/shmem", "common/ledger", "common/process",
         "common/command", "common/security", "common/pgclient", "common/etcd", "parser",
         "analysis", "health", "watchdog", "cluster", "parent"},
        {"CLI/", "boost/algorithm/", "boost/json", "openssl/", "re2/", "libpq-fe.h", "event2/",
         "fmt/", "bsd/"}}},
  };
  static const auto all = with_subfolders(table);
  return all;
}

// What lb may see of the parser is its facts: the tree stays inside.
const std::vector<std::string> kParserForLb{"parser/facts.h", "parser/names.h",
                                            "parser/routines/routine.h",
                                            "parser/settings/setting_names.h"};

struct Include {
  std::string file;
  std::string header;
  bool angle;
};

std::vector<Include> includes_of(const std::string& folder) {
  static const std::regex pattern("^\\s*#\\s*include\\s*([<\"])([^>\"]+)[>\"]");
  std::vector<Include> result;
  for (const auto& entry : fs::directory_iterator(fs::path(weir::test::source_dir()) / folder)) {
    const std::string extension = entry.path().extension();
    if (extension != ".h" && extension != ".cc" && extension != ".inc" && extension != ".def")
      continue;
    std::ifstream file(entry.path());
    for (std::string line; std::getline(file, line);) {
      std::smatch match;
      if (line.find('#') != std::string::npos && std::regex_search(line, match, pattern)) {
        result.push_back(
            {folder + "/" + entry.path().filename().string(), match[2], match[1] == "<"});
      }
    }
  }
  return result;
}

std::string folder_of(const std::string& header) {
  const std::size_t slash = header.rfind('/');
  return slash == std::string::npos ? "" : header.substr(0, slash);
}

std::string layer_of(const std::string& header) {
  const auto rule = rules().find(folder_of(header));
  return rule == rules().end() || rule->second.same_layer.empty() ? folder_of(header)
                                                                  : rule->second.same_layer;
}

bool contains(const std::vector<std::string>& list, const std::string& text) {
  return std::find(list.begin(), list.end(), text) != list.end();
}

bool has_prefix(const std::vector<std::string>& prefixes, const std::string& text) {
  return std::any_of(prefixes.begin(), prefixes.end(),
                     [&](const std::string& p) { return text.rfind(p, 0) == 0; });
}

// Third-party headers that anybody could reach for; all others in angle brackets are the language's
// or the system's.
bool is_third_party(const std::string& header) {
  static const std::vector<std::string> known{
      "event2/", "liburing.h",  "openssl/",  "fmt/",      "tl/",          "boost/",     "re2/",
      "bsd/",    "protobuf-c/", "CLI/",      "pg_query",  "stringprep.h", "libpq-fe.h", "libpq/",
      "spdlog/", "ldap.h",      "security/", "pthread.h", "protozero/"};
  return has_prefix(known, header);
}

TEST(layering, every_include_is_allowed) {
  for (const auto& [folder, rule] : rules()) {
    for (const Include& include : includes_of(folder)) {
      if (include.angle) {
        EXPECT_TRUE(!is_third_party(include.header) || has_prefix(rule.third_party, include.header))
            << include.file << " may not include <" << include.header << ">";
        continue;
      }
      const std::string from = layer_of(include.header);
      if ((folder == "lb" || rule.same_layer == "analysis") && from == "parser") {
        EXPECT_TRUE(contains(kParserForLb, include.header))
            << include.file << " sees " << include.header;
        continue;
      }
      const bool is_own = from == folder || from == rule.same_layer;
      // The subfolders of the watchdog are its own.
      const bool is_listed = contains(rule.folders, folder_of(include.header)) ||
                             (contains(rule.folders, from) && from != "watchdog");
      const bool starts_process = folder == "parent" && include.header.ends_with("_main.h");
      EXPECT_TRUE(is_own || is_listed || starts_process)
          << include.file << " may not include \"" << include.header << "\"";
    }
  }
}

TEST(layering, no_folder_has_more_than_60_files) {
  const auto is_file = [](const fs::directory_entry& entry) { return entry.is_regular_file(); };
  for (const auto& [folder, rule] : rules())
    EXPECT_LE(std::ranges::count_if(fs::directory_iterator(fs::path(test::source_dir()) / folder),
                                    is_file),
              60)
        << folder;
}

// A folder with code that the table does not know would escape the rule.
TEST(layering, every_folder_has_a_rule) {
  for (auto at = fs::recursive_directory_iterator(weir::test::source_dir());
       at != fs::recursive_directory_iterator(); ++at) {
    const std::string path = fs::relative(at->path(), weir::test::source_dir()).generic_string();
    if (at.depth() == 0 && (path == "build" || path == "test" || path.rfind('.', 0) == 0)) {
      at.disable_recursion_pending();
      continue;
    }
    if (at->path().extension() != ".cc") continue;
    EXPECT_TRUE(rules().count(folder_of(path)) == 1) << path << " lies in a folder without a rule";
  }
}

TEST(layering, the_child_tests_no_dialect_and_a_session_no_kind_of_server) {
  const fs::path child = fs::path(weir::test::source_dir()) / "child";
  for (const auto& entry : fs::recursive_directory_iterator(child)) {
    // The console shows the configuration in its own dialect.
    if (!entry.is_regular_file() || entry.path().parent_path() == child / "admin") continue;
    const bool in_session = *fs::relative(entry.path(), child).begin() == "session";
    std::ifstream file(entry.path());
    for (std::string line; std::getline(file, line);) {
      const auto has = [&](const char* text) { return line.find(text) != std::string::npos; };
      EXPECT_FALSE(has("Dialect::")) << entry.path();
      EXPECT_FALSE(in_session && (has("kDirectNode") || has(">direct()"))) << entry.path();
    }
  }
}

TEST(layering, rules_have_no_cycle) {
  // Each folder uses only folders whose own rules do not lead back.
  const auto reaches = [](const std::string& from, const std::string& to) {
    std::vector<std::string> open{from};
    for (std::size_t i = 0; i < open.size(); ++i) {
      for (const std::string& next : rules().at(open[i]).folders) {
        if (next == to) return true;
        if (!contains(open, next)) open.push_back(next);
      }
    }
    return false;
  };
  for (const auto& [folder, rule] : rules()) EXPECT_FALSE(reaches(folder, folder)) << folder;
}

} // namespace
