// Scripts in which a session is not alone: another client writes, grants and migrates directly on
// the primary, between the session's statements and inside its transactions.
#pragma once

#include <string>
#include <vector>

#include "test/compare/script.h"

namespace weir::compare {

enum class Action {
  Session,     // any step of the compared session
  Read,        // its read of something that the outsider changes, which a standby could serve
  Neighbor,    // a step of a second compared session, while the first has no transaction
  Commit,      // the outsider's statement; it times out if the session holds a conflicting lock
  AsyncCommit, // the same with synchronous_commit = off
  Queue,       // the same, but it waits for that lock while the session goes on
  CatchUp,     // nothing happens until the standbys have replayed everything
};
bool is_outsiders(Action action);
const char* to_text(Action action);

struct Move {
  Action action = Action::Session;
  Step step; // empty for CatchUp
};

struct Subject;

class OutsideScript {
public:
  // `general` has begun a script. Its steps are mixed in.
  OutsideScript(Random& random, ScriptMaker& general);

  // The next move, after one that left the session in `state` ('I', 'T', 'E').
  Move next(char state, bool outsider_waits);
  // SQL that restores what the moves so far may have changed, except for the rows of restore.sql.
  std::string undo() const;

private:
  Move change(char state);
  Move choose(char state, bool outsider_waits);
  Move client_move(bool idle);
  Move refreshing_read();
  bool holds_locks(char state) const { return state == 'T' && last_ == Action::Read; }
  Move statement(Action action, const std::vector<std::string>& from);
  std::string numbered(std::string sql);

  Random& random_;
  ScriptMaker& general_;
  const Subject& subject_;
  bool migrates_; // without DDL, pgweir's facts stay valid and more reads use a standby
  Action last_ = Action::Session;
  bool has_changed_ = false;             // since the last CatchUp
  bool may_have_old_definition_ = false; // in the open transaction
  std::vector<std::string> undo_;
};

} // namespace weir::compare
