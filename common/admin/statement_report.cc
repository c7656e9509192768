#include "common/admin/statement_report.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <map>
#include <unordered_map>
#include <utility>

#include "common/base/clock.h"
#include "common/base/utf8.h"
#include "common/shmem/mapping.h"

namespace weir::admin {
namespace {

using shmem::StatementSum;

// One statement in all tables. Most are left out, so their texts are read only later.
struct MergedStatement {
  std::uint64_t key = 0;
  std::uint64_t time = 0;
  std::vector<const shmem::StatementRow*> rows;
};

std::vector<MergedStatement> group_rows(shmem::Mapping& mapping, std::int64_t reset_at) {
  std::vector<MergedStatement> groups;
  std::unordered_map<std::uint64_t, std::size_t> places;
  for (int slot = 0; slot < mapping.children(); ++slot) {
    for (const auto& row : shmem::StatementTable::rows(mapping.statement_region(slot), reset_at)) {
      const std::uint64_t key = row.key();
      if (key == 0) continue;
      const auto [place, added] = places.try_emplace(key, groups.size());
      if (added) groups.push_back({key, 0, {}});
      groups[place->second].time += row.sum(StatementSum::Time);
      groups[place->second].rows.push_back(&row);
    }
  }
  std::ranges::sort(groups, std::greater(),
                    [](const MergedStatement& one) { return std::pair(one.time, one.key); });
  return groups;
}

shmem::StatementTotals totals_of(const MergedStatement& group) {
  shmem::StatementTotals sum;
  for (const shmem::StatementRow* row : group.rows) {
    const shmem::StatementTotals totals = row->totals();
    if (row->key() == group.key) sum.add(totals);
  }
  return sum;
}

shmem::Obstacle with_valid_names(shmem::Obstacle obstacle) {
  // A name that grows must not be cut in the middle of a character.
  for (auto* name : {&obstacle.object, &obstacle.via}) {
    std::string text(name->view());
    while (valid_utf8(text).size() >= name->chars.size()) text.pop_back();
    name->assign(valid_utf8(text));
  }
  return obstacle;
}

void add_reason_times(const MergedStatement& group, std::map<std::uint8_t, std::uint64_t>& times) {
  for (const shmem::StatementRow* row : group.rows) {
    for (const shmem::ReasonTime& one : row->reasons()) {
      if (one.time > 0 && one.reason < std::size(kRouteReasons)) times[one.reason] += one.time;
    }
  }
}

void add_causes(const MergedStatement& group, StatementSummary& summary) {
  std::map<std::uint8_t, std::uint64_t> times;
  add_reason_times(group, times);
  const auto main = std::ranges::max_element(times, {}, [](auto& one) { return one.second; });
  if (main != times.end()) summary.reason = kRouteReasons[main->first];
  for (const shmem::StatementRow* row : group.rows) {
    const shmem::Obstacle obstacle = row->obstacle();
    const shmem::Obstacle pin_cause = row->pin_cause();
    if (row->key() != group.key) continue;
    const bool explains_main = main != times.end() && obstacle.reason == main->first;
    const bool applies = explains_main || obstacle.kind == shmem::Obstacle::Kind::FoldsSetting;
    if (applies && obstacle.epoch >= summary.obstacle.epoch) summary.obstacle = obstacle;
    if (pin_cause.reason != 0) summary.pin_cause = pin_cause;
  }
  summary.obstacle = with_valid_names(summary.obstacle);
  summary.pin_cause = with_valid_names(summary.pin_cause);
}

// False if every child has evicted the statement meanwhile.
bool add_name(const MergedStatement& group, StatementSummary& summary) {
  for (const shmem::StatementRow* row : group.rows) {
    const shmem::StatementName name = row->name();
    if (row->key() != group.key) continue;
    summary.database = valid_utf8(name.database);
    summary.user = valid_utf8(name.user);
    summary.text = valid_utf8(name.text);
    summary.fingerprint = fmt::format("{:016x}", name.fingerprint);
    return true;
  }
  return false;
}

std::vector<UserGain> sum_by_user(const std::vector<MergedStatement>& groups) {
  std::map<std::pair<std::string, std::string>, UserGain> by_name;
  for (const MergedStatement& group : groups) {
    StatementSummary named;
    if (group.key != shmem::StatementTable::kOthersKey && !add_name(group, named)) continue;
    UserGain& user =
        by_name.try_emplace({named.database, named.user}, UserGain{named.database, named.user})
            .first->second;
    ReasonTimes times;
    add_reason_times(group, times);
    user.add(named.text, totals_of(group), times);
  }
  std::vector<UserGain> users;
  for (auto& [name, user] : by_name) {
    if (user.totals[StatementSum::Calls] > 0) users.push_back(std::move(user));
  }
  std::ranges::stable_sort(users, std::greater(), &UserGain::primary_time);
  return users;
}

double per_served_call(const shmem::StatementTotals& totals, double amount) {
  const auto calls = totals[StatementSum::PrimaryCalls] + totals[StatementSum::StandbyCalls];
  return calls > 0 ? amount / static_cast<double>(calls) : 0;
}

} // namespace

double StatementSummary::mean_milliseconds() const {
  return per_served_call(totals, milliseconds(StatementSum::Time));
}

double StatementSummary::standby_percent() const {
  return per_served_call(totals, 100 * static_cast<double>(totals[StatementSum::StandbyCalls]));
}

StatementReport read_statement_report(shmem::Mapping& mapping, std::size_t limit) {
  const std::int64_t reset_at = mapping.status().statements_reset_at;
  StatementReport report;
  report.since = reset_at != 0 ? reset_at / 1'000'000 : mapping.status().started_at.load();
  StatementSummary others;
  others.text = "(other statements)";
  const std::vector<MergedStatement> groups = group_rows(mapping, reset_at);
  report.users = sum_by_user(groups);
  for (const MergedStatement& group : groups) {
    if (group.key == shmem::StatementTable::kOthersKey || report.statements.size() >= limit) {
      others.totals.add(totals_of(group));
      continue;
    }
    StatementSummary summary;
    summary.totals = totals_of(group);
    add_causes(group, summary);
    if (add_name(group, summary)) report.statements.push_back(std::move(summary));
  }
  // The totals have grown since the groups were sorted.
  std::ranges::stable_sort(report.statements, std::greater(),
                           [](auto& one) { return one.totals[StatementSum::Time]; });
  if (others.totals[StatementSum::Calls] > 0) report.statements.push_back(std::move(others));
  return report;
}

void reset_statements(shmem::Mapping& mapping) {
  const auto now = std::chrono::floor<std::chrono::microseconds>(wall_now().time_since_epoch());
  // The value must change even if the clock has been set back.
  auto& reset_at = mapping.status().statements_reset_at;
  reset_at = std::max<std::int64_t>(now.count(), reset_at + 1);
}

Rowset show_statements(const StatementReport& report) {
  Rowset out;
  out.columns = {{"database"},
                 {"user"},
                 {"fingerprint"},
                 {"calls", kInt8},
                 {"total_time_ms", kFloat8},
                 {"mean_time_ms", kFloat8},
                 {"p99_time_ms", kFloat8},
                 {"wait_time_ms", kFloat8},
                 {"rows", kInt8},
                 {"bytes", kInt8},
                 {"errors", kInt8},
                 {"standby_pct", kFloat8},
                 {"primary_time_ms", kFloat8},
                 {"primary_reason"},
                 {"pins", kInt8},
                 {"pipelined", kInt8},
                 {"cache_hits", kInt8},
                 {"statement"}};
  for (const StatementSummary& one : report.statements) {
    const auto time = [](double milliseconds) { return fmt::format("{:.3f}", milliseconds); };
    out.add(one.database, one.user, one.fingerprint, one.totals[StatementSum::Calls],
            time(one.milliseconds(StatementSum::Time)), time(one.mean_milliseconds()),
            time(one.p99_milliseconds()), time(one.milliseconds(StatementSum::Wait)),
            one.totals[StatementSum::Rows], one.totals[StatementSum::Bytes],
            one.totals[StatementSum::Errors], fmt::format("{:.1f}", one.standby_percent()),
            time(one.milliseconds(StatementSum::PrimaryTime)), one.reason.name,
            one.totals[StatementSum::Pins], one.totals[StatementSum::PipelinedCalls],
            one.totals[StatementSum::CachedCalls], one.text);
  }
  return out;
}

} // namespace weir::admin
