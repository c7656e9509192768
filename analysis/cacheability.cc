#include "analysis/cacheability.h"

#include "analysis/resolve.h"
#include "common/base/ascii.h"

namespace weir::lb {

Cacheability cacheability(const parser::StatementFacts& facts, const Resolved& resolved,
                          bool has_no_effects) {
  const parser::Statement& statement = facts.statements.front();
  const bool is_select = facts.statements.size() == 1 &&
                         statement.kind == parser::StatementKind::Select && !statement.row_locks;
  if (is_select && !resolved.missing.empty()) return {CacheBar::CatalogPending};
  if (!is_select || !has_no_effects || statement.mentions_temp || resolved.transaction_locks)
    return {CacheBar::NotARead};
  if (facts.hint.kind != parser::Hint::Kind::None) return {CacheBar::RoutingHint};
  if (resolved.cacheability.bar != CacheBar::None) return resolved.cacheability;
  if (statement.now_like) return {CacheBar::Varies};
  // Clients send such statements to test the connection.
  return {resolved.reads.empty() ? CacheBar::NoTable : CacheBar::None};
}

CacheHint read_cache_hint(std::string_view text) {
  const auto starts_with = [text](std::string_view hint) {
    return is_same_word(text.substr(0, hint.size()), hint);
  };
  if (!text.starts_with("/*")) return CacheHint::None;
  if (starts_with("/*no query cache*/")) return CacheHint::Never;
  return starts_with("/*force query cache*/") ? CacheHint::Force : CacheHint::None;
}

std::string explain(const Cacheability& cacheability) {
  const std::string subject = cacheability.object.empty() ? "it" : cacheability.object;
  switch (cacheability.bar) {
  case CacheBar::None: break;
  case CacheBar::NoTable: return "it reads no table";
  case CacheBar::Varies:
    return subject + " uses the clock, random numbers or a function that may vary";
  case CacheBar::ReadsAnything: return subject + " may read system catalogs or unknown tables";
  case CacheBar::NeedsPrimary: return subject + " needs the primary";
  case CacheBar::Listed: return subject + " is in cache_unsafe_memqcache_table_list";
  case CacheBar::RoutingHint: return "it has a routing hint";
  case CacheBar::CatalogPending: return "its names are still being looked up";
  case CacheBar::NotARead: return "it is not a single SELECT without side effects";
  }
  return {};
}

} // namespace weir::lb
