#include "cluster/failover/standby_report.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/session_sql.h"
#include "common/base/sqlstate.h"

namespace weir::cluster {
namespace {

constexpr const char* kStandbyColumns =
    "EXISTS (SELECT FROM pg_catalog.pg_stat_replication), w.pid IS NOT NULL, w.last_msg_receipt_time, "
    "(EXTRACT(EPOCH FROM pg_catalog.clock_timestamp() - w.last_msg_receipt_time) * 1000)::pg_catalog.int8, "
    "w.sender_host, w.sender_port, s.setting "
    "FROM pg_catalog.pg_settings s LEFT JOIN pg_catalog.pg_stat_wal_receiver w "
    "ON w.status IS NULL OR w.status = 'streaming' WHERE s.name = 'wal_receiver_timeout'";

constexpr const char* kActivityColumns =
    "EXISTS (SELECT FROM pg_catalog.pg_stat_activity WHERE backend_type = 'walsender'), "
    "EXISTS (SELECT FROM pg_catalog.pg_stat_activity WHERE backend_type = 'walreceiver' "
    "AND COALESCE(wait_event, '') NOT ILIKE 'libpq%'), NULL, NULL, NULL, NULL, NULL "
    "WHERE pg_catalog.pg_has_role('pg_read_all_stats', 'USAGE')";

std::string question(std::string_view columns) {
  return fmt::format("SELECT EXISTS (SELECT {}), {}", kFromPatroniSessions, columns);
}

} // namespace

void ask_standby(ServerQuery& query, Milliseconds limit, ServerQuery::Done done) {
  query.ask(question(kStandbyColumns), limit,
            [&query, limit, done = std::move(done)](Result<SqlRows> rows) {
              if (rows || rows.error().sqlstate == sqlstate::kConnectionFailure)
                return done(std::move(rows));
              query.ask(question(kActivityColumns), limit, done);
            });
}

std::optional<StandbyReport> standby_report(int node, const SqlRows& rows) {
  if (rows.size() != 1 || rows.front().size() != 8) return std::nullopt;
  const SqlRow& row = rows.front();
  return StandbyReport{node,
                       row[0] == "t",
                       row[1] == "t",
                       row[2] == "t",
                       row[3].value_or(""),
                       Milliseconds(cell_number<std::int64_t>(row, 4)),
                       row[5].value_or(""),
                       cell_number<int>(row, 6),
                       Milliseconds(cell_number<std::int64_t>(row, 7))};
}

bool receives_from(int primary, const StandbyReport& report, const std::vector<StandbyReport>& all,
                   const shmem::NodeView& view) {
  if (!report.receiver) return false;
  for (int id = 0; id < view.count; ++id) {
    const shmem::Node& node = view.at(id);
    if (node.port != 0 && node.port == report.sender_port &&
        (node.hostname.view() == report.sender_host || node.address.view() == report.sender_host))
      return id == primary;
  }
  // The standbys use other addresses than pgweir does.
  return std::ranges::none_of(
      all, [&](const StandbyReport& other) { return other.node != report.node && other.cascades; });
}

PrimarySign primary_sign(const StandbyReport& first, const StandbyReport& latest, bool pinged) {
  constexpr Milliseconds kReplyTime{2000};
  constexpr Milliseconds kDefaultTimeout{60000};
  if (latest.last_message.empty()) return PrimarySign::Unknown;
  if (latest.last_message != first.last_message) return PrimarySign::Alive;
  // The receiver requests a reply by itself after half of its timeout.
  const Milliseconds timeout =
      first.receiver_timeout.count() > 0 ? first.receiver_timeout : kDefaultTimeout;
  return pinged || latest.silence > timeout / 2 + kReplyTime ? PrimarySign::Silent
                                                             : PrimarySign::Unknown;
}

} // namespace weir::cluster
