#include "analysis/catalog/catalog_query.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <boost/algorithm/string/split.hpp>
#include <charconv>
#include <sstream>

#include "analysis/catalog/catalog_sql.h"
#include "analysis/catalog/function_effects.h"
#include "common/base/ascii.h"
#include "common/base/sql_literal.h"
#include "parser/settings/setting_names.h"

namespace weir::lb {
namespace {

using parser::Effect;

enum Column : std::uint8_t {
  Kind,
  Oid,
  Asked,
  ObjectName,
  Schema,
  Class,
  Lines,
  Source,
  Arguments,
  Count
};
constexpr std::uint32_t kFirstUserOid = 16384;

// pg_temp comes last, so that no temporary table stands in for a catalog. A hash or merge join
// would scan a whole catalog.
std::string settings_query(bool local) {
  return fmt::format(
      "SELECT pg_catalog.count(pg_catalog.set_config(n, v, {})) FROM (VALUES "
      "('search_path', 'pg_catalog, pg_temp'), ('jit', 'off'), ('statement_timeout', '10s'), "
      "('enable_hashjoin', 'off'), ('enable_mergejoin', 'off'), ('join_collapse_limit', '1'), "
      "('plan_cache_mode', 'force_generic_plan')) s (n, v) "
      "WHERE pg_catalog.current_setting(n, true) IS NOT NULL",
      local);
}

std::string objects_query(std::string_view arguments) {
  return fmt::format("WITH want (kind, name, obj) AS (SELECT * FROM unnest({})){}", arguments,
                     sql::kObjects);
}

std::string arguments_of(std::span<const CatalogRequest> requests) {
  std::vector<char> kinds;
  std::vector<std::string> names;
  std::vector<std::uint32_t> oids;
  for (const CatalogRequest& request : requests) {
    kinds.push_back(static_cast<char>(request.id.kind));
    names.push_back(sql_literal(request.name));
    oids.push_back(request.id.oid);
  }
  return fmt::format("'{{{}}}'::text[], ARRAY[{}]::text[], '{{{}}}'::oid[]", fmt::join(kinds, ","),
                     fmt::join(names, ", "), fmt::join(oids, ","));
}

std::optional<ObjectId> id_of(std::string_view kind, std::string_view digits) {
  std::uint32_t oid = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), oid);
  if (oid == 0 || kind.size() != 1 || kind.find_first_of("rwpfotcea") != 0) return std::nullopt;
  return ObjectId{static_cast<ObjectKind>(kind.front()), oid};
}

std::vector<std::string> split_lines(const std::optional<std::string>& text) {
  std::vector<std::string> lines;
  if (text && !text->empty()) boost::split(lines, *text, [](char c) { return c == '\n'; });
  return lines;
}

// "97 46 98 " becomes "a.b".
std::string text_of_bytes(const std::string& numbers) {
  std::istringstream in(numbers);
  std::string text;
  for (int byte = 0; in >> byte;) text += static_cast<char>(byte);
  return text;
}

bool read_line(const std::string& line, CatalogObject& object) {
  const std::string rest = line.substr(line.empty() ? 0 : 1);
  if (line.starts_with('F')) {
    object.builtin_functions.push_back(rest);
  } else if (line.starts_with('R') && rest.find('.') != rest.npos) {
    object.system_relations.push_back(
        {rest.substr(0, rest.find('.')), rest.substr(rest.find('.') + 1)});
  } else if (line.starts_with('K')) {
    object.row_functions.push_back(rest);
  } else if (line.starts_with('S')) {
    object.body.code.add_parameter(lower(text_of_bytes(rest)));
  } else if (line.starts_with('C')) {
    object.body.code.add(
        parser::CustomSettings{.read = parser::setting_bit(lower(text_of_bytes(rest)))});
  } else if (line.starts_with('!')) {
    object.body.now_like |= rest == "clock";
    object.own_search_path |= rest == "path";
    object.reads_setting |= rest == "setting";
    object.varies |= rest == "varies";
    if (rest == "primary") object.body.code.add(Effect::NeedsPrimary);
    if (rest == "nextval") object.body.code.add(Effect::CallsNextval);
  } else if (const auto id = id_of(line.substr(0, 1), rest)) {
    object.dependencies.push_back(*id);
  } else {
    return false;
  }
  return true;
}

// `traits`: relkind and relpersistence.
void read_relation(std::string_view traits, CatalogObject& object) {
  object.relation_kind = traits[0];
  const bool written = object.id.kind == ObjectKind::Written;
  if (written || traits[1] != 'p' || traits.find_first_of("rpmv") != 0)
    object.body.code.add(Effect::NeedsPrimary);
  // A foreign table may lead back to this database.
  if (written && traits[0] == 'f') object.body.code.add(Effect::WritesAnywhere);
}

