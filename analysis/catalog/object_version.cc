#include "analysis/catalog/object_version.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <utility>

#include "analysis/catalog/catalog_sql.h"
#include "common/base/ascii.h"
#include "common/base/number.h"
#include "common/base/record.h"
#include "common/base/sql_literal.h"
#include "common/base/text.h"

namespace weir::lb {
namespace {

// The rows `x` of `catalog` that `filter` accepts are hashed by their `columns`.
struct VersionSource {
  std::string_view catalog;
  std::string_view name_column;
  std::string_view filter;
  std::string_view columns;
};

// pg_class is compared by content, because TRUNCATE and REFRESH MATERIALIZED VIEW rewrite its rows.
constexpr std::string_view kReadColumns =
    R"(relnamespace::regnamespace, relname, relkind, relpersistence, relrowsecurity,
  (SELECT sum(attnum * atttypid::bigint) FROM pg_attribute WHERE attrelid = x.oid AND attnum > 0),
  CASE WHEN relhasrules THEN (SELECT sum(hashtext(xmin::text)) FROM pg_rewrite WHERE ev_class = x.oid) END,
  CASE WHEN relrowsecurity THEN (SELECT sum(hashtext(xmin::text)) FROM pg_policy WHERE polrelid = x.oid) END,
  CASE WHEN relhassubclass THEN (SELECT sum(hashoid(inhrelid)) FROM pg_inherits WHERE inhparent = x.oid) END)";

constexpr std::string_view kWrittenColumns = R"((SELECT sum(hashtext(v::text)) FROM (
  SELECT xmin FROM pg_trigger WHERE tgrelid = x.oid
  UNION ALL SELECT xmin FROM pg_attrdef WHERE adrelid = x.oid
  UNION ALL SELECT xmin FROM pg_constraint WHERE conrelid = x.oid
  UNION ALL SELECT xmin FROM pg_index WHERE indrelid = x.oid
  UNION ALL SELECT xmin FROM pg_inherits WHERE inhrelid = x.oid
  UNION ALL SELECT xmin FROM pg_attribute WHERE attrelid = x.oid AND attnum > 0 AND (atttypid >= 16384 OR attidentity <> '')
  UNION ALL SELECT unnest(ARRAY(SELECT xmin FROM pg_proc WHERE )" WEIR_TAKES_ANY_ROW R"())
  UNION ALL SELECT xmin FROM pg_depend WHERE refclassid = 1247 AND refobjid = x.reltype AND classid = 1255) s (v)))";

// With kReadColumns: the changes for which a full lookup relies on kWrittenColumns.
constexpr std::string_view kPlainTableColumns = R"(
  (SELECT count(*) FROM pg_inherits WHERE inhrelid = x.oid),
  (SELECT count(*) FROM pg_proc WHERE )" WEIR_TAKES_ANY_ROW R"(),
  (SELECT count(*) FROM pg_depend WHERE refclassid = 1247 AND refobjid = x.reltype AND classid = 1255))";

constexpr std::string_view kParentColumns =
    "relname, (SELECT sum(hashoid(inhparent)) FROM pg_inherits WHERE inhrelid = x.oid)";

constexpr std::string_view kTypeColumns = R"(typnamespace::regnamespace, xmin,
  (SELECT sum(hashtext(xmin::text)) FROM pg_constraint WHERE contypid = x.oid),
  (SELECT sum(hashoid(atttypid)) FROM pg_attribute WHERE attrelid = x.typrelid),
  (SELECT sum(hashoid(objid)) FROM pg_depend WHERE x.typtype <> 'b' AND refclassid = 1247 AND refobjid = x.oid AND classid = 2617),
  (SELECT sum(hashoid(oid)) FROM pg_cast WHERE oid >= 16384 AND x.oid IN (castsource, casttarget)))";

constexpr std::string_view kAllCode =
    "(SELECT oid, xmin FROM pg_proc WHERE oid >= 16384 UNION ALL SELECT oid, xmin FROM pg_trigger "
    "UNION ALL SELECT oid, xmin FROM pg_policy)";

VersionSource source_of(ObjectKind kind) {
  constexpr std::string_view kPermanent = "relpersistence <> 't'";
  switch (kind) {
  case ObjectKind::Read: return {"pg_class", "relname", kPermanent, kReadColumns};
  case ObjectKind::Written: return {"pg_class", "relname", kPermanent, kWrittenColumns};
  case ObjectKind::Parent: return {"pg_class", "relname", kPermanent, kParentColumns};
  case ObjectKind::PlainTable: {
    static const std::string columns = fmt::format("{},{}", kReadColumns, kPlainTableColumns);
    return {"pg_class", "relname", kPermanent, columns};
  }
  case ObjectKind::Function:
    return {"pg_proc", "proname",
            "x.oid >= 16384 AND pronamespace::regnamespace::text NOT LIKE 'pg_temp_%'",
            "pronamespace::regnamespace, xmin"};
  case ObjectKind::Operator: return {"pg_operator", "oprname", "x.oid >= 16384", "xmin"};
  case ObjectKind::Type:
  case ObjectKind::Casts:
    return {"pg_type", "typname",
            "x.oid >= 16384 AND typnamespace::regnamespace::text NOT LIKE 'pg_temp_%'",
            kTypeColumns};
  case ObjectKind::EventTriggers: return {"pg_event_trigger", {}, "true", "xmin"};
  case ObjectKind::AnyRelation: break;
  }
  return {kAllCode, {}, "true", "xmin"};
}

