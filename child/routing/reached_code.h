// The code that a statement may run beside its own text: functions, triggers, defaults, views, by
// any number of steps. A server is asked for it once for each set of names, until the catalogue
// changes.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "child/routing/code_traces.h"

namespace weir::child {

// A batch of messages with one Sync that asks for the code behind WORDS (names of functions and
// relations, or the whole text of a DO block). It changes nothing of the session.
std::string ask_reached_code(std::string_view words);
// Among WORDS: whatever any relation may run, since the name of one is made up while code runs.
inline constexpr std::string_view kAnyRelation = "pg_any_relation";
// What its rows tell: nothing if they are not of the expected form.
std::optional<CodeTraces>
traces_of_reached(const std::vector<std::vector<std::optional<std::string>>>& rows);

// What was found out, by database and words.
class ReachedCode {
public:
  // EPOCH of the catalogue: what was learnt under another one is forgotten. Null: not known.
  const CodeTraces* find(std::string_view database, std::string_view words, std::uint64_t epoch);
  void learn(std::string_view database, std::string_view words, CodeTraces traces);
  // Nothing that stands behind any of WORDS tells which statements are prepared.
  bool tells_no_statements(std::string_view database, const std::set<std::string>& words,
                           std::uint64_t epoch);
  void learn_silent(std::string_view database, const std::set<std::string>& words);
  std::size_t size() const { return known_.size(); }

private:
  void begin(std::uint64_t epoch);

  std::uint64_t epoch_ = 0;
  std::map<std::string, CodeTraces, std::less<>> known_;
  std::set<std::string, std::less<>> silent_; // words, each behind its database
};

} // namespace weir::child
