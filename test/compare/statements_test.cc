// statements.tsv in eleven contexts and three protocol styles: where each statement ran is read
// from the servers' own logs, and its answer is compared with that of the primary.
// WEIR_STATEMENTS_EVERY=1 in the environment runs all combinations, N each N-th one,
// WEIR_STATEMENTS_ONLY=TEXT those statements that contain TEXT.
#include <gtest/gtest.h>
#include <unistd.h>

#include <array>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <set>
#include <sstream>

#include "test/compare/world.h"
#include "test/support/paths.h"
#include "test/support/process.h"

namespace weir::compare {
namespace {

struct Row {
  bool any = false; // a standby can do it; otherwise the primary must
  std::string sql;
  std::string before;
};

struct Context {
  const char* name;
  std::vector<std::string> before;
  const char* after;         // "" for nothing
  bool primary_only = false; // also for reads
  bool in_string = false;    // several statements in one exchange
};

const std::vector<Context>& contexts() {
  static const std::vector<Context> all = {
      {"autocommit", {}, "", false, false},
      {"block", {"BEGIN"}, "ROLLBACK", false, false},
      {"block after a write",
       {"BEGIN", "UPDATE wr SET v = 'ctx' WHERE id = 1"},
       "ROLLBACK",
       true,
       false},
      {"after SAVEPOINT", {"BEGIN", "SAVEPOINT s"}, "ROLLBACK", false, false},
      {"after ROLLBACK TO of a write",
       {"BEGIN", "UPDATE wr SET v = 'kept' WHERE id = 2", "SAVEPOINT s", "DELETE FROM wr",
        "ROLLBACK TO s"},
       "ROLLBACK",
       true,
       false},
      {"READ ONLY block", {"BEGIN READ ONLY"}, "ROLLBACK", false, false},
      {"REPEATABLE READ block", {"BEGIN ISOLATION LEVEL REPEATABLE READ"}, "ROLLBACK", true, false},
      {"SERIALIZABLE block", {"BEGIN ISOLATION LEVEL SERIALIZABLE"}, "ROLLBACK", true, false},
      {"several statements", {}, "", false, true},
      {"after SET", {"SET search_path = public, other", "SET work_mem = '5MB'"}, "", false, false},
      {"temporary table", {"CREATE TEMP TABLE unrelated (id int)"}, "", false, false},
  };
  return all;
}

std::vector<Row> rows() {
  std::vector<Row> found;
  std::istringstream lines(test::read_file(test::source_dir() + "/test/tables/statements.tsv"));
  for (std::string line; std::getline(lines, line);) {
    if (line.empty() || line[0] == '#') continue;
    const std::size_t first = line.find('\t');
    const std::size_t second = line.find('\t', first + 1);
    Row row;
    row.any = line.substr(0, first) == "any";
    EXPECT_TRUE(row.any || line.substr(0, first) == "primary") << line;
    row.sql = line.substr(first + 1, second == std::string::npos ? second : second - first - 1);
    row.before = second == std::string::npos ? "" : line.substr(second + 1);
    found.push_back(std::move(row));
  }
  return found;
}

int setting(const char* name, int otherwise) {
  const char* text = std::getenv(name);
  return text != nullptr ? std::atoi(text) : otherwise;
}

// "SELECT 1;" and the like keep their mark in front of what ends them.
std::string marked(const std::string& sql, const std::string& mark) {
  const std::size_t end = sql.find_last_not_of("; ");
  return sql.substr(0, end + 1) + " /*" + mark + "*/" + sql.substr(end + 1);
}

class Statements {
public:
  explicit Statements(test::Cluster& cluster)
      : world_(cluster, "cmpset" + std::to_string(::getpid())) {
    world_.start(File::Init);
    test::Connection super(cluster.conninfo(0, "postgres", "postgres"));
    for (const char* side : {"_a", "_b"})
      super.must("ALTER DATABASE cmpset" + std::to_string(::getpid()) + side +
                 " SET log_statement = 'all'");
    cluster.wait_replayed();
    for (int node = 0; node < test::kNodes; ++node)
      logs_.emplace_back(cluster.socket_folder() + "/log" + std::to_string(node));
  }

  void run(const Row& row, const Context& context, Style style) {
    const std::string what = std::string(to_text(style)) + ", " + context.name + ": " + row.sql;
    std::vector<Step> first = steps(row, context, style, "a");
    const std::vector<Step> second = steps(row, context, style, "b");
    for (LogTail& log : logs_) log.skip();
    {
      Speaker through = world_.through();
      Speaker directly = world_.directly();
      for (std::size_t i = 0; i < first.size(); ++i) {
        if (row.any && i == at_) wait_known(through, row.sql);
        Heard one = through.say(first[i]);
        Heard other = directly.say(second[i]);
        world_.neutral(one, mark_ + "a");
        world_.neutral(other, mark_ + "b");
        const std::string found = difference(one, other, differs(row.sql));
        if (!found.empty()) {
          (one.stuck ? stuck_ : answers_)
              .push_back(what + "\n    " + found + "\n    pgweir:  " + one.text() +
                         "\n    primary: " + other.text());
          break;
        }
      }
    }
    place(row, context, what);
    if (!row.any) {
      const std::string left = world_.restore();
      if (!left.empty() && !differs(row.sql)) answers_.push_back(what + " leaves\n" + left);
    }
    ++count_;
  }

  void report() const {
    const auto list = [](const char* title, const std::vector<std::string>& lines) {
      std::printf("%s: %zu\n", title, lines.size());
      for (const std::string& line : lines) std::printf("  %s\n", line.c_str());
    };
    std::printf("%d runs, %d of reads that a standby could do\n", count_, reads_);
    list("wrong place", wrong_);
    list("wrong answer", answers_);
    list("stuck", stuck_);
    list("refused by a standby first", again_);
    std::printf("missed: %d of %d\n", missed_count_, reads_);
    for (const auto& [reason, lines] : missed_) list(("  " + reason).c_str(), lines);
    std::fflush(stdout);
  }

