// Runs test/tables/session_state.tsv: what a session has set is kept for it, and leaks to nobody.
#include <gtest/gtest.h>
#include <poll.h>

#include <fstream>

#include "test/support/held_for.h"
#include "test/support/paths.h"
#include "test/support/pgweir.h"
#include "test/support/pipelined.h"
#include "test/support/session_objects.h"

namespace weir::test {
namespace {

struct Case {
  std::string name;
  std::string way;
  std::string expected;
  std::string probe;
  std::vector<std::string> state;
  std::string end;
  std::string connect; // behind the conninfo
  int line = 0;
};

std::vector<std::string> split(const std::string& text, const std::string& by) {
  std::vector<std::string> parts;
  std::size_t from = 0;
  for (std::size_t at = text.find(by); at != std::string::npos; at = text.find(by, from)) {
    parts.push_back(text.substr(from, at - from));
    from = at + by.size();
  }
  parts.push_back(text.substr(from));
  return parts;
}

std::vector<Case> read_cases() {
  std::ifstream table(test::source_dir() + "/test/tables/session_state.tsv");
  std::vector<Case> cases;
  int number = 0;
  for (std::string line; std::getline(table, line);) {
    ++number;
    if (line.empty() || line[0] == '#') continue;
    const auto cells = split(line, "\t");
    if (cells.size() != 6) {
      ADD_FAILURE() << "line " << number << " has " << cells.size() << " cells";
      continue;
    }
    Case one{cells[0], cells[1], cells[2], cells[3], split(cells[4], " // "), cells[5], "", number};
    const std::string connect = "@connect ";
    if (one.state.front().starts_with(connect)) {
      one.connect = " " + one.state.front().substr(connect.size());
      one.state.erase(one.state.begin());
    }
    cases.push_back(std::move(one));
  }
  return cases;
}

// One statement, as the table writes it.
void send(Connection& client, const std::string& step) {
  const auto words = split(step, " ");
  int sent = 0;
  if (words[0] == "@bind") {
    const auto parts = split(step.substr(6), " <- ");
    std::vector<const char*> values;
    for (std::size_t i = 1; i < parts.size(); ++i) values.push_back(parts[i].c_str());
    sent = PQsendQueryParams(client.raw(), parts[0].c_str(), static_cast<int>(values.size()),
                             nullptr, values.data(), nullptr, nullptr, 0);
  } else if (words[0] == "@prepare") {
    sent = PQsendPrepare(client.raw(), words[1].c_str(), step.substr(10 + words[1].size()).c_str(),
                         0, nullptr);
  } else if (words[0] == "@run") {
    sent = PQsendQueryPrepared(client.raw(), words[1].c_str(), 0, nullptr, nullptr, nullptr, 0);
  } else {
    sent = PQsendQuery(client.raw(), step.c_str());
  }
  EXPECT_EQ(sent, 1) << step << ": " << client.error();
  PQflush(client.raw());
}

bool answered(Connection& client, std::chrono::milliseconds patience) {
  pollfd what{client.socket(), POLLIN, 0};
  return ::poll(&what, 1, static_cast<int>(patience.count())) > 0;
}

// The value of the last result, or the SQLSTATE of an error.
std::string collect(Connection& client) {
  std::string last;
  while (PGresult* raw = PQgetResult(client.raw())) {
    const ResultPtr result(raw);
    const Answer answer = to_answer(result.get());
    last = answer.ok()               ? answer.value()
           : answer.sqlstate.empty() ? answer.message
                                     : answer.sqlstate;
  }
  return last;
}

std::string run(Connection& client, const std::string& step) {
  if (step.starts_with("@batch "))
    return run_pipelined(client, split(step.substr(7), " ;; "), Syncs::One);
  if (step.starts_with("@pipeline "))
    return run_pipelined(client, split(step.substr(10), " ;; "), Syncs::Each);
  send(client, step);
  return collect(client);
}

// A step that is not the owner's: "@direct SQL" and "@other SQL".
bool is_of_others(const std::string& step) {
  return step.starts_with("@direct ") || step.starts_with("@other ");
}

struct Private {
  std::vector<std::string> answers; // to each step
  std::string probe;
  std::string of_others; // what somebody who has set nothing is told
};

class SessionStateTest : public testing::Test {
protected:
  static void SetUpTestSuite() { make_session_objects(Cluster::shared()); }