// The result means the same in every client encoding.
std::string name_array(std::span<const std::string> names) {
  std::string array = "{";
  for (const std::string& name : names) {
    array += array.size() > 1 ? ",\"" : "\"";
    for (const char c : name.substr(0, name.find('\0'))) {
      if (c == '"' || c == '\\') array += '\\';
      array += c;
    }
    array += '"';
  }
  array += '}';
  if (is_ascii(array)) return sql_literal(array) + "::name[]";
  return fmt::format("convert_from(decode('{}', 'hex'), 'UTF8')::name[]", to_hex(array));
}

// The requests of one kind that are all by name, or all by OID.
struct VersionBranch {
  std::vector<std::size_t> indexes;
  std::vector<std::string> keys;
};

std::string branch_query(ObjectKind kind, bool by_name, const VersionBranch& branch) {
  const VersionSource source = source_of(kind);
  const std::string match =
      source.name_column.empty()
          ? ""
          : fmt::format("x.{} = k AND ", by_name ? source.name_column : std::string_view("oid"));
  return fmt::format("SELECT i, (SELECT sum({}) FROM {} x WHERE {}{}) "
                     "FROM unnest('{{{}}}'::int[], {}) pgweir_versions (i, k)",
                     row_version(kind), source.catalog, match, source.filter,
                     fmt::join(branch.indexes, ","),
                     by_name ? name_array(branch.keys)
                             : fmt::format("'{{{}}}'::oid[]", fmt::join(branch.keys, ",")));
}

using VersionRecord = std::tuple<std::vector<ObjectVersion>>;

} // namespace

BOOST_DESCRIBE_STRUCT(ObjectId, (), (kind, oid))
BOOST_DESCRIBE_STRUCT(CatalogRequest, (), (id, name))
BOOST_DESCRIBE_STRUCT(ObjectVersion, (), (request, version, objects, affects_reads))

std::string row_version(ObjectKind kind) {
  return fmt::format("hashtext(concat_ws(':', x.oid, {}))", source_of(kind).columns);
}

std::string version_query(std::span<const CatalogRequest> requests) {
  std::map<std::pair<ObjectKind, bool>, VersionBranch> branches;
  for (std::size_t i = 0; i < requests.size(); ++i) {
    const CatalogRequest& request = requests[i];
    const bool by_name = request.id.oid == 0;
    VersionBranch& branch = branches[{request.id.kind, by_name}];
    branch.indexes.push_back(i);
    branch.keys.push_back(by_name ? request.name : std::to_string(request.id.oid));
  }
  std::vector<std::string> queries;
  queries.reserve(branches.size());
  for (const auto& [key, branch] : branches)
    queries.push_back(branch_query(key.first, key.second, branch));
  return fmt::format("{}", fmt::join(queries, "\nUNION ALL "));
}

std::string version_assertion(std::span<const CatalogRequest> requests,
                              std::span<const std::int64_t> versions) {
  return fmt::format(
      "SELECT CASE WHEN array_agg(coalesce(v, 0)::int8 ORDER BY i) = '{{{}}}' THEN '0' "
      "ELSE 'pgweir: a definition has changed, so a read is routed again' END::int FROM ({}) s (i, v)",
      fmt::join(versions, ","), version_query(requests));
}

// A client's statement waits for the query, so it gives up soon if a catalog is locked.
std::string_view version_settings() {
  return "SELECT pg_catalog.concat(pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true), "
         "pg_catalog.set_config('jit', 'off', true), "
         "pg_catalog.set_config('lock_timeout', '20ms', true), "
         "pg_catalog.set_config('statement_timeout', '2s', true), "
         "pg_catalog.set_config('enable_seqscan', 'off', true), "
         "pg_catalog.set_config('quote_all_identifiers', 'off', true))";
}

std::optional<std::vector<std::int64_t>> parse_versions(std::span<const CatalogRow> rows,
                                                        std::size_t requests) {
  std::vector<std::int64_t> versions(requests);
  std::vector<bool> found(requests);
  for (const CatalogRow& row : rows) {
    if (row.size() != 2) continue;
    const auto index = parse_number<std::size_t>(row[0].value_or(""));
    const auto version = parse_number<std::int64_t>(row[1].value_or("0"));
    if (!index || *index >= requests || !version) return std::nullopt;
    versions[*index] = *version;
    found[*index] = true;
  }
  if (std::find(found.begin(), found.end(), false) != found.end()) return std::nullopt;
  return versions;
}

std::string encode_versions(std::span<const ObjectVersion> versions) {
  std::string bytes;
  if (!versions.empty())
    record::encode(bytes, VersionRecord(std::vector(versions.begin(), versions.end())));
  return bytes;
}

std::vector<ObjectVersion> decode_versions(std::string_view bytes) {
  if (bytes.empty()) return {}; // common, and record::decode() would throw internally
  return std::get<0>(record::decode<VersionRecord>(as_bytes(bytes)).value_or(VersionRecord()));
}

} // namespace weir::lb
