// What the configuration says about functions and tables by their names.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "analysis/object_relations.h"
#include "common/config/config.h"
#include "common/config/syntax/pattern.h"

namespace weir::lb {

// What the two function lists say of one function. Unlisted: nothing, the catalogue decides.
enum class FunctionListing { Unlisted, ReadOnly, Write };

// What the query cache's two table lists say of one relation. Unsafe wins.
enum class CacheListing : std::uint8_t { Unlisted, Safe, Unsafe };

using Patterns = std::vector<config::Pattern>;
// The loader has checked the texts.
Patterns compile_patterns(const std::vector<std::string>& texts);
bool any_matches(const Patterns& patterns, std::string_view text);

class ObjectLists {
public:
  ObjectLists() = default;
  explicit ObjectLists(const config::Config& config);

  // With read_only_function_list, every function not in it is a write and write_function_list is
  // without effect. A call qualified by a schema is looked for as "schema.name"; for writes, and in
  // pg_catalog, as the bare name too.
  FunctionListing function_listing(std::string_view schema, std::string_view name) const;

  // session_safe_function_list has the name, or "schema.name".
  bool is_session_safe(std::string_view schema, std::string_view name) const;

  bool caches_results() const { return caches_results_; }
  // The lists may have the name, or "schema.name".
  CacheListing cache_listing(std::string_view schema, std::string_view name) const;

  // Empty except with dml_adaptive.
  const ObjectRelations& relations() const { return relations_; }

private:
  Patterns read_only_functions_;
  Patterns write_functions_;
  Patterns safe_functions_;
  Patterns cache_safe_tables_;
  Patterns cache_unsafe_tables_;
  ObjectRelations relations_;
  bool caches_results_ = false;
};

} // namespace weir::lb
