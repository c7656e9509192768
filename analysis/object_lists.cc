#include "analysis/object_lists.h"

#include <algorithm>

namespace weir::lb {
namespace {

bool has_name(const Patterns& list, std::string_view schema, std::string_view name) {
  return !list.empty() && (any_matches(list, name) ||
                           any_matches(list, std::string(schema) + "." + std::string(name)));
}

} // namespace

void compile_into(Patterns& patterns, const std::vector<std::string>& texts, const char* parameter,
                  std::string& problems) {
  for (const std::string& text : texts) {
    if (text.empty()) continue;
    auto pattern = config::Pattern::compile(text);
    if (pattern) {
      patterns.push_back(std::move(*pattern));
      continue;
    }
    if (!problems.empty()) problems += "; ";
    problems += std::string(parameter) + " \"" + text + "\": " + pattern.error().message;
  }
}

bool any_matches(const Patterns& patterns, std::string_view text) {
  return std::any_of(patterns.begin(), patterns.end(),
                     [&](const config::Pattern& pattern) { return pattern.matches(text); });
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

void ObjectLists::compile_lists(const ObjectListSettings& settings, std::string& problems) {
  compile_into(read_only_functions_, settings.read_only_function_list, "read_only_function_list",
               problems);
  compile_into(write_functions_, settings.write_function_list, "write_function_list", problems);
  compile_into(safe_functions_, settings.session_safe_function_list, "session_safe_function_list",
               problems);
  compile_into(cache_safe_tables_, settings.cache_safe_tables, "cache_safe_memqcache_table_list",
               problems);
  compile_into(cache_unsafe_tables_, settings.cache_unsafe_tables,
               "cache_unsafe_memqcache_table_list", problems);
  caches_results_ = settings.caches_results;
}

} // namespace weir::lb
