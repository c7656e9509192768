#include "parser/facts.h"

namespace weir::parser {

Statement kind_and_names(const Statement& statement) {
  Statement names;
  names.kind = statement.kind;
  for (const auto list : kNameLists) names.*list = statement.*list;
  return names;
}

std::uint32_t field_hash(std::string_view name) {
  return static_cast<std::uint32_t>(std::hash<std::string_view>()(name));
}

void merge_code(const Statement& other, Statement& into) {
  for (const auto list : kNameLists) {
    for (const Name& name : other.*list) add_once(into.*list, name);
  }
  for (const std::uint32_t field : other.fields) add_once(into.fields, field);
  into.code.add(other.code);
  into.guessed |= other.guessed;
  into.now_like |= other.now_like;
}

} // namespace weir::parser
