#include "common/base/endpoint.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/wal_history.h"

namespace weir {

namespace {

// Of two writable servers: their timelines show which is the later primary.
bool are_ordered(const Sighting& a, const Sighting& b) {
  const bool is_one_cluster = a.system != 0 && a.system == b.system;
  return is_one_cluster && a.timeline != 0 && b.timeline != 0 && a.timeline != b.timeline;
}

} // namespace

Standing standing_of(const Sighting& own, const ServerEndpoint& endpoint, Purpose purpose) {
  using enum Standing;
  const Sighting& found = endpoint.server;
  if (own.id == found.id || own.id == 0 || found.id == 0) return Current;
  if (own.in_recovery && found.in_recovery) return Current;
  const bool are_writable = !own.in_recovery && !found.in_recovery;
  if (are_writable && are_ordered(own, found))
    return own.timeline < found.timeline ? Superseded : Current;
  if (!are_writable && purpose == Purpose::Writer) return own.in_recovery ? Superseded : Current;
  if (found.in_recovery && purpose == Purpose::Reader) return Left;
  return endpoint.balances ? Current : Left;
}

Sighting completed(const Sighting& found, const Sighting& earlier) {
  const bool is_same = found.id == earlier.id && found.in_recovery == earlier.in_recovery;
  return is_same && found.timeline == 0 ? earlier : found;
}

bool has_other_history(const Sighting& a, const Sighting& b) {
  const bool are_writable = a.id != 0 && b.id != 0 && !a.in_recovery && !b.in_recovery;
  return are_writable && a.id != b.id && (a.system != b.system || a.timeline != b.timeline);
}

void SightingHistory::add(ServerId server, std::int64_t now_ms) {
  if (server == 0 || server == recent_.front()) return;
  auto* place = std::ranges::find(recent_, server);
  if (place != recent_.end()) {
    balances_until_ms_ = now_ms + kMemoryMs;
  } else {
    *--place = server;
  }
  std::rotate(recent_.begin(), place, place + 1);
}

bool SightingLimit::on_rejected(std::int64_t now_ms) {
  const bool was_full = detail(now_ms) == SightingDetail::Full;
  detail_ = was_full ? SightingDetail::RoleOnly : SightingDetail::None;
  expires_ms_ = now_ms + kMemoryMs;
  return std::exchange(lowest_, std::max(lowest_, detail_)) < detail_;
}

std::string_view consequence_of(SightingDetail limit) {
  return limit == SightingDetail::None
             ? "pgweir cannot notice if the address moves to another server"
             : "pgweir cannot tell which of two primaries at this address is the later one";
}

std::string_view sighting_query(SightingDetail detail) {
  static const std::string role_only =
      std::string(kIdentityQuery) +
      ", pg_catalog.host(pg_catalog.inet_server_addr()), pg_catalog.inet_server_port()";
  static const std::string full =
      role_only +
      ", CASE WHEN pg_catalog.pg_is_in_recovery() THEN (SELECT pg_catalog.to_hex(received_tli) "
      "FROM pg_catalog.pg_stat_wal_receiver WHERE status = 'streaming') "
      "ELSE pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_lsn()) END, "
      "(pg_catalog.pg_control_system()).system_identifier";
  if (detail == SightingDetail::None) return {};
  return detail == SightingDetail::Full ? full : role_only;
}

ServerEndpoint parse_sighting(std::span<const std::string_view> row, std::string_view address,
                              int port) {
  const auto cell = [row](std::size_t column) {
    return column < row.size() ? row[column] : std::string_view();
  };
  const ServerId id = parse_server_id(cell(1));
  if (id == 0) return {};
  // The server shows its unsigned identifier as a bigint.
  const auto system = static_cast<std::uint64_t>(parse_number<std::int64_t>(cell(5)).value_or(0));
  return {.server = {id, system, timeline_of_wal_file(cell(4)), cell(0) == "t"},
          .forwarded = is_forwarded(address, port, cell(2), cell(3))};
}

bool is_forwarded(std::string_view address, int port, std::string_view own_address,
                  std::string_view own_port) {
  const bool is_unix_socket = address.starts_with('/') || address.starts_with('@');
  if (is_unix_socket) return !own_address.empty();
  return own_address != address || parse_number<int>(own_port) != port;
}

std::string describe(const Sighting& server) {
  if (server.in_recovery) return "a standby";
  return server.timeline == 0 ? "a primary"
                              : fmt::format("a primary on timeline {}", server.timeline);
}

} // namespace weir
