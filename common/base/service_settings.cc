#include "common/base/service_settings.h"

#include <fmt/format.h>

#include <array>
#include <string_view>

namespace weir {
namespace {

struct KnownSetting {
  std::string_view assignment;
  int since_version = 0;
};

constexpr auto kKnownSettings = std::to_array<KnownSetting>({
    // A standby refuses every query under SERIALIZABLE.
    {"default_transaction_isolation = 'read committed'"},
    {"default_transaction_read_only = off"},
    {"lock_timeout = 0"},
    {"idle_in_transaction_session_timeout = 0", 90600},
    {"idle_session_timeout = 0", 140000},
    {"transaction_timeout = 0", 170000},
    {"exit_on_error = off"},
    // These change what SQL means, or how its results are written.
    {"standard_conforming_strings = on"},
    {"transform_null_equals = off"},
    {"array_nulls = on"},
    {"quote_all_identifiers = off"},
    {"DateStyle = ISO"},
});

// Without pg_temp at the end, it would be searched first.
constexpr std::string_view kCatalogPath = "pg_catalog, pg_temp";
constexpr std::string_view kRolePath =
    "pg_catalog.concat(pg_catalog.rtrim(pg_catalog.concat('pg_catalog,', "
    "pg_catalog.current_setting('search_path')), ', '), ',pg_temp')";

} // namespace

// SET needs no privilege and no snapshot, so it works on every server. Startup parameters would
// not: a pooler in front of the server refuses them, and so does a server that lacks one of them.
std::string service_settings_sql(const ServiceSettings& settings) {
  std::string sql = fmt::format("SET statement_timeout = {}; ", settings.statement_timeout.count());
  for (const auto& [assignment, since_version] : kKnownSettings) {
    if (settings.server_version >= since_version) sql += fmt::format("SET {}; ", assignment);
  }
  // The role's own path must stay, because with_safe_path() reads it for each query.
  if (settings.search_path == ServiceSearchPath::OfRole) return sql;
  return sql += fmt::format("SET search_path = {}", kCatalogPath);
}

std::string safe_path_statement(ServiceSearchPath search_path) {
  return fmt::format("SELECT WHERE pg_catalog.set_config('search_path', {}, true) IS NULL",
                     search_path == ServiceSearchPath::OfRole ? std::string(kRolePath)
                                                              : fmt::format("'{}'", kCatalogPath));
}

std::string with_safe_path(std::string_view sql, ServiceSearchPath search_path) {
  if (sql.starts_with("ALTER SYSTEM ")) return std::string(sql);
  if (search_path == ServiceSearchPath::OfRole)
    return fmt::format("{}; {}", safe_path_statement(search_path), sql);
  // SET takes no snapshot, so `sql` can still choose the isolation level.
  return fmt::format("SET LOCAL search_path = {}; {}", kCatalogPath, sql);
}

} // namespace weir
