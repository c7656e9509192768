// Three clients change their sessions at random, on a pool of two connections: each is told what
// its twin, which has a connection of its own, is told. WEIR_STATE_SEED and WEIR_STATE_STEPS run
// another sequence, or a longer one.
#include <gtest/gtest.h>

#include <array>
#include <cstdlib>
#include <iostream>
#include <random>

#include "test/support/held_for.h"
#include "test/support/pgweir.h"
#include "test/support/pipelined.h"
#include "test/support/session_objects.h"

namespace weir::test {
namespace {

// $K is a key that is the client's own.
const std::vector<std::string> kSteps = {
    "SET work_mem = '3MB'",
    "SET work_mem = 5000",
    "RESET work_mem",
    "SET app.tenant = 'seven'",
    "SET LOCAL app.tenant = 'local'",
    "SELECT set_config('app.tenant', 'called', false)",
    "SELECT set_config('work_mem', '6MB', true)",
    "SET datestyle = 'SQL'",
    "SET datestyle = 'DMY'",
    "SET TIME ZONE 'Asia/Tokyo'",
    "SET TIME ZONE DEFAULT",
    "SET search_path = other, public",
    "RESET search_path",
    "SET ROLE state_role",
    "RESET ROLE",
    "RESET ALL",
    "SET work_mem = '7MB'; SET app.tenant = 'string'",
    "SET work_mem = '8MB'; SELECT 1 / 0",
    "DO $$BEGIN SET work_mem = '9MB'; END$$",
    "DO $$BEGIN PERFORM set_config('app.tenant', 'done', false); END$$",
    "DO $$BEGIN RESET ALL; END$$",
    "SELECT state_tenant('function')",
    "INSERT INTO public.state_triggered VALUES ('trigger')",
    "BEGIN",
    "BEGIN",
    "BEGIN",
    "COMMIT",
    "COMMIT",
    "ROLLBACK",
    "SAVEPOINT a",
    "SAVEPOINT b",
    "ROLLBACK TO a",
    "ROLLBACK TO b",
    "RELEASE a",
    "SELECT 1 / 0",
    "CREATE TEMP TABLE mine (x int)",
    "CREATE TEMP TABLE brief (x int) ON COMMIT DROP",
    "DROP TABLE IF EXISTS mine",
    "DISCARD TEMP",
    "SELECT pg_advisory_lock($K)",
    "SELECT pg_advisory_unlock($K)",
    "SELECT pg_advisory_unlock_all()",
    "LISTEN news",
    "UNLISTEN news",
    "DECLARE c CURSOR WITH HOLD FOR SELECT 42",
    "FETCH c",
    "CLOSE c",
    "PREPARE p AS SELECT 42",
    "EXECUTE p",
    "DEALLOCATE p",
    "DISCARD ALL",
};

const std::string kProbe =
    "SELECT current_setting('work_mem'), coalesce(current_setting('app.tenant', true), ''), current_setting('datestyle'), "
    "current_setting('timezone'), current_setting('search_path'), current_user, session_user, "
    "(SELECT count(*) FROM pg_listening_channels()), (SELECT count(*) FROM pg_cursors WHERE is_holdable), "
    "(SELECT count(*) FROM pg_class WHERE relnamespace = pg_my_temp_schema()), "
    "(SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid())";
// What nobody may keep a connection for is none of these. (What SQL has prepared keeps it only if
// code may have changed how it was read.)
const std::string kHolds =
    "SELECT EXISTS (SELECT FROM pg_listening_channels()) OR EXISTS (SELECT FROM pg_cursors WHERE is_holdable) "
    "OR EXISTS (SELECT FROM pg_prepared_statements WHERE from_sql) OR EXISTS (SELECT FROM pg_class WHERE relnamespace = pg_my_temp_schema()) "
    "OR EXISTS (SELECT FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid())";

struct Pair {
  std::unique_ptr<Connection> client;
  std::unique_ptr<Connection> twin;
};

class SessionRandomTest : public testing::Test {
protected:
  static void SetUpTestSuite() { make_session_objects(Cluster::shared()); }

  static std::string with_key(std::string step, int key) {
    if (const auto at = step.find("$K"); at != std::string::npos)
      step.replace(at, 2, std::to_string(key));
    return step;
  }
  static std::string told(Connection& connection, const std::string& step, bool extended) {
    if (extended) return connection.exec_params(step, {}).text();
    std::string text;
    for (const Answer& answer : connection.exec_all(step)) text += answer.text() + "\n";
    return text;
  }
  void connect(Pair& pair, const Pgweir& weir) const {
    pair.client = std::make_unique<Connection>(weir.conninfo());
    pair.twin = std::make_unique<Connection>(cluster_.conninfo(0));
    ASSERT_TRUE(pair.client->ok() && pair.twin->ok()) << pair.client->error() << pair.twin->error();
  }
  static bool holds(const Pair& pair) {
    return pair.twin->transaction() != 'I' || pair.twin->value(kHolds) == "t";
  }
  static void both(const Pair& pair, const std::string& step, std::size_t who,
                   bool extended = false) {
    const int key = 8000 + static_cast<int>(who);
    const std::string wanted = told(*pair.twin, with_key(step, key + 100), extended);
    EXPECT_EQ(told(*pair.client, with_key(step, key), extended), wanted) << step;
    EXPECT_EQ(pair.client->transaction(), pair.twin->transaction()) << step;
  }

