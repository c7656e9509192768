// Runs generated sessions through pgweir and directly on the primary, and tells where they differ.
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <exception>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include <gtest/gtest.h>
#include <unistd.h>

#include "test/compare/outsider.h"
#include "test/compare/script.h"
#include "test/compare/world.h"
#include "test/support/provoked_events.h"

namespace weir::compare {
namespace {

struct Options {
  std::uint64_t seed = 1;
  long statements = 5000; // in all
  long script = -1;       // this one alone
  long first = 0;
  long faults = 20; // gives up after so many
  long lag = -1;    // of the standbys, in milliseconds
  std::vector<NamedFile> files;
  bool verbose = false;
};

constexpr const char* kUsage =
    "usage: compare [--seed N] [--statements N] [--first SCRIPT] [--script SCRIPT] [--faults N] "
    "[--verbose]\n"
    "               [--file init|plain|no_check_user|pgpool|pgbouncer]... [--lag MILLISECONDS]\n"
    "Divides the statements among the files, by default all five. The standbys lag by 20 ms.\n"
    "In the scripts with even numbers, a client writes, grants and migrates on the primary.\n"
    "Needs the test cluster (test_cluster start) or makes one. A fault tells its seed and script:\n"
    "--file FILE --seed N --script SCRIPT runs that one again.\n"
    "PGWEIR_TEST_BINARY names another pgweir.\n";

bool parse(int argc, char** argv, Options& options) {
  for (int i = 1; i < argc; ++i) {
    const std::string name = argv[i];
    if (name == "--verbose") {
      options.verbose = true;
      continue;
    }
    if (i + 1 == argc) return false;
    const char* value = argv[++i];
    if (name == "--seed") {
      options.seed = std::strtoull(value, nullptr, 10);
    } else if (name == "--statements") {
      options.statements = std::strtol(value, nullptr, 10);
    } else if (name == "--script") {
      options.script = std::strtol(value, nullptr, 10);
    } else if (name == "--first") {
      options.first = std::strtol(value, nullptr, 10);
    } else if (name == "--faults") {
      options.faults = std::strtol(value, nullptr, 10);
    } else if (name == "--lag") {
      options.lag = std::strtol(value, nullptr, 10);
    } else if (name == "--file") {
      const auto* file = std::ranges::find(kFiles, std::string_view(value), &NamedFile::name);
      if (file == kFiles.end()) return false;
      options.files.push_back(*file);
    } else {
      return false;
    }
  }
  if (options.files.empty()) options.files.assign(kFiles.begin(), kFiles.end());
  return true;
}

struct Exchange {
  const char* who;
  Step step;
  char state;  // of the first session, afterwards
  Heard one;   // through pgweir
  Heard other; // directly
};

struct Sessions {
  Sessions(World& world, const std::string& user)
      : through(world.through(user)), directly(world.on_primary(1, user)) {}
  Speaker through;
  Speaker directly;
};

struct Reads {
  void count(int node) {
    ++all;
    if (node > 0) ++on_standby;
  }
  long all = 0;
  long on_standby = 0;
};

std::string show_route(const std::string& sql) {
  std::string out = "SHOW ROUTE '";
  for (const char c : sql) out += c == '\'' ? "''" : std::string(1, c);
  return out + "'";
}

// A server connection that was used before may have its temporary schema already, a new one has
// none.
bool lacks_temp_schema(const Heard& heard) {
  return heard.text().find("schema \"pg_temp\" does not exist") != std::string::npos;
}

class Run {
public:
  Run(World& world, const Options& options, std::string_view file,
      const std::vector<BuiltIn>& built_ins)
      : world_(world), options_(options), file_(file), built_ins_(built_ins), outsider_(world) {}

