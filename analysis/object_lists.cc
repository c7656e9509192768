#include "analysis/object_lists.h"

#include <algorithm>

#include "common/base/check.h"
#include "common/config/effective.h"

namespace weir::lb {
namespace {

bool has_name(const Patterns& list, std::string_view schema, std::string_view name) {
  return !list.empty() && (any_matches(list, name) ||
                           any_matches(list, std::string(schema) + "." + std::string(name)));
}

} // namespace

Patterns compile_patterns(const std::vector<std::string>& texts) {
  Patterns patterns;
  for (const std::string& text : texts) {
    Result<config::Pattern> pattern = config::Pattern::compile(text);
    WEIR_CHECK(pattern.has_value());
    patterns.push_back(std::move(*pattern));
  }
  return patterns;
}

bool any_matches(const Patterns& patterns, std::string_view text) {
  return std::any_of(patterns.begin(), patterns.end(),
                     [&](const config::Pattern& pattern) { return pattern.matches(text); });
}

ObjectLists::ObjectLists(const config::Config& config)
    : read_only_functions_(compile_patterns(config.read_only_function_list)),
      write_functions_(compile_patterns(config.write_function_list)),
      safe_functions_(compile_patterns(config.session_safe_function_list)),
      cache_safe_tables_(compile_patterns(config.cache_safe_memqcache_table_list)),
      cache_unsafe_tables_(compile_patterns(config.cache_unsafe_memqcache_table_list)),
      caches_results_(config::caches_results(config)) {
  if (config.disable_load_balance_on_write == "dml_adaptive")
    relations_ = ObjectRelations(config.dml_adaptive_object_relationship_list);
}

FunctionListing ObjectLists::function_listing(std::string_view schema,
                                              std::string_view name) const {
  if (read_only_functions_.empty() && write_functions_.empty()) return FunctionListing::Unlisted;
  std::string qualified;
  if (!schema.empty()) qualified = std::string(schema) + "." + std::string(name);
  const auto listed = [&](const Patterns& listed_patterns, bool bare_too) {
    if (schema.empty()) return any_matches(listed_patterns, name);
    return any_matches(listed_patterns, qualified) ||
           (bare_too && any_matches(listed_patterns, name));
  };
  if (!read_only_functions_.empty()) {
    const bool read_only = listed(read_only_functions_, schema == "pg_catalog");
    return read_only ? FunctionListing::ReadOnly : FunctionListing::Write;
  }
  return listed(write_functions_, true) ? FunctionListing::Write : FunctionListing::Unlisted;
}

bool ObjectLists::is_session_safe(std::string_view schema, std::string_view name) const {
  return has_name(safe_functions_, schema, name);
}

CacheListing ObjectLists::cache_listing(std::string_view schema, std::string_view name) const {
  if (!caches_results_) return CacheListing::Unlisted;
  if (has_name(cache_unsafe_tables_, schema, name)) return CacheListing::Unsafe;
  return has_name(cache_safe_tables_, schema, name) ? CacheListing::Safe : CacheListing::Unlisted;
}

} // namespace weir::lb