  std::string direct_to(const Case& one) const { return cluster_.conninfo(0) + one.connect; }

  // OTHER: the second client.
  void run_of_others(Connection& other, const std::string& step) const {
    const std::string sql = step.substr(step.find(' ') + 1);
    if (step.starts_with("@other ")) return other.must(sql);
    Connection direct(cluster_.conninfo(0, "postgres"));
    direct.must(sql);
    cluster_.wait_replayed();
  }

  // The same on connections of their own.
  Private privately(const Case& one) const {
    Private result;
    Connection owner(direct_to(one));
    EXPECT_TRUE(owner.ok()) << owner.error();
    Connection others(cluster_.conninfo(0) + user_of(one));
    for (const std::string& step : one.state) {
      if (is_of_others(step)) run_of_others(others, step);
      result.answers.push_back(is_of_others(step) ? "" : run(owner, step));
    }
    result.of_others = run(others, one.probe);
    result.probe = run(owner, one.probe);
    if (one.end != "-" && one.end != "leave") run(owner, one.end);
    run(owner, "SELECT pg_advisory_unlock_all()");
    return result;
  }

  static std::string user_of(const Case& one) {
    return one.connect.find("user=postgres") != std::string::npos ? " user=postgres" : "";
  }

  void check(const Pgweir& weir, const Case& one, bool split) {
    const Private expected = privately(one);
    const bool differs = one.expected == "*";
    EXPECT_TRUE(differs || expected.probe == one.expected)
        << "the table is wrong about PostgreSQL: " << expected.probe;
    auto owner = std::make_unique<Connection>(weir.conninfo() + one.connect);
    Connection other(weir.conninfo() + user_of(one));
    ASSERT_TRUE(owner->ok() && other.ok()) << owner->error() << other.error();
    for (std::size_t i = 0; i < one.state.size(); ++i) {
      if (is_of_others(one.state[i])) {
        run_of_others(other, one.state[i]);
      } else {
        EXPECT_EQ(run(*owner, one.state[i]), expected.answers[i]) << one.state[i];
      }
    }
    send(other, one.probe);
    const auto see_others = [&] {
      const std::string seen = collect(other);
      if (differs) {
        EXPECT_NE(seen, expected.probe) << "leaked";
      } else {
        EXPECT_EQ(seen, expected.of_others) << "leaked";
      }
    };
    if (one.way == "pinned") {
      // A standby may answer what asks nothing of the primary.
      EXPECT_FALSE(!split && answered(other, std::chrono::milliseconds(30)))
          << "there is one connection only, and it should be kept";
      EXPECT_EQ(run(*owner, one.probe), expected.probe) << "lost";
      if (one.end == "leave") {
        owner.reset();
      } else {
        run(*owner, one.end);
      }
      if (!answered(other, kGivenBack)) {
        ADD_FAILURE() << "the connection is still kept for " << held_for(weir);
        owner.reset();
      }
      return see_others();
    }
    if (!answered(other, kGivenBack)) {
      ADD_FAILURE() << "the connection is kept for " << held_for(weir);
      EXPECT_EQ(run(*owner, one.probe), expected.probe) << "lost";
      owner.reset();
      return see_others();
    }
    see_others();
    const std::string kept = run(*owner, one.probe);
    if (one.way == "refused") {
      EXPECT_EQ(kept.size(), 5U) << "no SQLSTATE";
      EXPECT_NE(kept, expected.probe);
    } else {
      EXPECT_EQ(kept, expected.probe) << "lost";
    }
    EXPECT_EQ(run(other, one.probe) == expected.of_others, !differs) << "leaked afterwards";
  }