  void script(long index) {
    Random random(script_seed(options_.seed, static_cast<std::uint64_t>(index)));
    ScriptMaker maker(random, built_ins_);
    int steps = 0;
    constexpr int kOddOf = 7; // not even, so that odd scripts occur with and without the outsider
    const std::string user = maker.begin(index % kOddOf == kOddOf - 1, steps);
    std::optional<OutsideScript> outside;
    if (index % 2 == 0) outside.emplace(random, maker);
    const auto next = [&](char state) {
      return outside ? outside->next(state, outsider_.waits())
                     : Move{Action::Session, maker.step(state)};
    };
    warm();
    if (outside) world_.wait_replayed(); // or its first reads would avoid the standbys
    placed({});
    lines_.clear();
    std::vector<Exchange> done;
    bool loose = false; // something whose value differs by nature was kept by the session
    std::string found = play(next, steps, user, done, loose);
    if (outsider_.waits()) {
      const Outsider::Outcome outcome = outsider_.finish();
      if (found.empty()) found = judge_waiter(outcome, '-', done, loose);
    }
    const std::string left = world_.restore(outside ? outside->undo() : "");
    if (found.empty() && !left.empty() && !loose)
      found = "the databases differ afterwards:\n" + left;
    if (!found.empty() || options_.verbose) tell(index, user, found, done);
    if (!found.empty()) ++faults_;
  }

  // Ends with the sessions closed; the answer is "" or what differed.
  std::string play(const std::function<Move(char)>& next, int steps, const std::string& user,
                   std::vector<Exchange>& done, bool& loose) {
    Sessions first(world_, user);
    if (!first.through.ok() || !first.directly.ok())
      return first.through.error() + first.directly.error();
    std::optional<Sessions> second;
    char state = 'I';
    std::string found;
    for (int i = 0; found.empty() && i < steps; ++i) {
      const Move move = next(state);
      done.push_back({to_text(move.action), move.step, state, {}, {}});
      Exchange& exchange = done.back();
      if (move.action == Action::CatchUp) {
        world_.wait_replayed();
        continue;
      }
      if (is_outsiders(move.action)) {
        const Outsider::Outcome outcome = outsider_.run(move);
        exchange.one = outcome.one;
        exchange.other = outcome.other;
        found = difference(outcome, loose);
        ++changes_;
        if (had_to_wait(outcome.other)) ++blocked_changes_;
        continue;
      }
      const bool by_neighbor = move.action == Action::Neighbor;
      if (by_neighbor && !second) second.emplace(world_, user);
      say(by_neighbor ? *second : first, exchange);
      found = difference(exchange.one, exchange.other, exchange.step.shape_only || loose);
      const int node = placed(move.step.statements.front().sql);
      if (move.action == Action::Read && !exchange.one.answers.empty() &&
          exchange.one.answers.back().ok())
        (state == 'I' ? single_reads_ : transaction_reads_).count(node);
      if (exchange.other.stuck) return ""; // it takes too long for anybody
      if (!found.empty() && lacks_temp_schema(exchange.other))
        return ""; // known of every pool; what follows may differ for the same reason
      loose = loose || (exchange.step.shape_only && keeps(exchange.step));
      if (!by_neighbor) exchange.state = state = exchange.other.state;
      if (found.empty() && outsider_.waits())
        found = judge_waiter(outsider_.look(), state, done, loose);
    }
    return found;
  }

  // Right answers prove little unless standbys gave some of them.
  bool has_used_standbys() const {
    constexpr long kLeastPercent = 10;
    const long reads = single_reads_.all + transaction_reads_.all;
    const long served = single_reads_.on_standby + transaction_reads_.on_standby;
    return served > 0 && served * 100 >= reads * kLeastPercent;
  }
  bool has_split_transactions() const { return transaction_reads_.on_standby > 0; }

  // Timing decides how many reads reach the lagging standbys, so a short run may have to go on.
  void scripts(long& index, long wanted) {
    const auto limit = [&] { return has_used_standbys() ? wanted : 4 * wanted; };
    while (statements_ < limit() && faults() < options_.faults) script(index++);
  }
  long faults() const { return faults_; }

