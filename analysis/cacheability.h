// Whether a statement's result depends only on its tables, its values and the session's settings,
// so that the query cache may keep it (rule 40). Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "parser/facts.h"

namespace weir::lb {

// Why a statement is not cached.
enum class CacheBar : std::uint8_t {
  None,
  // The hint FORCE QUERY CACHE overrides these.
  NoTable,
  Varies,
  ReadsAnything,
  NeedsPrimary,
  Listed,
  // Nothing overrides these.
  RoutingHint,
  CatalogPending,
  NotARead,
};

struct Cacheability {
  CacheBar bar = CacheBar::None;
  std::string object{}; // the name behind `bar`, if there is one
};

struct Resolved;

// `has_no_effects`: the query string is one statement that changes neither tables nor its session.
Cacheability cacheability(const parser::StatementFacts& facts, const Resolved& resolved,
                          bool has_no_effects);

enum class CacheHint : std::uint8_t { None, Never, Force };

// As in Pgpool-II, a hint counts only at the very start of the query string.
CacheHint read_cache_hint(std::string_view text);

constexpr bool may_cache(CacheBar bar, CacheHint hint) {
  return hint == CacheHint::Force ? bar < CacheBar::RoutingHint
                                  : hint == CacheHint::None && bar == CacheBar::None;
}

// A clause for SHOW ROUTE.
std::string explain(const Cacheability& cacheability);

} // namespace weir::lb
