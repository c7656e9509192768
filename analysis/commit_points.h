// When a query string can commit, and whether its reply can show that another one has.
#pragma once

#include <cstdint>

#include "analysis/resolve.h"
#include "parser/facts.h"

namespace weir::lb {

enum class CommitPoints : std::uint8_t {
  NoRows, // maintenance such as VACUUM, whose commits change no query's result
  AtEnd,
  Midway, // it may commit and keep running
};

// Of a query string that runs outside a transaction block.
CommitPoints commit_points(const parser::StatementFacts& facts);

// Inside a transaction block, this statement or those after it may commit.
bool may_end_transaction(const parser::Statement& statement);

// It has FOR UPDATE, LOCK TABLE or the like.
bool locks_tables_explicitly(const parser::StatementFacts& facts);

// It may ask for a lock, apart from the locks on the rows and tables that it is known to write.
bool may_request_lock(const parser::StatementFacts& facts, const Resolved& resolved);

} // namespace weir::lb