  // By the second time more is known of what such a statement runs.
  static int rounds(const Case& one) {
    return one.name.starts_with("made up: ") ? 3 : one.name.starts_with("write: ") ? 2 : 1;
  }

  // REPEATED: those that are run several times, and no others.
  void check_all(const Settings& settings, bool repeated = false) {
    const char* only = std::getenv("WEIR_STATE_CASE");
    Settings all{
        {"pool_mode", "'transaction'"}, {"num_init_children", "1"}, {"max_pool", "1"},
        {"query_wait_timeout", "60"},   {"query_wait_notify", "0"}, {"admin_users", "'postgres'"}};
    all["uncertain_pin_timeout"] = "60s"; // a busy machine must not make a pin give way
    all.insert(settings.begin(), settings.end());
    const Pgweir weir(cluster_, all);
    const bool has_merge = PQserverVersion(Connection(cluster_.conninfo(0)).raw()) >= 150000;
    int served = 0;
    for (const Case& one : read_cases()) {
      if (only != nullptr && !one.name.starts_with(only)) continue;
      if (repeated != (rounds(one) > 1)) continue;
      if (!has_merge && one.name.ends_with("MERGE")) continue;
      SCOPED_TRACE("session_state.tsv:" + std::to_string(one.line) + ": " + one.name);
      for (int round = 1; round <= rounds(one); ++round) {
        SCOPED_TRACE("round " + std::to_string(round));
        check(weir, one, !settings.contains("load_balance_mode"));
      }
      served += one.way == "replayed" || (one.way == "pinned" && one.end != "leave") ? 1 : 0;
    }
    EXPECT_TRUE(only != nullptr || repeated || served >= 80) << served;
  }

  // Long enough for a loaded machine: only a failing test waits it out.
  static constexpr std::chrono::milliseconds kGivenBack{10000};
  const Cluster& cluster_ = Cluster::shared();
};

TEST_F(SessionStateTest, on_the_primary) {
  check_all({{"load_balance_mode", "off"}});
}

TEST_F(SessionStateTest, with_reads_on_standbys) {
  check_all({});
}

TEST_F(SessionStateTest, what_is_run_again) {
  check_all({{"load_balance_mode", "off"}}, true);
}

// A limit so short that it ends whatever runs under it, sooner or later: also what pgweir itself
// sends, in front of the next client's statement or to find out what code has left.
TEST_F(SessionStateTest, a_short_limit_ends_only_what_its_own_client_runs) {
  const Pgweir weir(cluster_, {{"pool_mode", "'transaction'"},
                               {"num_init_children", "1"},
                               {"max_pool", "1"},
                               {"load_balance_mode", "off"},
                               {"query_wait_timeout", "10"}});
  Connection other(weir.conninfo());
  other.must("SET work_mem = '3MB'");
  other.must("SET search_path = public, pg_catalog");
  for (const char* text :
       {"SET statement_timeout = 1", "DO $$BEGIN SET statement_timeout = 1; END$$",
        "DO $$BEGIN PERFORM set_config('statement_timeout', '1', false); END$$"}) {
    for (int i = 0; i < 100; ++i) {
      auto hasty = std::make_unique<Connection>(weir.conninfo());
      ASSERT_TRUE(hasty->ok()) << hasty->error();
      hasty->must(text);
      if (i % 2 == 0) hasty->exec("SELECT 1"); // in time or not
      if (i % 4 < 2) hasty.reset();
      ASSERT_EQ(other.value("SHOW work_mem"), "3MB") << text << ", round " << i;
      ASSERT_EQ(other.value("SHOW statement_timeout"), "0") << text << ", round " << i;
    }
  }
}

} // namespace
} // namespace weir::test
