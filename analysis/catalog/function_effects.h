// What one function does by itself, without the objects that it uses. Pure.
#pragma once

#include "parser/routines/routine.h"

namespace weir::lb {

struct FunctionDefinition {
  std::string_view name;
  std::string_view language;
  parser::PlpgsqlSource source; // for a C function, the body is its library
  bool is_volatile = true;
  bool is_immutable = false;
  bool listed_as_safe = false; // in session_safe_function_list
};

// The body of an SQL or PL/pgSQL function decides, whatever its declared volatility. A C function
// is trusted if it is not volatile or comes from a known library.
parser::Statement function_effects(const FunctionDefinition& function);

// Of code that session_safe_function_list covers: only what the analysis has seen (rule 46).
parser::CodeEffects excused(const parser::CodeEffects& code);

// Its result may change although no table has, whatever the objects that its body uses.
bool may_vary(const FunctionDefinition& function);

// `analyzed`: the parser has seen the call, and has accounted for its arguments.
parser::CodeEffects builtin_effects(std::string_view function, bool analyzed);

// Newer servers have syntax that looks like a call of this name to the parser, as JSON_VALUE does.
bool is_newer_syntax(std::string_view function);

} // namespace weir::lb