  void summary() const {
    std::printf("--- %s: %ld statements in %ld exchanges; executed on nodes:", file_.c_str(),
                statements_, exchanges_);
    for (const auto& [node, count] : nodes_) std::printf(" %d: %ld", node, count);
    std::printf("\n%.1f s through pgweir, %.1f s directly\nreasons:\n", through_time_.count(),
                direct_time_.count());
    for (const auto& [reason, count] : reasons_)
      std::printf("%8ld  node %s)\n", count, reason.c_str());
    std::printf("%ld outside changes, of which %ld had to wait; standbys served %ld of %ld single "
                "reads of their objects, and %ld of %ld in transactions\n",
                changes_, blocked_changes_, single_reads_.on_standby, single_reads_.all,
                transaction_reads_.on_standby, transaction_reads_.all);
    std::printf("%ld faults, %ld times cold\n", faults_, cold_);
  }

private:
  void say(Sessions& sessions, Exchange& exchange) {
    const auto began = std::chrono::steady_clock::now();
    exchange.one = sessions.through.say(exchange.step);
    const auto between = std::chrono::steady_clock::now();
    exchange.other = sessions.directly.say(exchange.step);
    through_time_ += between - began;
    direct_time_ += std::chrono::steady_clock::now() - between;
    world_.neutral(exchange.one);
    world_.neutral(exchange.other);
    ++exchanges_;
    statements_ += static_cast<long>(exchange.step.statements.size());
  }

  static std::string judge_waiter(const Outsider::Outcome& outcome, char state,
                                  std::vector<Exchange>& done, bool loose) {
    if (!outcome.one.stuck || !outcome.other.stuck)
      done.push_back({"the outsider's statement ends ", {}, state, outcome.one, outcome.other});
    return difference(outcome, loose);
  }

  static bool keeps(const Step& step) {
    const std::string text = step.text();
    for (const char* word : {"PREPARE", "DECLARE", "INTO", "CREATE", "set_config"}) {
      if (text.find(word) != std::string::npos) return true;
    }
    return false;
  }

  // Until the facts of the plain names are known, which DDL of the script before may have made
  // doubtful.
  void warm() {
    for (const char* path : {"SELECT 1", "SET search_path = other, public"}) {
      Speaker speaker = world_.through();
      speaker.say({Style::Simple, {{path, {}}}, false});
      static const std::string sql = show_route(plain_names());
      constexpr int kTries = 150;
      bool known = false;
      Heard heard;
      for (int i = 0; i < kTries; ++i) {
        heard = speaker.say({Style::Simple, {{sql, {}}}, false});
        known = !heard.answers.empty() &&
                heard.answers[0].text().find("not known yet") == std::string::npos &&
                heard.answers[0].text().find("NotReplayed") == std::string::npos;
        if (known) break;
        // Without a check user, only a statement that runs gets its names looked up.
        speaker.say({Style::Simple, {{plain_names(), {}}}, false});
        ::usleep(10000);
      }
      if ((!known || heard.answers[0].value() != "any") && cold_ == 0 && !heard.answers.empty())
        std::printf("not known: %s\n", heard.answers[0].text().c_str());
      if (heard.answers.empty() || heard.answers[0].value() != "any") ++cold_;
    }
  }

  // New lines of pgweir's log that tell of a statement, counted. The answer is the node that ran
  // `sql` last, and so gave the client its reply, or -1.
  int placed(const std::string& sql) {
    static const std::string kNode = "DB node id: ";
    int last = -1;
    for (std::string& line : world_.log().lines()) {
      const std::size_t at = line.find(kNode);
      if (at == std::string::npos) {
        if (line.find("WARNING") != std::string::npos) lines_.push_back(std::move(line));
        continue;
      }
      if (line.find(" statement: Parse: ") == std::string::npos) {
        const int node = std::atoi(line.c_str() + at + kNode.size());
        ++nodes_[node];
        if (line.find(sql) != std::string::npos) last = node;
      }
      const std::size_t who = line.rfind(" [client=");
      const std::size_t reason = line.rfind('(', who);
      if (reason != std::string::npos)
        ++reasons_[line.substr(at + kNode.size(), 1) + " " +
                   line.substr(reason, line.find_first_of(": ", reason) - reason)];
      lines_.push_back(line.substr(at, who - at));
    }
    return last;
  }

