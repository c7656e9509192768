#include "common/base/service_settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string_view>

namespace weir {
namespace {

struct KnownSetting {
  std::string_view assignment;
  int since_version = 0;
};

constexpr auto kKnownSettings = std::to_array<KnownSetting>({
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

// SET needs no privilege and no snapshot, so it works on every server. Startup parameters would
// not: a pooler in front of the server refuses them, and so does a server that lacks one of them.
std::string set_statements(std::string_view set, const ServiceSettings& settings) {
  std::string sql =
      fmt::format("{} statement_timeout = {}; ", set, settings.statement_timeout.count());
  for (const auto& [assignment, since_version] : kKnownSettings) {
    if (settings.server_version >= since_version) sql += fmt::format("{} {}; ", set, assignment);
  }
  return sql;
}

bool runs_outside_transaction(std::string_view sql) {
  return sql.starts_with("ALTER SYSTEM ");
}

} // namespace

// A standby refuses every query under SERIALIZABLE, and also READ WRITE.
std::string ServiceSession::open(const ServiceSettings& settings, std::int32_t announced_pid,
                                 std::string_view pid, std::string_view read_only) {
  search_path_ = settings.search_path;
  is_own_ = pid == std::to_string(announced_pid);
  if (!is_own_) {
    local_settings_ =
        fmt::format("SET TRANSACTION ISOLATION LEVEL READ COMMITTED{}; {}",
                    read_only == "on" ? ", READ WRITE" : "", set_statements("SET LOCAL", settings));
    return {};
  }
  local_settings_.clear();
  std::string sql = set_statements("SET", settings) +
                    "SET default_transaction_isolation = 'read committed'; "
                    "SET default_transaction_read_only = off";
  // The role's own path must stay, because with_safe_path() reads it for each query.
  if (search_path_ == ServiceSearchPath::OfRole) return sql;
  return sql += fmt::format("; SET search_path = {}", kCatalogPath);
}

std::string ServiceSession::query(std::string_view sql) const {
  if (runs_outside_transaction(sql)) return std::string(sql);
  return local_settings_ + with_safe_path(sql, search_path_);
}

std::size_t ServiceSession::leading_statements() const {
  return static_cast<std::size_t>(std::ranges::count(local_settings_, ';')) + 1;
}

std::string with_safe_path(std::string_view sql, ServiceSearchPath search_path) {
  if (runs_outside_transaction(sql)) return std::string(sql);
  if (search_path == ServiceSearchPath::OfRole)
    return fmt::format("SELECT WHERE pg_catalog.set_config('search_path', {}, true) IS NULL; {}",
                       kRolePath, sql);
  // SET takes no snapshot, so `sql` can still choose the isolation level.
  return fmt::format("SET LOCAL search_path = {}; {}", kCatalogPath, sql);
}

} // namespace weir
