#include "test/history/judge.h"

#include <gtest/gtest.h>

#include <sstream>

namespace weir::test::history {
namespace {

struct Case {
  const char* name;
  // Operations, separated by ";": ACTION CONNECTION KEY VALUE INVOKED COMPLETED. The actions are
  //   w, w?, w!  a write that was acknowledged, has an unknown outcome, or failed
  //   p, s, u    a read on the primary, on a standby, or on a node whose role is unknown
  //   f          a read whose second table lacks the value
  //   n          a signal
  // Connections 0 to 9 use proxy 0, 10 to 19 use proxy 1, and 20 is direct.
  const char* operations;
  const char* rows; // the final values of key 0; "-N" is only in the first table
  const char* session;
  const char* global;
  const char* strict;
};

const Case kCases[] = {
    {"a read after a write", "w 0 0 1 1 2; s 10 0 1 3 4", "1", "", "", ""},
    {"reads during a write", "w 0 0 1 1 9; s 1 0 0 2 3; s 1 0 1 4 5", "1", "", "", ""},
    {"overlapping reads", "w 0 0 1 1 9; p 1 0 1 2 4; s 2 0 0 3 5", "1", "", "", ""},
    {"an unknown write that was committed", "w? 0 0 1 1 2; s 0 0 0 3 4", "1", "", "", ""},
    {"an unknown write that was not", "w? 0 0 1 1 2; s 0 0 0 3 4", "", "", "", ""},
    {"a failed write", "w! 0 0 1 1 2; s 0 0 0 3 4", "", "", "", ""},

    {"own write", "w 0 0 1 1 2; s 0 0 0 3 4", "1", "stale", "stale", "stale"},
    {"own write in a pipeline", "w 0 0 1 1 4; s 0 0 0 1 4", "1", "stale", "stale", "stale"},
    {"same proxy", "w 0 0 1 1 2; s 1 0 0 3 4", "1", "", "stale", "stale"},
    {"other proxy", "w 0 0 1 1 2; s 10 0 0 3 4", "1", "", "", "stale"},
    {"direct writer", "w 20 0 1 1 2; s 0 0 0 3 4", "1", "", "", "stale"},
    {"read on the primary", "w 0 0 1 1 9; p 1 0 1 2 3; s 2 0 0 4 5", "1", "", "", "stale"},
    {"signal of this proxy", "w 0 0 1 1 9; n 1 0 1 2 3; s 2 0 0 4 5", "1", "", "stale", "stale"},
    {"signal of another", "w 10 0 1 1 9; n 1 0 1 2 3; s 2 0 0 4 5", "1", "", "", "stale"},
    {"held lock", "w 10 0 1 1 9; n 1 0 1 2 3; s 1 0 0 4 5", "1", "stale", "stale", "stale"},
    {"lock of a rollback", "w? 0 0 1 1 9; n 1 0 1 2 3; s 1 0 0 4 5", "", "", "", ""},

    {"primary, then standby", "w 20 0 1 1 9; p 0 0 1 2 3; s 0 0 0 4 5", "1", "non-monotonic",
     "non-monotonic", "stale non-monotonic"},
    {"two standbys", "w 20 0 1 1 9; s 0 0 1 2 3; s 0 0 0 4 5", "1", "non-monotonic",
     "non-monotonic", "non-monotonic"},
    {"standby, then primary", "w 20 0 1 1 9; s 0 0 1 2 3; p 0 0 0 4 5", "1", "early", "early",
     "early"},
    {"unknown roles", "w 20 0 1 1 9; u 0 0 1 2 3; u 0 0 0 4 5", "1", "early", "early", "early"},
    {"standby, then primary after the acknowledgment", "w 20 0 1 1 4; s 0 0 1 2 3; p 0 0 0 5 6",
     "1", "non-monotonic", "non-monotonic", "stale non-monotonic"},
    {"standby, then another client", "w 20 0 1 1 9; s 0 0 1 2 3; p 1 0 0 4 5", "1", "", "",
     "early"},
    {"an older state of another key", "w 20 0 1 1 2; w 10 1 1 3 4; s 0 1 1 5 6; s 0 0 0 7 8", "1",
     "non-monotonic", "non-monotonic", "stale non-monotonic"},
    {"keys written concurrently", "w 20 0 1 1 9; w 10 1 1 3 4; s 0 1 1 5 6; s 0 0 0 7 8", "1", "",
     "", ""},

    {"half a read", "w 0 0 1 1 9; f 1 0 1 2 3", "1", "fractured", "fractured", "fractured"},
    {"half a write", "w? 0 0 1 1 2", "-1", "fractured", "fractured", "fractured"},
    {"acknowledged and missing", "w 0 0 1 1 2; w 0 0 2 3 4", "2", "lost", "lost", "lost"},
    {"read and missing", "w? 0 0 1 1 2; s 1 0 1 3 4", "", "lost", "lost", "lost"},
    {"twice", "w 0 0 1 1 2", "1 1", "duplicated", "duplicated", "duplicated"},
    {"failed and kept", "w! 0 0 1 1 2", "1", "phantom", "phantom", "phantom"},
    {"failed and read", "w! 0 0 1 1 4; p 1 0 1 2 3", "", "phantom", "phantom", "phantom"},
    {"read before it was sent", "s 1 0 1 1 2; w 0 0 1 3 4", "1", "phantom", "phantom", "phantom"},
    {"never written", "s 1 0 7 1 2", "8", "phantom phantom", "phantom phantom", "phantom phantom"},
};

Operation parse_operation(const std::string& text) {
  std::istringstream in(text);
  std::string action;
  Operation op;
  EXPECT_TRUE(in >> action >> op.connection >> op.key >> op.value >> op.invoked >> op.completed);
  op.proxy = op.connection == 20 ? kDirect : op.connection / 10;
  op.second_value = action == "f" ? op.value - 1 : op.value;
  if (action[0] == 'w') op.action = Action::Write;
  if (action == "n") op.action = Action::Signal;
  if (action == "w?") op.outcome = Outcome::Unknown;
  if (action == "w!") op.outcome = Outcome::Failed;
  if (action == "p") op.role = Role::Primary;
  if (action == "s") op.role = Role::Standby;
  return op;
}

History parse_history(const Case& row) {
  History history;
  history.final_rows.resize(2);
  std::istringstream operations(row.operations);
  for (std::string text; std::getline(operations, text, ';');) {
    const Operation& op = history.operations.emplace_back(parse_operation(text));
    if (op.action == Action::Write && op.key == 1) history.final_rows[1] = {{{1}, {1}}};
  }
  std::istringstream rows(row.rows);
  for (int value = 0; rows >> value;) {
    history.final_rows[0][0].push_back(std::abs(value));
    if (value > 0) history.final_rows[0][1].push_back(value);
  }
  return history;
}

std::string findings(const History& history, Guarantee guarantee) {
  const Verdict verdict = judge(history, guarantee);
  std::string text;
  for (const Anomaly& anomaly : verdict.anomalies) text += " " + name_of(anomaly.kind);
  for (int n = 0; n < verdict.early_on_standby; ++n) text += " early";
  return text.empty() ? text : text.substr(1);
}

TEST(HistoryJudge, finds_each_anomaly_and_accepts_legal_histories) {
  for (const Case& row : kCases) {
    const History history = parse_history(row);
    EXPECT_EQ(findings(history, Guarantee::Session), row.session) << row.name;
    EXPECT_EQ(findings(history, Guarantee::Global), row.global) << row.name;
    EXPECT_EQ(findings(history, Guarantee::Strict), row.strict) << row.name;
  }
}

} // namespace
} // namespace weir::test::history