  std::vector<std::string> wrong_;
  std::vector<std::string> answers_;
  std::vector<std::string> stuck_;
  int reads_ = 0;
  int missed_count_ = 0;

private:
  static bool differs(const std::string& sql) {
    for (const char* word :
         {"pid", "xact_id", "txid", "lsn", "start_time", "snapshot", "temp_schema",
          "current_schemas(true)", "lo_creat", "SHOW ALL", "pg_stat"}) {
      if (sql.find(word) != std::string::npos) return true;
    }
    return false;
  }

  std::vector<Step> steps(const Row& row, const Context& context, Style style, const char* side) {
    mark_ = "cmp" + std::to_string(::getpid()) + "m" + std::to_string(count_);
    std::vector<Step> made;
    if (!row.before.empty()) made.push_back({Style::Simple, {{row.before, {}}}, false});
    for (const std::string& each : context.before)
      made.push_back({Style::Simple, {{each, {}}}, false});
    at_ = made.size();
    const std::string sql = marked(row.sql, mark_ + side);
    if (!context.in_string) {
      made.push_back({style, {{sql, {}}}, false});
    } else if (style == Style::Simple) {
      made.push_back({style, {{"SELECT 'first'; " + sql, {}}}, false});
    } else {
      made.push_back({Style::Pipeline, {{"SELECT 'first'", {}}, {sql, {}}}, false});
    }
    if (*context.after != '\0') made.push_back({Style::Simple, {{context.after, {}}}, false});
    return made;
  }

  // Facts of names are looked up when they are first seen: that is not what is measured here.
  static void wait_known(Speaker& speaker, const std::string& sql) {
    std::string quoted;
    for (const char c : sql) quoted += c == '\'' ? "''" : std::string(1, c);
    const Step ask{Style::Simple, {{"SHOW ROUTE '" + quoted + "'", {}}}, false};
    test::wait_until(
        [&] { return speaker.say(ask).text().find("not known yet") == std::string::npos; },
        std::chrono::seconds(5));
  }

  void place(const Row& row, const Context& context, const std::string& what) {
    std::set<int> nodes;
    for (int node = 0; node < test::kNodes; ++node) {
      for (const std::string& line : logs_.at(static_cast<std::size_t>(node)).lines()) {
        if (line.find(mark_ + "a*/") != std::string::npos) nodes.insert(node);
      }
    }
    const bool standby = nodes.count(1) + nodes.count(2) > 0;
    // What a READ ONLY block shows of itself is the same wherever it is.
    const bool of_the_block = row.sql == "SHOW transaction_read_only" &&
                              std::string_view(context.name) == "READ ONLY block";
    const bool must_primary = (!row.any && !of_the_block) || context.primary_only;
    if (must_primary && standby) (nodes.count(0) > 0 ? again_ : wrong_).push_back(what);
    if (must_primary && nodes.empty()) wrong_.push_back(what + " (nowhere)");
    if (row.any && !context.primary_only) {
      ++reads_;
      if (!standby) {
        ++missed_count_;
        missed_[reason()].push_back(what);
      }
    }
  }

  // What pgweir's log says of the statement just run.
  std::string reason() {
    std::string found = "no reason logged";
    for (const std::string& line : world_.log().lines()) {
      const std::size_t who = line.rfind(" [client=");
      const std::size_t at = line.rfind('(', who);
      if (line.find(mark_ + "a") != std::string::npos && at != std::string::npos)
        found = line.substr(at + 1, line.find_first_of(": ", at) - at - 1);
    }
    return found;
  }

  World world_;
  std::vector<LogTail> logs_;
  std::string mark_;
  std::size_t at_ = 0; // of the statement among the steps
  int count_ = 0;
  std::vector<std::string> again_;
  std::map<std::string, std::vector<std::string>> missed_; // by pgweir's reason
};

TEST(StatementsTest, AllRunWhereTheyMayAndAnswerAsThePrimaryDoes) {
  // What ctest runs is a sample: each statement meets another context and style.
  constexpr int kSample = 67;
  // Reads of a table beside temporary ones, where a function takes its rows, are most of the misses
  // that are left.
  constexpr int kMissedPercent = 12;
  const int every = setting("WEIR_STATEMENTS_EVERY", kSample);
  const char* only = std::getenv("WEIR_STATEMENTS_ONLY");
  Statements statements(test::Cluster::shared());
  constexpr std::array<Style, 3> kStyles = {Style::Simple, Style::Unnamed, Style::Named};
  const std::vector<Row> all = rows();
  EXPECT_GE(all.size(), 500U);
  // Reads first: DDL makes what is known of names doubtful for a while.
  for (const bool any : {true, false}) {
    int index = 0;
    for (const Row& row : all) {
      for (const Context& context : contexts()) {
        for (const Style style : kStyles) {
          const bool drawn = index++ % every == 0;
          const bool copies = row.sql.rfind("COPY", 0) == 0; // which libpq cannot in a pipeline
          if (!drawn || row.any != any || (copies && context.in_string && style != Style::Simple) ||
              (only != nullptr && row.sql.find(only) == std::string::npos))
            continue;
          statements.run(row, context, style);
        }
      }
    }
  }
  statements.report();
  EXPECT_TRUE(statements.wrong_.empty());
  EXPECT_TRUE(statements.answers_.empty());
  EXPECT_TRUE(statements.stuck_.empty());
  EXPECT_LE(statements.missed_count_ * 100, statements.reads_ * kMissedPercent);
}

} // namespace
} // namespace weir::compare
