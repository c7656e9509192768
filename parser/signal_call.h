// Recognizes a statement that only calls pg_cancel_backend() or pg_terminate_backend(). Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "parser/facts.h"

namespace weir::parser {

enum class Signal : std::uint8_t { Cancel, Terminate };

struct SignalCall {
  Signal signal = Signal::Cancel;
  int parameter = 0;    // the process ID is bound: $1 is 1
  std::int32_t pid = 0; // otherwise it is this constant
  bool cast = false;    // the argument is cast to integer
  bool operator==(const SignalCall&) const = default;
};

// The statement calls one of the two functions, in any form.
inline bool calls_signal_function(const Statement& statement) {
  using namespace std::string_view_literals;
  for (const Name& function : statement.functions) {
    if (function.name == "pg_cancel_backend"sv || function.name == "pg_terminate_backend"sv)
      return true;
  }
  return false;
}

// Reads the statement that follows `skipped` others in `text`. It must have the form
//   SELECT [* FROM] [pg_catalog.]function(id [, timeout]) [[AS] alias]
// where the ID is a constant or a parameter, with any parentheses and casts that leave an integer.
std::optional<SignalCall> read_signal_call(std::string_view text, std::size_t skipped = 0);

// A positive int4 in decimal digits.
std::optional<std::int32_t> read_process_id(std::string_view digits);

} // namespace weir::parser
