// Tells apart the servers that connections to one address may lead to.
#pragma once

#include <cstdint>
#include <string_view>

#include "common/base/number.h"

namespace weir {

// The start time of a server's postmaster, in epoch microseconds. 0: unknown.
using ServerId = std::int64_t;

// Neither search_path nor any output setting changes the value.
inline constexpr std::string_view kServerIdSql =
    "pg_catalog.encode(pg_catalog.timestamptz_send(pg_catalog.pg_postmaster_start_time()), 'hex')";

// Returns pg_is_in_recovery() and kServerIdSql. A standby would reject a serializable default.
inline constexpr std::string_view kIdentityQuery =
    "SET TRANSACTION ISOLATION LEVEL READ COMMITTED; SELECT pg_catalog.pg_is_in_recovery(), "
    "pg_catalog.encode(pg_catalog.timestamptz_send(pg_catalog.pg_postmaster_start_time()), 'hex')";
static_assert(kIdentityQuery.ends_with(kServerIdSql));

// 0 unless `text` is a value of kServerIdSql.
inline ServerId parse_server_id(std::string_view text) {
  constexpr std::int64_t kPostgresEpoch = 946'684'800'000'000;
  constexpr std::int64_t kLimit = std::int64_t{1} << 60U;
  const std::int64_t value = parse_number<std::int64_t>(text, 16).value_or(0);
  return value > 0 && value < kLimit ? value + kPostgresEpoch : 0;
}

} // namespace weir