// `traits`: prokind, provolatile, the kind of result, then the language.
void read_function(const CatalogRow& row, std::string_view traits, const ObjectLists& policy,
                   CatalogObject& object) {
  const std::vector<std::string> arguments = split_lines(row[Arguments]);
  const std::string source = row[Source].value_or("");
  const FunctionDefinition function{
      .name = object.name,
      .language = traits.substr(3),
      .source = {source, arguments, traits[2] == 't', traits[2] == 's'},
      .is_volatile = traits[1] == 'v' && traits[0] != 'a',
      .is_immutable = traits[1] == 'i' || traits[0] == 'a',
      .listed_as_safe = policy.is_session_safe(object.schema, object.name)};
  object.body = function_effects(function);
  if (!object.body.functions.empty()) object.source = source;
  // A guessed list of tables is never complete (rule 46).
  object.reads_anywhere = function.listed_as_safe || object.body.guessed;
  object.is_immutable = traits[1] == 'i' && traits[0] != 'a';
  const auto mentions = [text = lower(source)](std::string_view word) {
    return text.find(word) != text.npos;
  };
  static constexpr std::string_view kSettingWords[] = {
      "current_setting", "pg_settings",    "current_user", "current_role",
      "session_user",    "current_schema", "system_user"};
  object.reads_setting = std::ranges::any_of(kSettingWords, mentions);
  object.varies = may_vary(function) || object.body.guessed;
  if (traits[0] == 'p') object.body.code.add(Effect::NeedsPrimary);
}

std::optional<CatalogObject> read_object(const CatalogRow& row, const ObjectLists& policy) {
  if (row.size() != Count || !row[ObjectName] || row[Schema].value_or("").empty() || !row[Class])
    return std::nullopt;
  const auto id = id_of(row[Kind].value_or(""), row[Oid].value_or(""));
  if (!id) return std::nullopt;
  CatalogObject object;
  object.id = *id;
  object.request = row[Asked] ? CatalogRequest{{id->kind, 0}, *row[Asked]} : CatalogRequest{*id};
  object.name = *row[ObjectName];
  object.schema = *row[Schema];
  object.builtin = id->oid < kFirstUserOid && id->kind != ObjectKind::EventTriggers &&
                   id->kind != ObjectKind::AnyRelation;
  if (object.builtin) return object;
  const bool relation = id->kind == ObjectKind::Read || id->kind == ObjectKind::Written;
  if ((relation || id->kind == ObjectKind::Function) && row[Class]->size() < 3) return std::nullopt;
  if (relation) read_relation(*row[Class], object);
  if (id->kind == ObjectKind::Function) read_function(row, *row[Class], policy, object);
  for (const std::string& line : split_lines(row[Lines])) {
    if (!read_line(line, object)) return std::nullopt;
  }
  return object;
}

} // namespace

const std::string& catalog_preparation() {
  static const std::string text =
      fmt::format("DEALLOCATE ALL; {};\nPREPARE weir_objects (text[], text[], oid[]) AS {}",
                  settings_query(false), objects_query("$1, $2, $3"));
  return text;
}

std::string catalog_query(std::span<const CatalogRequest> requests) {
  return fmt::format("EXECUTE weir_objects ({})", arguments_of(requests));
}

std::string_view local_catalog_settings() {
  static const std::string text = settings_query(true);
  return text;
}

std::string unprepared_catalog_query(std::span<const CatalogRequest> requests) {
  return objects_query(arguments_of(requests));
}

std::string_view catalog_fingerprint_query() {
  return sql::kFingerprint;
}

std::string_view setting_names_query() {
  return sql::kSettingNames;
}

std::vector<std::string> parse_setting_names(std::span<const CatalogRow> rows) {
  std::vector<std::string> names;
  for (const CatalogRow& row : rows) {
    if (row.size() != 2) continue;
    const std::string text = row[1].value_or("");
    std::string name = lower(row[0] == "bytes" ? text_of_bytes(text) : text);
    if (parser::is_custom_setting_name(name) && is_ascii(name)) names.push_back(std::move(name));
  }
  return names;
}

std::optional<std::vector<CatalogObject>> parse_catalog_rows(std::span<const CatalogRow> rows,
                                                             const ObjectLists& policy) {
  std::vector<CatalogObject> objects;
  // A result that is too large arrives without its last rows.
  if (rows.empty() || rows.back().empty() || rows.back().front() != "end") return std::nullopt;
  for (const CatalogRow& row : rows.first(rows.size() - 1)) {
    if (row.size() == 1 || row.size() == 2) continue; // of the settings and the versions
    std::optional<CatalogObject> object = read_object(row, policy);
    if (!object) return std::nullopt;
    objects.push_back(std::move(*object));
  }
  return objects;
}

} // namespace weir::lb
