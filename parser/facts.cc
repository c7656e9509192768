#include "parser/facts.h"

namespace weir::parser {

Statement kind_and_names(const Statement& statement) {
  Statement names;
  names.kind = statement.kind;
  names.relations = statement.relations;
  names.written_relations = statement.written_relations;
  names.functions = statement.functions;
  names.operators = statement.operators;
  names.types = statement.types;
  return names;
}

std::uint32_t field_hash(std::string_view name) {
  return static_cast<std::uint32_t>(std::hash<std::string_view>()(name));
}

void merge_code(const Statement& other, Statement& into) {
  const auto merge = [&](auto member) {
    for (const auto& one : other.*member) {
      if (std::ranges::find(into.*member, one) == (into.*member).end())
        (into.*member).push_back(one);
    }
  };
  for (const auto names : {&Statement::relations, &Statement::written_relations,
                           &Statement::functions, &Statement::operators, &Statement::types})
    merge(names);
  merge(&Statement::fields);
  into.code.add(other.code);
  into.guessed |= other.guessed;
  into.now_like |= other.now_like;
}

} // namespace weir::parser
