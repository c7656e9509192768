// What code gives to its EXECUTE: whether that is a text which can be read where it stands.
// Anything that is not plainly so counts as made up while it runs, and nobody knows then what it
// sets. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace weir::child {

enum class ExecutedText : std::uint8_t {
  Readable,    // it is all there, or it is plainly a statement that sets no parameter
  AnyRelation, // ... but for the names of relations and columns: it runs what any relation does
  Given,       // a parameter of the function's
  MadeUp,
};

// CODE has the word EXECUTE, or the parenthesis of a function that runs a query, right in front of
// AT.
ExecutedText executed_text(std::string_view code, std::size_t at);

// STATEMENT, of a client, calls one function, with constants and bound values alone: it makes up no
// text.
bool gives_constants_only(std::string_view statement);

} // namespace weir::child
