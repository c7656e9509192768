#include "analysis/catalog/function_effects.h"

#include "analysis/builtin.h"
#include "parser/names.h"
#include "parser/settings/setting_names.h"

namespace weir::lb {
namespace {

using parser::CodeEffects;
using enum parser::Effect;

bool is_listed(std::initializer_list<std::string_view> list, std::string_view name) {
  return std::ranges::find(list, name) != list.end();
}

// "$libdir/postgis-3" becomes "postgis".
std::string_view library_name(std::string_view path) {
  path.remove_prefix(path.rfind('/') + 1);
  return path.starts_with("postgis") ? "postgis" : path.substr(0, path.find('.'));
}

// Its functions write no table and keep nothing in the session.
bool is_stateless_library(std::string_view library) {
  return is_listed({"_int",
                    "autoinc",
                    "btree_gin",
                    "btree_gist",
                    "citext",
                    "cube",
                    "earthdistance",
                    "fuzzystrmatch",
                    "hstore",
                    "insert_username",
                    "lo",
                    "ltree",
                    "moddatetime",
                    "pg_stat_statements",
                    "pg_trgm",
                    "pgcrypto",
                    "postgis",
                    "tablefunc",
                    "tcn",
                    "tsm_system_rows",
                    "tsm_system_time",
                    "unaccent",
                    "uuid-ossp",
                    "vector"},
                   library);
}

bool writes_large_object(std::string_view function) {
  return is_listed({"lo_creat", "lo_create", "lo_from_bytea", "lo_import", "lo_put", "lo_truncate",
                    "lo_truncate64", "lo_unlink", "lowrite"},
                   function);
}

// The function is VOLATILE only because it uses random numbers or the clock, or by default, as the
// parts of PostGIS's aggregates are.
bool only_computes(std::string_view library, std::string_view function) {
  if (library == "postgis")
    return function.starts_with("pgis_") ||
           is_listed({"st_clusterkmeans", "st_generatepoints"}, function);
  return is_listed({"pgcrypto", "tsm_system_rows", "tsm_system_time", "uuid-ossp"}, library) ||
         (library == "tablefunc" && function == "normal_rand");
}

CodeEffects c_function_effects(const FunctionDefinition& function) {
  const std::string_view library = library_name(function.source.body);
  CodeEffects code;
  if (function.is_volatile && !only_computes(library, function.name)) code.add(NeedsPrimary);
  if (parser::runs_query_text(function.name)) {
    code.add(NeedsPrimary); // the caller's analysis covers the query
  } else if (is_listed({"connectby", "xpath_table"}, function.name)) {
    code.add(NeedsPrimary, AnyRelation); // they are STABLE, but run queries
  } else if (library == "refint") {
    code.add(AnyRelation, WritesAnywhere);
  } else if (function.is_volatile &&
             function.source.body.find("postgis_topology") != std::string_view::npos) {
    code.add(WritesAnywhere); // it edits the tables of a topology
  } else if (library == "autoinc") {
    code.add(CallsNextval);
  } else if (library == "pg_trgm" && function.name == "set_limit") {
    code.add(ChangesSession);
  } else if (library == "dblink" || (function.is_volatile && !is_stateless_library(library))) {
    code = CodeEffects::unknown_language();
    if (outlives_reset(function.name)) code.add(SetsHiddenState);
  }
  return code;
}

} // namespace

parser::Statement function_effects(const FunctionDefinition& function) {
  parser::Statement body;
  CodeEffects& code = body.code;
  if (function.language == "sql") {
    body = parser::analyze_sql(function.source.body, function.source.arguments);
  } else if (function.language == "plpgsql") {
    body = parser::analyze_plpgsql(function.source);
    // If outside DDL adds a write, a standby would skip it without an error.
    if (function.is_volatile && parser::catches_refused_write(function.source.body))
      code.add(NeedsPrimary);
  } else if (function.language == "c") {
    if (!function.listed_as_safe) code = c_function_effects(function);
  } else if (function.language != "internal") {
    code = CodeEffects::unknown_language();
    code.add(parser::settings_in_strings(function.source.body));
  } else if (function.is_volatile) {
    code = builtin_effects(function.source.body, false);
    code.add(NeedsPrimary);
  }
  if (body.guessed && function.is_volatile) code.add(NeedsPrimary);
  if (!function.listed_as_safe) return body;
  code = excused(code);
  if (function.is_volatile) code.add(NeedsPrimary, WritesAnywhere, CallsNextval);
  return body;
}

CodeEffects excused(const CodeEffects& code) {
  CodeEffects rest = code.seen();
  // Only the unknown names of its tables need the primary.
  if (rest.has(AnyRelation) && rest.is_quiet() && !rest.has(WritesAnywhere))
    rest.remove(NeedsPrimary);
  rest.remove(AnyRelation);
  if (!rest.has(OutlivesReset)) rest.remove(SetsHiddenState); // dblink, which may have disconnected
  rest.add(Excused);
  return rest;
}

bool may_vary(const FunctionDefinition& function) {
  if (function.is_volatile) return true;
  const bool has_known_body = function.language == "sql" || function.language == "plpgsql";
  const bool is_known_library =
      function.language == "c" && is_stateless_library(library_name(function.source.body));
  return !function.is_immutable && !has_known_body && !is_known_library;
}

CodeEffects builtin_effects(std::string_view function, bool analyzed) {
  const BuiltinFunction kind = builtin_function(function);
  CodeEffects code;
  if (kind == BuiltinFunction::Harmless) return code;
  if (function == "set_config" && analyzed)
    return code; // the caller has the effects of its arguments
  code.add(NeedsPrimary);
  if (function == "nextval" || function == "setval") code.add(CallsNextval);
  if (writes_large_object(function)) code.add(WritesAnywhere);
  if (function == "currval" || function == "lastval") code.add(CallsCurrval);
  if (function == "pg_prepared_statement") code.add(ListsStatements);
  if (kind == BuiltinFunction::SessionLock) code.add(ChangesSession, MayUnpin);
  // The transaction's later reads must not run on a standby beside it.
  if (takes_transaction_lock(function)) code.add(ChangesTransaction);
  if (function == "set_config" && !analyzed) code.add_computed_name(SetsUnknownName);
  if (outlives_reset(function)) {
    code.add(ChangesSession, OutlivesReset, SetsHiddenState);
  } else if (reads_value_of_any_type(function)) {
    code.add(CodeEffects::incidental());
  } else if (parser::runs_query_text(function) ? !analyzed
                                               : kind == BuiltinFunction::OpaqueEffect) {
    code.add(CodeEffects::unknown_sql()); // table_to_xml(), ts_rewrite() and so on
  }
  return code;
}

bool is_newer_syntax(std::string_view function) {
  return is_listed({"json", "json_array", "json_arrayagg", "json_exists", "json_objectagg",
                    "json_query", "json_scalar", "json_serialize", "json_value", "merge_action"},
                   function);
}

} // namespace weir::lb
