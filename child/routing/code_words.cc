#include "child/routing/code_words.h"

#include <algorithm>
#include <cctype>
#include <vector>

#include "lb/builtin.h"

namespace weir::child {
namespace {

using parser::Name;
using parser::StatementKind;

void add_names(const std::vector<Name>& names, std::set<std::string>& out) {
  for (const Name& name : names) {
    const bool word = std::all_of(name.name.begin(), name.name.end(), [](char c) {
      return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '_' || c == '$';
    });
    out.insert(word ? name.name : '"' + name.name + '"');
  }
}

bool runs_texts(const Name& function) {
  return lb::builtin_function(function.name) == lb::BuiltinFunction::OpaqueEffect;
}

} // namespace

bool tells_names(const parser::Statement& statement) {
  switch (statement.kind) {
  case StatementKind::Select:
  case StatementKind::Insert:
  case StatementKind::Update:
  case StatementKind::Delete:
  case StatementKind::Merge:
  case StatementKind::CopyOut:
  case StatementKind::CopyOther: return true;
  default: return false;
  }
}

bool names_tell_all(const parser::Statement& statement) {
  return tells_names(statement) && !statement.opaque_effects &&
         std::none_of(statement.functions.begin(), statement.functions.end(), runs_texts);
}

void add_code_words(const parser::Statement& statement, std::set<std::string>& out) {
  add_names(statement.functions, out);
  add_names(statement.relations, out);
  add_names(statement.written_relations, out);
  add_names(statement.types, out);
  add_names(statement.operators, out);
  const bool between =
      std::any_of(statement.operators.begin(), statement.operators.end(),
                  [](const Name& name) { return name.name.find("BETWEEN") != std::string::npos; });
  if (between) out.insert("\"<= >= < >\""); // it stands for these
}

} // namespace weir::child
