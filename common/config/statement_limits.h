// The entries of statement_limits, and the fingerprints in them. Pure.
#pragma once

#include <cstdint>
#include <string_view>

#include "common/base/result.h"

namespace weir::config {

struct StatementLimit {
  std::uint64_t fingerprint = 0;
  std::int32_t calls = 0; // at a time; 0 blocks the statement
};

// All three fail with 22023, and a message that says what is expected.
Result<std::uint64_t> parse_fingerprint(std::string_view text);
Result<std::int32_t> parse_call_limit(std::string_view text);
// "fingerprint:calls"
Result<StatementLimit> parse_statement_limit(std::string_view text);

} // namespace weir::config
