// Whether a text may tell which statements are prepared on its connection, others' among them where
// connections are lent. Pure; see test/unit/lb/prepared_use_test.cc for the table.
#pragma once

#include <cstdint>

#include "analysis/resolve.h"
#include "parser/facts.h"

namespace weir::lb {

enum class PreparedUse : std::uint8_t {
  None,
  Code,  // it runs code of which nothing says that it does not read them
  Shown, // it names pg_prepared_statements
};

// What EXECUTE runs counts as code; the caller may know it.
PreparedUse prepared_use(const parser::StatementFacts& facts, const Resolved& resolved);

} // namespace weir::lb
