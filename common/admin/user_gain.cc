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

std::uint64_t time_of(std::string_view reason, const ReasonTimes& times) {
  const auto found = std::ranges::find_if(
      times, [reason](const auto& one) { return kRouteReasons[one.first].name == reason; });
  return found != times.end() ? found->second : 0;
}

} // namespace

double PrimaryWork::max_saving_ratio() const {
  // COMMIT mostly waits, so it counts as at most the work of BEGIN.
  const double end_work = std::min(ends, begins);
  const double work = all - ends + end_work;
  if (reads == 0 || work <= 0) return 0;
  const double read_only_ends = begins > 0 ? end_work * read_only_begins / begins : 0;
  return std::min((reads + settings + read_only_begins + read_only_ends) / work, 1.0);
}

void UserGain::add(std::string_view text, const shmem::StatementTotals& more,
                   const ReasonTimes& times) {
  totals.add(more);
  for (const auto& [reason, time] : times) primary_times[reason] += time;

  const auto time = static_cast<double>(more[StatementSum::PrimaryTime]);
  by_time.all += static_cast<double>(more[StatementSum::OwnPrimaryTime]);
  if (time == 0) return;
  const Control control = control_of(text);
  // A read that ran before its lookup may move later.
  const double movable =
      static_cast<double>(movable_part(times) + time_of("CatalogPending", times)) / time;
  const double setting = static_cast<double>(time_of("SessionChange", times)) / time;
  const auto count = [&](PrimaryWork& work, double amount) {
    work.all += amount;
    switch (control) {
    case Control::None:
      work.reads += movable * amount;
      work.settings += setting * amount;
      break;
    case Control::BeginReadOnly: work.read_only_begins += movable * amount; [[fallthrough]];
    case Control::Begin: work.begins += amount; break;
    case Control::End: work.ends += amount; break;
    }
  };
  count(by_time, time);
  count(by_calls, static_cast<double>(more[StatementSum::PrimaryCalls]));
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
  return std::max(by_time.max_saving_ratio(), by_calls.max_saving_ratio());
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
