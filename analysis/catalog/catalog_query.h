// The query that describes catalog objects and their direct dependencies, and the reading of its
// rows. CatalogGraph decides what to request. For PostgreSQL 11 and later.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "analysis/object_lists.h"
#include "parser/facts.h"

namespace weir::lb {

// An object together with the way in which it is used. The letters appear in the SQL.
enum class ObjectKind : char {
  Read = 'r',       // a relation
  Written = 'w',    // a relation
  Parent = 'p',     // of a partition or child table
  PlainTable = 'T', // only in the versions of a quick lookup
  Function = 'f',
  Operator = 'o',
  Type = 't',  // with its checks and casts
  Casts = 'c', // a type whose stored values are read
  // There is one of each of these two, with OID 1.
  EventTriggers = 'e',
  AnyRelation = 'a', // the code that reading or writing any relation may run
};

struct ObjectId {
  ObjectKind kind = ObjectKind::Read;
  std::uint32_t oid = 0;
  auto operator<=>(const ObjectId&) const = default;
};

// The object with that OID or, if it is 0, those with that name in all schemas.
struct CatalogRequest {
  ObjectId id;
  std::string name = {};
  auto operator<=>(const CatalogRequest&) const = default;
};

struct CatalogObject {
  ObjectId id;
  CatalogRequest request; // the one that it answers
  std::string name;
  std::string schema;
  bool builtin = false;
  char relation_kind = 0; // pg_class.relkind
  std::vector<ObjectId> dependencies;
  std::vector<std::string> builtin_functions;
  std::vector<parser::Name> system_relations;
  std::vector<std::string> row_functions;
  // Its own effects, and the names that a function's body looks up when it runs.
  parser::Statement body;
  std::string source; // of a function that calls others
  bool own_search_path = false;
  bool varies = false; // see shmem::SchemaFact
  bool reads_anywhere = false;
  bool reads_setting = false;
  bool is_immutable = false;
};

// A simple Query that a service connection needs once. It prepares catalog_query(), which takes
// longer to plan than to run.
const std::string& catalog_preparation();
// Names must be valid in the connection's encoding, or the whole query fails.
std::string catalog_query(std::span<const CatalogRequest> requests);
// The same without preparation, for a client's connection or a pooler: two statements for one
// transaction.
std::string_view local_catalog_settings();
std::string unprepared_catalog_query(std::span<const CatalogRequest> requests);

// A simple Query whose one value changes with any change of the catalog that facts depend on.
// VACUUM, ANALYZE and temporary tables do not change it.
std::string_view catalog_fingerprint_query();

using CatalogRow = std::vector<std::optional<std::string>>;

// One statement, to follow local_catalog_settings(). It scans the catalog.
std::string_view setting_names_query();
// The custom parameters that policies, views, defaults and functions name.
std::vector<std::string> parse_setting_names(std::span<const CatalogRow> rows);

// Also analyzes the bodies of functions. Nothing if a row has an unexpected form.
std::optional<std::vector<CatalogObject>> parse_catalog_rows(std::span<const CatalogRow> rows,
                                                             const ObjectLists& policy);

} // namespace weir::lb
