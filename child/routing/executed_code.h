// User-defined code that has run in a session and may have changed it without a trace in the
// replies: the names that it was called by, and what the query strings and parameters reveal.
#pragma once

#include "child/routing/code_traces.h"
#include "child/routing/route_plan.h"
#include <set>

namespace weir::child {

inline bool may_run_code(const Resolution& resolution) {
  return resolution.effects.opaque_state || !resolution.effects.unverified.empty();
}

class ExecutedCode {
public:
  // Returns the cached traces of the definitions behind these names, or null.
  using Lookup = std::function<const CodeTraces*(const std::string& names)>;

  // `text` is empty if it was too long to keep.
  void add_text(std::string_view text, const parser::StatementFacts& facts);
  // `scanned`: add_text() will be called later for the batch's oversize message.
  void add_batch(const Batch& batch, const RoutePlan& plan, bool scanned);

  // What the code may have done. Nothing if the server must be queried for names() first.
  std::optional<CodeTraces> traces(const Lookup& lookup);
  std::string names() const;
  const std::set<std::string>& words() const { return words_; }
  void set_definitions(CodeTraces traces) { definitions_ = std::move(traces); }
  // It may have left state that DISCARD ALL does not clear. `if_unknown` applies to definitions
  // that have not been read.
  bool may_outlive_reset(const Lookup& lookup, bool if_unknown) const;

private:
  void add_names(std::string_view text, const parser::Statement& statement);
  void add_execute(const Batch& batch, const RoutePlan::Entry& entry);
  void add_bind(const Batch& batch, const BatchItem& item);
  CodeTraces with_arguments(CodeTraces traces) const;

  std::set<std::string> words_;
  CodeTraces own_;       // of the client's statements
  CodeTraces arguments_; // of their values, which the code may execute
  std::optional<CodeTraces> definitions_;
};

} // namespace weir::child
