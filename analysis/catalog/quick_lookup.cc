#include "analysis/catalog/quick_lookup.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <map>
#include <set>
#include <utility>

#include "analysis/catalog/catalog_sql.h"
#include "analysis/catalog/object_version.h"
#include "common/base/number.h"
#include "common/base/sql_literal.h"

namespace weir::lb {
namespace {

using shmem::FactKind;

// Each row has a kind, a name, a schema and the object's part of the name's version. That is NULL
// if the object is not a simple case.
//
// A table is simple if sql::kObjects would list nothing for reading it. All relations that have
// the name of a table are returned, because a fact covers a name in all schemas.
constexpr std::string_view kTableRows = R"(
SELECT 'T', relname, (SELECT nspname FROM pg_namespace WHERE oid = relnamespace),
  CASE WHEN x.oid >= 16384 AND relkind = 'r' AND relpersistence = 'p'
    AND NOT (relhasrules OR relrowsecurity OR relhassubclass)
    AND NOT EXISTS (SELECT FROM pg_inherits WHERE inhrelid = x.oid OFFSET 0)
    AND NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = x.oid AND attnum > 0 AND atttypid >= 16384 OFFSET 0)
    AND NOT EXISTS (SELECT FROM pg_depend WHERE refclassid = 1247 AND refobjid = x.reltype AND classid = 1255 OFFSET 0)
    AND NOT EXISTS (SELECT FROM pg_cast WHERE oid >= 16384 AND castsource < 16384 AND casttarget < 16384)
    AND NOT EXISTS (SELECT FROM pg_proc WHERE )" WEIR_TAKES_ANY_ROW R"()
  THEN {0} END
FROM pg_class x WHERE relpersistence <> 't' AND relname = ANY ((
  SELECT array_agg(relname) FROM (
    SELECT relname FROM pg_class WHERE oid >= 16384 AND relkind = 'r' AND relpersistence = 'p' LIMIT {1} + 1) t
  HAVING count(*) <= {1})::name[])
UNION ALL )";

// {1} is the catalog, and {2} the prefix of its columns.
constexpr std::string_view kBuiltinRows = R"(
SELECT '{0}', {2}name, (SELECT nspname FROM pg_namespace WHERE oid = {2}namespace), CASE WHEN oid < 16384 THEN 0 END
FROM {1} WHERE {2}name = ANY (ARRAY[{3}]::name[])
UNION ALL )";

std::string builtin_rows(std::span<const Missing> names, FactKind kind) {
  std::vector<std::string> literals;
  for (const Missing& name : names) {
    if (name.kind == kind) literals.push_back(sql_literal(name.name));
  }
  if (literals.empty()) return {};
  const bool function = kind == FactKind::Function;
  return fmt::format(kBuiltinRows, function ? 'f' : 'o', function ? "pg_proc" : "pg_operator",
                     function ? "pro" : "opr", fmt::join(literals, ", "));
}

// The rows of one kind and name.
struct QuickAnswer {
  std::set<std::string> schemas;
  std::int64_t version = 0;
  bool simple = true;
};

CatalogFact fact_of(ObjectKind kind, const std::string& name, const QuickAnswer& answer) {
  const bool table = kind == ObjectKind::PlainTable;
  CatalogFact fact;
  fact.name = {table                          ? FactKind::PlainTable
               : kind == ObjectKind::Function ? FactKind::Function
                                              : FactKind::Operator,
               name};
  for (const std::string& schema : answer.schemas) {
    shmem::SchemaFact& one = fact.schemas.emplace_back();
    one.schema = fact.texts.emplace_back(schema);
    one.quiet = true;
    one.builtin = !table;
    one.plain = one.reads_itself = table;
    if (table) one.on_use = {.known = true, .tables_read = fact.texts.emplace_back(name)};
  }
  fact.dependencies = {name};
  const ObjectVersion version{.request = {{kind, 0}, name},
                              .version = answer.version,
                              .objects =
                                  table ? static_cast<std::uint32_t>(answer.schemas.size()) : 0,
                              .affects_reads = true};
  fact.versions = encode_versions({&version, 1});
  return fact;
}

} // namespace

bool may_be_builtin(const Missing& name) {
  const bool is_pseudo_function = name.name == kEventTriggers || name.name == kAnyRelation;
  return name.kind == FactKind::Operator ||
         (name.kind == FactKind::Function && !is_pseudo_function);
}

std::string quick_query(std::span<const Missing> names, QuickTables tables) {
  const std::string table_rows =
      tables == QuickTables::Load
          ? fmt::format(kTableRows, row_version(ObjectKind::PlainTable), kMaxQuickTables)
          : "";
  return fmt::format("{};{}{}{}SELECT 'end', NULL, NULL, NULL", version_settings(), table_rows,
                     builtin_rows(names, FactKind::Function),
                     builtin_rows(names, FactKind::Operator));
}

std::optional<std::vector<CatalogFact>> parse_quick_rows(std::span<const CatalogRow> rows) {
  // A result that is too large arrives without its last rows.
  if (rows.empty() || rows.back().empty() || rows.back().front() != "end") return std::nullopt;
  std::map<std::pair<ObjectKind, std::string>, QuickAnswer> answers;
  for (const CatalogRow& row : rows.first(rows.size() - 1)) {
    if (row.size() == 1) continue; // of the settings
    if (row.size() != 4 || !row[1] || row[2].value_or("").empty()) return std::nullopt;
    if (row[0] != "T" && row[0] != "f" && row[0] != "o") return std::nullopt;
    QuickAnswer& answer = answers[{static_cast<ObjectKind>(row[0]->front()), *row[1]}];
    const auto version = parse_number<std::int32_t>(row[3].value_or(""));
    // A fact's list of tables cannot hold a name with a line break.
    answer.simple &= version.has_value() && row[1]->find('\n') == std::string::npos;
    answer.version += version.value_or(0);
    answer.schemas.insert(*row[2]);
  }
  std::vector<CatalogFact> facts;
  for (const auto& [key, answer] : answers) {
    if (answer.simple) facts.push_back(fact_of(key.first, key.second, answer));
  }
  return facts;
}

} // namespace weir::lb
