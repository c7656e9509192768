// SQL that code builds at run time. It can be analyzed if it consists of constants, quoted values
// (%L, quote_literal) and quoted names (%I, quote_ident), and if no such name is a function's, a
// type's or a parameter's. Otherwise its first word decides what it may do.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "parser/facts.h"
#include "parser/pg_tree.h"

namespace weir::parser {

// The texts that an expression may give, with placeholders for quoted values and names.
class SqlTexts {
public:
  SqlTexts() = default; // unknown
  explicit SqlTexts(std::string text) : texts_{std::move(text)} {}

  // The first argument of the function.
  static SqlTexts passed();

  // Each text begins with a known word.
  bool has_known_kind() const;
  bool known() const { return !texts_.empty(); }
  const std::vector<std::string>& texts() const { return texts_; }
  bool operator==(const SqlTexts&) const = default;
  void append(const SqlTexts& tail);
  void add_alternatives(const SqlTexts& others);

private:
  void limit();

  std::vector<std::string> texts_;
};

using TextVariables = std::map<std::string, SqlTexts, std::less<>>;

SqlTexts evaluate_text(const PgQuery__Node* expression, const TextVariables& variables = {});
SqlTexts evaluate_text(std::string_view expression, const TextVariables& variables);
// As analyze_sql(), for all of the texts.
Statement analyze_dynamic_sql(const SqlTexts& sql);

} // namespace weir::parser
