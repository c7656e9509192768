#include "common/admin/user_gain.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/admin/route_reasons.h"
#include "common/admin/statement_advice.h"
#include "common/base/ascii.h"

namespace weir::admin {

using shmem::StatementSum;

namespace {

enum class Control : std::uint8_t { None, Begin, BeginReadOnly, End };

Control control_of(std::string_view statement) {
  std::string text = lower(statement);
  text.erase(text.find_last_not_of("; \n") + 1);
  if (text.find(';') != std::string::npos) return Control::None;
  if (text.starts_with("begin") || text.starts_with("start transaction"))
    return text.find("read only") != std::string::npos ? Control::BeginReadOnly : Control::Begin;
  const bool ends = text.starts_with("commit") || text == "end" || text == "rollback";
  return ends ? Control::End : Control::None;
}

std::uint64_t movable_part(const ReasonTimes& times) {
  std::uint64_t sum = 0;
  for (const auto& [reason, time] : times) {
    if (remedy_of(kRouteReasons[reason].name) == Remedy::Parameter) sum += time;
  }
  return sum;
}

} // namespace

void UserGain::add(std::string_view text, const shmem::StatementTotals& more,
                   const ReasonTimes& times) {
  totals.add(more);
  for (const auto& [reason, time] : times) primary_times[reason] += time;
  const Control control = control_of(text);
  if (control == Control::None) return;
  if (control == Control::End) {
    transactions.end_time += more[StatementSum::PrimaryTime];
    return;
  }
  transactions.calls += more[StatementSum::PrimaryCalls];
  transactions.begin_time += more[StatementSum::PrimaryTime];
  if (control == Control::Begin) {
    transactions.anchor_time += movable_part(times);
  } else if (movable_part(times) > 0) {
    transactions.read_only_calls += more[StatementSum::PrimaryCalls];
  }
}

std::uint64_t UserGain::primary_time() const {
  return totals[StatementSum::PrimaryTime] + totals[StatementSum::OwnPrimaryTime];
}

// The sums are read one after the other, while they grow.
std::uint64_t UserGain::standby_time() const {
  const std::uint64_t time = totals[StatementSum::Time];
  return time - std::min(time, totals[StatementSum::PrimaryTime]) +
         totals[StatementSum::OwnStandbyTime];
}

std::uint64_t UserGain::own_time() const {
  return totals[StatementSum::OwnPrimaryTime] + totals[StatementSum::OwnStandbyTime];
}

double UserGain::standby_ratio() const {
  const std::uint64_t time = primary_time() + standby_time();
  return time > 0 ? static_cast<double>(standby_time()) / static_cast<double>(time) : 0;
}

std::uint64_t UserGain::movable_time() const {
  return movable_part(primary_times);
}

double UserGain::max_saving_ratio() const {
  const auto real = [](std::uint64_t number) { return static_cast<double>(number); };
  const Transactions& all = transactions;
  const double end_work = real(std::min(all.end_time, all.begin_time));
  const double work = real(primary_time()) - real(all.end_time) + end_work;
  const double read_only_part = all.calls > 0 ? real(all.read_only_calls) / real(all.calls) : 0;
  const double saved = real(movable_time()) - real(all.anchor_time) + read_only_part * end_work;
  return work > 0 ? std::clamp(saved / work, 0.0, 1.0) : 0;
}

std::string_view UserGain::main_reason() const {
  std::string_view main;
  std::uint64_t most = 0;
  for (const auto& [reason, time] : primary_times) {
    const std::string_view name = kRouteReasons[reason].name;
    if (remedy_of(name) == Remedy::None || time <= most) continue;
    main = name;
    most = time;
  }
  return main;
}

Rowset show_gain(const std::vector<UserGain>& users) {
  Rowset out;
  out.columns = {{"database"},
                 {"user"},
                 {"calls", kInt8},
                 {"primary_time_ms", kFloat8},
                 {"standby_time_ms", kFloat8},
                 {"standby_time_pct", kFloat8},
                 {"movable_time_ms", kFloat8},
                 {"own_time_ms", kFloat8},
                 {"wait_time_ms", kFloat8},
                 {"primary_reason"},
                 {"max_saving_pct", kFloat8}};
  const auto milliseconds = [](std::uint64_t time) {
    return fmt::format("{:.3f}", static_cast<double>(time) / 1000);
  };
  for (const UserGain& one : users) {
    out.add(one.database, one.user, one.totals[StatementSum::Calls],
            milliseconds(one.primary_time()), milliseconds(one.standby_time()),
            fmt::format("{:.1f}", 100 * one.standby_ratio()), milliseconds(one.movable_time()),
            milliseconds(one.own_time()), milliseconds(one.totals[StatementSum::Wait]),
            one.main_reason(), fmt::format("{:.1f}", 100 * one.max_saving_ratio()));
  }
  return out;
}

} // namespace weir::admin
