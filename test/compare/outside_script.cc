#include "test/compare/outside_script.h"

#include <algorithm>
#include <utility>

namespace weir::compare {

// Related objects of schema.sql. A script keeps to one subject, so that its moves meet.
// In any statement, # stands for a number from 1 to 8.
struct Subject {
  struct Change {
    std::string sql;
    std::string undo; // must also succeed if `sql` has failed
    // It holds no lock that the session could need while it waits. Any other change could end in a
    // deadlock, whose victim depends on timing.
    bool may_queue = false;
  };
  std::vector<std::string> reads;
  std::vector<std::string> writes; // of the compared sessions
  std::vector<Change> commits;
  std::vector<Change> migrations;
};

namespace {

constexpr bool kMayQueue = true;

Subject::Change revoke(const std::string& relation) {
  return {"REVOKE SELECT ON " + relation + " FROM app, cmp_other",
          "GRANT SELECT ON " + relation + " TO app, cmp_other"};
}

Subject::Change grant(const std::string& relation) {
  return {revoke(relation).undo, ""};
}

Subject table() {
  const std::string drop_column = "ALTER TABLE wr DROP COLUMN IF EXISTS added";
  return {.reads = {"SELECT x FROM wr WHERE id = #", "SELECT * FROM wr", "SELECT sum(x) FROM wr",
                    "SELECT * FROM v_updatable", "SELECT f_reads_wr()"},
          .writes = {"UPDATE wr SET x = 7 WHERE id = #", "UPDATE wr SET x = x + 1",
                     "INSERT INTO wr VALUES (2#, 'session', 7) ON CONFLICT DO NOTHING"},
          .commits = {{"UPDATE wr SET x = x + #, v = v || '#'", ""},
                      {"DELETE FROM wr WHERE id = #", ""},
                      {"INSERT INTO wr VALUES (1#, 'outside', #)", ""}},
          .migrations = {{"ALTER TABLE wr ALTER x TYPE bigint USING x * 100",
                          "ALTER TABLE wr ALTER x TYPE int USING x % 1000000007", kMayQueue},
                         {"ALTER TABLE wr ADD COLUMN added int DEFAULT #", drop_column, kMayQueue},
                         {drop_column, "", kMayQueue},
                         {"TRUNCATE wr", "", kMayQueue},
                         revoke("wr"),
                         grant("wr")}};
}

Subject view() {
  const auto replace = [](const std::string& value) {
    const std::string head = "CREATE OR REPLACE VIEW v_updatable AS SELECT id, ";
    return Subject::Change{head + value + " AS v FROM wr", head + "v FROM wr", kMayQueue};
  };
  return {.reads = {"SELECT * FROM v_updatable", "SELECT v FROM v_updatable WHERE id = #"},
          .writes = {"UPDATE v_updatable SET v = 'session' WHERE id = #"},
          .commits = {{"UPDATE wr SET v = v || '#'", ""}},
          .migrations = {replace("v || ' #'"),
                         replace("f_plw(id)::text"),
                         replace("pg_is_in_recovery()::text"),
                         {"TRUNCATE wr", "", kMayQueue},
                         revoke("v_updatable"),
                         grant("v_updatable")}};
}

Subject function() {
  const auto replace = [](const std::string& volatility, const std::string& body) {
    const std::string head = "CREATE OR REPLACE FUNCTION f_reads_wr() RETURNS bigint LANGUAGE sql ";
    return Subject::Change{head + volatility + " AS $$" + body + "$$",
                           head + "STABLE AS 'SELECT count(*) + sum(x) FROM public.wr'"};
  };
  const std::string grant_execute = "GRANT EXECUTE ON FUNCTION f_reads_wr() TO PUBLIC, app";
  return {
      .reads = {"SELECT f_reads_wr()", "SELECT id, f_reads_wr() FROM t1 WHERE id = #"},
      .writes = {"UPDATE wr SET x = f_reads_wr() % 100 WHERE id = #"},
      .commits = {{"UPDATE wr SET x = x + #", ""}},
      .migrations = {replace("STABLE", "SELECT max(x) + # FROM public.wr"),
                     replace("STABLE", "SELECT count(*) FROM public.unlogged"),
                     replace("VOLATILE", "SELECT public.f_plw(#)"),
                     {"TRUNCATE wr", "", kMayQueue},
                     {"REVOKE EXECUTE ON FUNCTION f_reads_wr() FROM PUBLIC, app", grant_execute},
                     {grant_execute, ""}}};
}

Subject partitions() {
  const std::string refill =
      "TRUNCATE part; INSERT INTO part SELECT i, 'part ' || i FROM generate_series(1, 20) i";
  return {.reads = {"SELECT count(*), max(v) FROM part", "SELECT * FROM part WHERE id = #",
                    "SELECT * FROM part_1"},
          .writes = {"INSERT INTO audit SELECT count(*), max(v) FROM part"},
          .commits = {{"UPDATE part SET v = v || '#'", refill},
                      {"INSERT INTO part VALUES (#, 'outside'), (1#, 'outside')", refill}},
          .migrations = {{"TRUNCATE part_1", refill, kMayQueue},
                         {"TRUNCATE part_2", refill, kMayQueue},
                         {"ALTER TABLE part ALTER v TYPE text USING v || ' #'", refill},
                         revoke("part"),
                         grant("part")}};
}

Subject policy() {
  const std::string own = "ALTER POLICY own ON secured USING (who = current_user)";
  const std::string rows = own + "; UPDATE secured SET v = left(v, 1)";
  return {.reads = {"SELECT * FROM secured", "SELECT count(*) FROM secured"},
          .writes = {"INSERT INTO audit SELECT count(*), max(v) FROM secured"},
          .commits = {{"UPDATE secured SET v = v || '#' WHERE who = 'app'", rows}},
          .migrations = {{"ALTER POLICY own ON secured USING (id < #)", own, kMayQueue},
                         {"ALTER POLICY own ON secured USING (f_plw(id) > 1)", own, kMayQueue},
                         revoke("secured"),
                         grant("secured")}};
}

const Subject& pick_subject(Random& random) {
  static const std::vector<Subject> all = {table(),    table(),      view(),
                                           function(), partitions(), policy()};
  return all.at(static_cast<std::size_t>(random.below(static_cast<int>(all.size()))));
}

// What the replaced definitions and the new trigger leave in a session.
const std::vector<std::string> kStateReads = {
    "SELECT current_setting('cmp.leak'), current_setting('cmp.trigger')"};

const std::vector<std::string> kBegins = {
    "BEGIN", "BEGIN", "BEGIN", "BEGIN", "BEGIN READ ONLY", "BEGIN ISOLATION LEVEL REPEATABLE READ"};

} // namespace

bool is_outsiders(Action action) {
  return action == Action::Commit || action == Action::AsyncCommit || action == Action::Queue;
}

const char* to_text(Action action) {
  switch (action) {
  case Action::Session:
  case Action::Read: return "";
  case Action::Neighbor: return "second session: ";
  case Action::Commit: return "outsider: ";
  case Action::AsyncCommit: return "outsider, synchronous_commit = off: ";
  case Action::Queue: return "outsider, without lock_timeout: ";
  case Action::CatchUp: break;
  }
  return "the standbys catch up ";
}

OutsideScript::OutsideScript(Random& random, ScriptMaker& general)
    : random_(random), general_(general), subject_(pick_subject(random)),
      migrates_(random.chance(75)) {}

std::string OutsideScript::numbered(std::string sql) {
  std::ranges::replace(sql, '#', static_cast<char>('0' + random_.between(1, 8)));
  return sql;
}

Move OutsideScript::statement(Action action, const std::vector<std::string>& from) {
  Move move{action, {}};
  if (random_.chance(50))
    move.step.style = random_.chance(50)   ? Style::Unnamed
                      : random_.chance(50) ? Style::Named
                                           : Style::Pipeline;
  move.step.statements.push_back({numbered(random_.pick(from)), {}});
  return move;
}

Move OutsideScript::change(char state) {
  const bool migrates = migrates_ && state == 'I' && random_.chance(50);
  const auto& from = migrates ? subject_.migrations : subject_.commits;
  const Subject::Change& change =
      from.at(static_cast<std::size_t>(random_.below(static_cast<int>(from.size()))));
  if (!change.undo.empty() && std::ranges::find(undo_, change.undo) == undo_.end())
    undo_.push_back(change.undo);
  has_changed_ = true;
  if (migrates && !change.may_queue) may_have_old_definition_ = true;
  Move move{Action::Commit, {Style::Simple, {{numbered(change.sql), {}}}, false}};
  if (change.may_queue && random_.chance(50)) {
    move.action = Action::Queue;
  }
  return move;
}

// A GRANT or a replaced function takes no lock. PostgreSQL then leaves it to the state of its
// caches when an open transaction notices the change. Planning a scan of an inheritance tree reads
// a catalog, which makes it notice, so there is only one right answer from this read on.
Move OutsideScript::refreshing_read() {
  may_have_old_definition_ = false;
  Move move = statement(Action::Read, subject_.reads);
  std::string& sql = move.step.statements.front().sql;
  sql = "WITH tree AS MATERIALIZED (SELECT FROM parent LIMIT 1) SELECT r.* FROM tree, (" + sql +
        ") r";
  return move;
}

Move OutsideScript::next(char state, bool outsider_waits) {
  if (state == 'I') may_have_old_definition_ = false;
  Move move = choose(state, outsider_waits);
  last_ = move.action;
  return move;
}

Move OutsideScript::choose(char state, bool outsider_waits) {
  if (may_have_old_definition_ && state == 'T') return refreshing_read();
  // A change is most telling right before a read, and right after one in a transaction.
  if (is_outsiders(last_) && state != 'E' && random_.chance(70))
    return statement(Action::Read, subject_.reads);
  if (state == 'E' && random_.chance(60)) return statement(Action::Session, {"ROLLBACK"});
  if (!outsider_waits && random_.chance(holds_locks(state) ? 50 : 12)) return change(state);
  if (state == 'E' || random_.chance(15)) return {Action::Session, general_.step(state)};
  if (has_changed_ && random_.chance(50)) {
    has_changed_ = false;
    return {Action::CatchUp, {}};
  }
  return client_move(state == 'I');
}

Move OutsideScript::client_move(bool idle) {
  if (idle && random_.chance(35)) return statement(Action::Session, kBegins);
  if (!idle && random_.chance(25))
    return statement(Action::Session, {"COMMIT", "COMMIT", "ROLLBACK"});
  const bool by_neighbor = idle && random_.chance(30);
  const Action other = by_neighbor ? Action::Neighbor : Action::Session;
  if (random_.chance(15)) {
    has_changed_ = true;
    return statement(other, subject_.writes);
  }
  if (random_.chance(15)) return statement(other, kStateReads);
  return statement(by_neighbor ? Action::Neighbor : Action::Read, subject_.reads);
}

std::string OutsideScript::undo() const {
  // Privileges come first, because the other statements need them.
  std::vector<std::string> ordered = undo_;
  std::stable_partition(ordered.begin(), ordered.end(),
                        [](const std::string& sql) { return sql.starts_with("GRANT"); });
  std::string sql;
  for (const std::string& each : ordered) sql += each + ";";
  return sql;
}

} // namespace weir::compare
