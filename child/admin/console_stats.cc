// SHOW STATS, STATS_TOTALS, STATS_AVERAGES and TOTALS.
#include <array>
#include <string_view>

#include "child/admin/console_tables.h"

namespace weir::admin {
namespace {

using shmem::Traffic;

// PgBouncer has several names for one thing.
struct Names {
  std::string_view stats_total;
  std::string_view stats_average;
  std::string_view total;
  std::string_view average;
  std::string_view overall;
};
constexpr Names kNames[] = {
    {"total_server_assignment_count", "avg_server_assignment_count", "server_assignment_count",
     "server_assignment_count", "server_assignment_count"},
    {"total_xact_count", "avg_xact_count", "xact_count", "xact_count", "xact_count"},
    {"total_query_count", "avg_query_count", "query_count", "query_count", "query_count"},
    {"total_received", "avg_recv", "bytes_received", "bytes_received", "client_bytes"},
    {"total_sent", "avg_sent", "bytes_sent", "bytes_sent", "server_bytes"},
    {"total_xact_time", "avg_xact_time", "xact_time", "xact_time", "xact_time"},
    {"total_query_time", "avg_query_time", "query_time", "query_time", "query_time"},
    {"total_wait_time", "avg_wait_time", "wait_time", "wait_time", "wait_time"},
    {"total_client_parse_count", "avg_client_parse_count", "client_parse_count",
     "avg_client_parse_count", "ps_client_parse_count"},
    {"total_server_parse_count", "avg_server_parse_count", "server_parse_count",
     "avg_server_parse_count", "ps_server_parse_count"},
    {"total_bind_count", "avg_bind_count", "bind_count", "avg_bind_count", "ps_bind_count"},
    {"total_client_login_count", "avg_client_login_count", "client_login_count",
     "avg_client_login_count", "client_login_count"},
};
static_assert(std::size(kNames) == shmem::kTrafficKinds);

std::vector<Column> stats_columns(StatsPart part) {
  std::vector<Column> columns{{"database"}};
  const auto add = [&](std::string_view Names::*field) {
    for (const Names& names : kNames) columns.push_back({std::string(names.*field), kNumeric});
  };
  if (part == StatsPart::Both) add(&Names::stats_total);
  if (part == StatsPart::Both) add(&Names::stats_average);
  if (part == StatsPart::Totals) add(&Names::total);
  if (part == StatsPart::Averages) add(&Names::average);
  // The name before PgBouncer 1.8, which Debian 12's exporter reads.
  if (part == StatsPart::Both) columns.push_back({"total_requests", kNumeric});
  return columns;
}

} // namespace

Rowset show_stats(const ConsoleView& view, StatsPart part) {
  Rowset out{stats_columns(part), {}};
  for (const DatabaseTraffic& traffic : view.traffic) {
    Row row{traffic.database};
    if (part != StatsPart::Averages) {
      for (const std::uint64_t total : traffic.totals) row.emplace_back(std::to_string(total));
    }
    if (part != StatsPart::Totals) {
      for (std::size_t kind = 0; kind < shmem::kTrafficKinds; ++kind)
        row.emplace_back(std::to_string(average(traffic, kind)));
    }
    if (part == StatsPart::Both)
      row.emplace_back(std::to_string(traffic.totals[static_cast<std::size_t>(Traffic::Queries)]));
    out.rows.push_back(std::move(row));
  }
  return out;
}

Rowset show_totals(const ConsoleView& view) {
  const DatabaseTraffic all = sum_of(view.traffic);
  Rowset out;
  out.columns = {{"name"}, {"value", kNumeric}};
  for (std::size_t kind = 0; kind < shmem::kTrafficKinds; ++kind)
    out.add("total_" + std::string(kNames[kind].overall), all.totals[kind]);
  for (std::size_t kind = 0; kind < shmem::kTrafficKinds; ++kind)
    out.add("avg_" + std::string(kNames[kind].overall), average(all, kind));
  return out;
}

} // namespace weir::admin
