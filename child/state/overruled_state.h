// Which of its settings a session need not have on a connection, since what runs there next takes
// them back or sets them anew. Asked when a server does not take them any more: the role that was
// set is gone, say. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "child/protocol/batch.h"
#include "parser/facts.h"

namespace weir::child {

struct OverruledState {
  bool all = false;
  std::vector<std::string> parameters;
  bool none() const { return !all && parameters.empty(); }
  bool has(std::string_view parameter) const;
};

using StatementList = std::vector<const parser::Statement*>;

// What BATCH has a server look at and run, in order; empty if some of it is not known.
StatementList statements_of(const Batch& batch);

// By STATEMENTS, the first of them that is. Nothing if one of them could run without what was
// overruled.
OverruledState overruled_by(const StatementList& statements);

// Something runs behind the end of a transaction, and so with the settings from before it.
bool goes_on_behind_end(const StatementList& statements);

} // namespace weir::child