  // Two to four steps in one batch, or in a pipeline. Returns what it was.
  static std::string both_pipelined(const Pair& pair, std::size_t who, std::mt19937& random) {
    static const std::vector<std::string> names = {
        "s=SELECT 42",  "s=SELECT 43",    "s=SELECT 1 / 0", "s=SELECT x FROM nothing", "s!", "s!",
        "DEALLOCATE s", "DEALLOCATE ALL", "SELECT 1"};
    const std::size_t count = 2 + random() % 3;
    const Syncs syncs = random() % 2 == 0 ? Syncs::One : Syncs::Each;
    std::vector<std::string> steps;
    std::string shown = syncs == Syncs::One ? "one batch:" : "a pipeline:";
    while (steps.size() < count) {
      const std::size_t what = random() % (kSteps.size() + 2 * names.size());
      const std::string& step =
          what < kSteps.size() ? kSteps[what] : names[(what - kSteps.size()) / 2];
      // one statement each
      if (step.find("; ") != std::string::npos && step.find("$$") == std::string::npos) continue;
      steps.push_back(step);
      shown += " " + step + ";";
    }
    const auto with_keys = [&steps](std::size_t key) {
      std::vector<std::string> keyed;
      for (const std::string& step : steps) keyed.push_back(with_key(step, static_cast<int>(key)));
      return keyed;
    };
    SCOPED_TRACE(shown);
    const std::string wanted = run_pipelined(*pair.twin, with_keys(8100 + who), syncs);
    EXPECT_EQ(run_pipelined(*pair.client, with_keys(8000 + who), syncs), wanted);
    EXPECT_EQ(pair.client->transaction(), pair.twin->transaction());
    return shown;
  }

  void run(const Settings& settings) {
    const char* seed_text = std::getenv("WEIR_STATE_SEED");
    const char* steps_text = std::getenv("WEIR_STATE_STEPS");
    const unsigned seed = seed_text != nullptr ? static_cast<unsigned>(std::atoi(seed_text)) : 7;
    const int steps = steps_text != nullptr ? std::atoi(steps_text) : 300;
    Settings all{
        {"pool_mode", "'transaction'"}, {"num_init_children", "1"}, {"max_pool", "2"},
        {"query_wait_timeout", "30"},   {"query_wait_notify", "0"}, {"admin_users", "'postgres'"}};
    all.insert(settings.begin(), settings.end());
    const Pgweir weir(cluster_, all);
    std::mt19937 random(seed);
    std::array<Pair, 3> pairs;
    for (Pair& pair : pairs) connect(pair, weir);
    std::vector<std::string> history;
    for (int i = 0; i < steps && !HasFailure(); ++i) {
      const std::size_t who = random() % pairs.size();
      const std::size_t what = random() % (kSteps.size() + 1);
      const std::string step = what < kSteps.size() ? kSteps[what] : "(leaves)";
      SCOPED_TRACE("seed " + std::to_string(seed) + ", step " + std::to_string(i) + ", client " +
                   std::to_string(who) + ": " + step);
      // There are two connections: one of two others that hold theirs has to let go.
      const std::size_t one = (who + 1) % pairs.size();
      const std::size_t other = (who + 2) % pairs.size();
      if (holds(pairs[one]) && holds(pairs[other])) {
        const std::size_t yields = random() % 2 == 0 ? one : other;
        both(pairs[yields], "ROLLBACK", yields);
        both(pairs[yields], "DISCARD ALL", yields);
        history.push_back(std::to_string(yields) + " ROLLBACK, DISCARD ALL");
      }
      std::string done = step;
      if (what == kSteps.size()) {
        connect(pairs[who], weir);
      } else if (random() % 3 == 0) {
        done = both_pipelined(pairs[who], who, random);
      } else {
        both(pairs[who], step, who, random() % 3 == 0 && step.find(';') == std::string::npos);
      }
      history.push_back(std::to_string(who) + " " + done);
      both(pairs[who], kProbe, who);
    }
    if (!HasFailure()) return;
    std::cout << "Connections are kept for " << held_for(weir)
              << ". The last steps, each behind its client:\n";
    for (std::size_t i = history.size() - std::min<std::size_t>(history.size(), 25);
         i < history.size(); ++i)
      std::cout << history[i] << "\n";
  }

  const Cluster& cluster_ = Cluster::shared();
};

TEST_F(SessionRandomTest, on_the_primary) {
  run({{"load_balance_mode", "off"}});
}

TEST_F(SessionRandomTest, with_reads_on_standbys) {
  run({});
}

} // namespace
} // namespace weir::test