  void tell(long index, const std::string& user, const std::string& found,
            const std::vector<Exchange>& done) const {
    std::printf("=== --file %s --seed %llu --script %ld as %s: %s\n", file_.c_str(),
                static_cast<unsigned long long>(options_.seed), index, user.c_str(),
                found.empty() ? "alike" : found.c_str());
    for (std::size_t i = 0; i < done.size(); ++i) {
      std::printf("  %zu %c %s%s%s\n", i + 1, done[i].state, done[i].who,
                  done[i].step.statements.empty() ? "" : done[i].step.text().c_str(),
                  done[i].step.shape_only ? "  (shape only)" : "");
      if (options_.verbose || i + 1 == done.size()) {
        std::printf("    pgweir:  %s\n", done[i].one.text().c_str());
        std::printf("    primary: %s\n", done[i].other.text().c_str());
      }
    }
    for (const std::string& line : lines_) std::printf("  > %s\n", line.substr(0, 250).c_str());
    std::fflush(stdout);
  }

  World& world_;
  const Options& options_;
  std::string file_;
  const std::vector<BuiltIn>& built_ins_;
  Outsider outsider_;
  std::vector<std::string> lines_; // of pgweir's log, for this script
  Reads single_reads_;
  Reads transaction_reads_;
  long changes_ = 0;
  long blocked_changes_ = 0;
  long statements_ = 0;
  long exchanges_ = 0;
  long cold_ = 0; // scripts that began with facts unknown
  std::chrono::duration<double> through_time_{};
  std::chrono::duration<double> direct_time_{};
  long faults_ = 0;
  std::map<int, long> nodes_;
  std::map<std::string, long> reasons_;
};

// The shared cluster lags by 20 ms, and must not be reconfigured.
std::unique_ptr<test::Cluster> cluster_with_lag(long milliseconds) {
  auto cluster = std::make_unique<test::Cluster>();
  for (int node = 1; node < test::kNodes; ++node) {
    test::Connection standby(cluster->conninfo(node, "postgres", "postgres"));
    standby.must("ALTER SYSTEM SET recovery_min_apply_delay = " + std::to_string(milliseconds));
    standby.must("SELECT pg_reload_conf()");
  }
  return cluster;
}

int compare(const Options& options) {
  const auto own_cluster = options.lag >= 0 ? cluster_with_lag(options.lag) : nullptr;
  test::Cluster& cluster = own_cluster ? *own_cluster : test::Cluster::shared();
  World world(cluster, "cmp" + std::to_string(::getpid()));
  std::vector<BuiltIn> functions;
  {
    test::Connection connection(cluster.conninfo(0, "app", world.database()));
    functions = built_ins(connection);
  }
  std::printf("seed %llu, %zu built-in functions\n", static_cast<unsigned long long>(options.seed),
              functions.size());
  test::provoke("@outside_ddl");
  const long per_file = options.statements / static_cast<long>(options.files.size());
  bool passed = true;
  bool has_split = false;
  long index = options.first; // each file gets other scripts
  for (const auto& [file, name] : options.files) {
    // With one child, each session gets the server connections that the one before has used.
    world.start(file, {{"num_init_children", "1"}}, options.seed);
    Run run(world, options, name, functions);
    if (options.script >= 0) {
      run.script(options.script);
    } else {
      run.scripts(index, per_file);
    }
    run.summary();
    const bool lacks_standby_reads = options.script < 0 && !run.has_used_standbys();
    if (lacks_standby_reads) std::printf("=== the standbys served too few reads\n");
    passed = passed && run.faults() == 0 && !lacks_standby_reads;
    has_split = has_split || run.has_split_transactions();
  }
  if (options.script < 0 && !has_split) {
    std::printf("=== no transaction has read on a standby\n");
    passed = false;
  }
  return passed ? 0 : 1;
}

} // namespace
} // namespace weir::compare

int main(int argc, char** argv) {
  weir::compare::Options options;
  if (!weir::compare::parse(argc, argv, options)) {
    std::fputs(weir::compare::kUsage, stderr);
    return 2;
  }
  try {
    const int status = weir::compare::compare(options);
    return testing::UnitTest::GetInstance()->Failed() ? 1 : status; // by the checks of Pgweir
  } catch (const std::exception& error) {
    std::fprintf(stderr, "compare: %s\n", error.what());
    return 2;
  }
}
