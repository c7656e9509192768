#include "analysis/builtin.h"

#include <algorithm>
#include <array>
#include <functional>

#include "parser/names.h"

namespace weir::lb {
namespace {

constexpr std::array<std::string_view, 1623> kHarmless = {
#include "analysis/harmless_functions.inc"
};

constexpr std::array<std::string_view, 7> kSessionLock = {
    "pg_advisory_lock",
    "pg_advisory_lock_shared",
    "pg_advisory_unlock",
    "pg_advisory_unlock_all",
    "pg_advisory_unlock_shared",
    "pg_try_advisory_lock",
    "pg_try_advisory_lock_shared",
};

// Slots and backups belong to the session that made them; ts_stat and ts_rewrite run texts given at
// run time. builtin_function() names the other opaque functions.
constexpr std::array<std::string_view, 7> kOpaque = {
    "pg_backup_stop",
    "pg_replication_origin_session_reset",
    "pg_replication_origin_xact_reset",
    "pg_replication_origin_xact_setup",
    "pg_stop_backup",
    "ts_rewrite",
    "ts_stat",
};

// Of these what they leave to the session stays until its connection ends: DISCARD ALL does not
// know of it.
constexpr std::array<std::string_view, 8> kOutlivesReset = {
    "pg_backup_start",
    "pg_copy_logical_replication_slot",
    "pg_copy_physical_replication_slot",
    "pg_create_logical_replication_slot",
    "pg_create_physical_replication_slot",
    "pg_replication_origin_session_setup",
    "pg_start_backup",
    "setseed",
};

constexpr std::array<std::string_view, 64> kTypes = {
    "aclitem",        "bit",
    "bool",           "box",
    "bpchar",         "bytea",
    "char",           "cid",
    "cidr",           "circle",
    "date",           "datemultirange",
    "daterange",      "float4",
    "float8",         "gtsvector",
    "inet",           "int2",
    "int4",           "int4multirange",
    "int4range",      "int8",
    "int8multirange", "int8range",
    "interval",       "json",
    "jsonb",          "jsonpath",
    "line",           "lseg",
    "macaddr",        "macaddr8",
    "money",          "name",
    "numeric",        "nummultirange",
    "numrange",       "oid",
    "path",           "pg_lsn",
    "pg_snapshot",    "point",
    "polygon",        "refcursor",
    "text",           "tid",
    "time",           "timestamp",
    "timestamptz",    "timetz",
    "tsmultirange",   "tsquery",
    "tsrange",        "tstzmultirange",
    "tstzrange",      "tsvector",
    "txid_snapshot",  "uuid",
    "varbit",         "varchar",
    "void",           "xid",
    "xid8",           "xml",
};

// The tables of pg_catalog, and those of its views that show nothing else.
constexpr std::array<std::string_view, 80> kPlainRelations = {
    "pg_aggregate",
    "pg_am",
    "pg_amop",
    "pg_amproc",
    "pg_attrdef",
    "pg_attribute",
    "pg_auth_members",
    "pg_authid",
    "pg_cast",
    "pg_class",
    "pg_collation",
    "pg_constraint",
    "pg_conversion",
    "pg_database",
    "pg_db_role_setting",
    "pg_default_acl",
    "pg_depend",
    "pg_description",
    "pg_enum",
    "pg_event_trigger",
    "pg_extension",
    "pg_foreign_data_wrapper",
    "pg_foreign_server",
    "pg_foreign_table",
    "pg_group",
    "pg_index",
    "pg_indexes",
    "pg_inherits",
    "pg_init_privs",
    "pg_language",
    "pg_largeobject",
    "pg_largeobject_metadata",
    "pg_matviews",
    "pg_namespace",
    "pg_opclass",
    "pg_operator",
    "pg_opfamily",
    "pg_parameter_acl",
    "pg_partitioned_table",
    "pg_policies",
    "pg_policy",
    "pg_proc",
    "pg_publication",
    "pg_publication_namespace",
    "pg_publication_rel",
    "pg_publication_tables",
    "pg_range",
    "pg_replication_origin",
    "pg_rewrite",
    "pg_roles",
    "pg_rules",
    "pg_seclabel",
    "pg_seclabels",
    "pg_sequence",
    "pg_shadow",
    "pg_shdepend",
    "pg_shdescription",
    "pg_shseclabel",
    "pg_statistic",
    "pg_statistic_ext",
    "pg_statistic_ext_data",
    "pg_stats",
    "pg_stats_ext",
    "pg_stats_ext_exprs",
    "pg_subscription",
    "pg_subscription_rel",
    "pg_tables",
    "pg_tablespace",
    "pg_transform",
    "pg_trigger",
    "pg_ts_config",
    "pg_ts_config_map",
    "pg_ts_dict",
    "pg_ts_parser",
    "pg_ts_template",
    "pg_type",
    "pg_user",
    "pg_user_mapping",
    "pg_user_mappings",
    "pg_views",
};

template <std::size_t N>
constexpr bool contains(const std::array<std::string_view, N>& sorted, std::string_view name) {
  return std::binary_search(sorted.begin(), sorted.end(), name);
}

template <std::size_t N>
constexpr bool strictly_sorted(const std::array<std::string_view, N>& names) {
  return std::adjacent_find(names.begin(), names.end(), std::greater_equal<>()) == names.end();
}

static_assert(strictly_sorted(kSessionLock));
static_assert(strictly_sorted(kOpaque));
static_assert(strictly_sorted(kOutlivesReset));
static_assert(strictly_sorted(kTypes));
static_assert(strictly_sorted(kPlainRelations));

} // namespace

BuiltinFunction builtin_function(std::string_view name) {
  if (contains(kHarmless, name)) return BuiltinFunction::Harmless;
  if (contains(kOpaque, name) || contains(kOutlivesReset, name) || reads_value_of_any_type(name) ||
      parser::maps_rows_to_xml(name))
    return BuiltinFunction::OpaqueEffect;
  if (contains(kSessionLock, name)) return BuiltinFunction::SessionLock;
  return BuiltinFunction::NeedsPrimary;
}

bool outlives_reset(std::string_view function) {
  return contains(kOutlivesReset, function) || function == "dblink_connect" ||
         function == "dblink_connect_u";
}

bool reads_value_of_any_type(std::string_view function) {
  static constexpr std::array<std::string_view, 8> kInput = {
      "array_in",          "domain_in", "domain_recv", "multirange_in", "pg_input_error_info",
      "pg_input_is_valid", "range_in",  "record_in"};
  static_assert(strictly_sorted(kInput));
  return contains(kInput, function);
}

bool takes_transaction_lock(std::string_view function) {
  return function.starts_with("pg_advisory_xact_lock") ||
         function.starts_with("pg_try_advisory_xact_lock");
}

bool is_random(std::string_view function) {
  static constexpr std::array<std::string_view, 9> kRandom = {
      "array_sample",  "array_shuffle", "bernoulli", "gen_random_uuid", "random",
      "random_normal", "system",        "uuidv4",    "uuidv7"};
  static_assert(strictly_sorted(kRandom));
  return contains(kRandom, function);
}

bool looks_names_up(std::string_view function) {
  // Of text, numbers and types that have been looked up.
  if (function.starts_with("regexp_") || function.starts_with("regr_")) return false;
  for (const std::string_view name :
       {"pg_typeof", "pg_size_pretty", "pg_size_bytes", "pg_column_size", "pg_client_encoding"}) {
    if (function == name) return false;
  }
  return function.starts_with("pg_") || function.starts_with("reg") ||
         function.starts_with("to_reg") || function.starts_with("has_") ||
         function == "format_type" || function == "current_schemas";
}

bool system_relation_is_plain(std::string_view schema, std::string_view name) {
  return schema == "information_schema" ||
         (schema == "pg_catalog" && contains(kPlainRelations, name));
}

std::span<const std::string_view> harmless_functions() {
  return kHarmless;
}

BuiltinType builtin_type(std::string_view name) {
  if (contains(kTypes, name)) return BuiltinType::Ordinary;
  if (parser::is_reg_type(name)) return BuiltinType::ObjectName;
  return BuiltinType::NotBuiltin;
}

} // namespace weir::lb
