#include "common/admin/user_gain.h"

#include <fmt/format.h>

#include "common/admin/route_reasons.h"
#include "common/admin/statement_advice.h"

namespace weir::admin {

using shmem::StatementSum;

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
  std::uint64_t sum = 0;
  for (const auto& [reason, time] : primary_times) {
    if (remedy_of(kRouteReasons[reason].name) == Remedy::Parameter) sum += time;
  }
  return sum;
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
                 {"primary_reason"}};
  const auto milliseconds = [](std::uint64_t time) {
    return fmt::format("{:.3f}", static_cast<double>(time) / 1000);
  };
  for (const UserGain& one : users) {
    out.add(one.database, one.user, one.totals[StatementSum::Calls],
            milliseconds(one.primary_time()), milliseconds(one.standby_time()),
            fmt::format("{:.1f}", 100 * one.standby_ratio()), milliseconds(one.movable_time()),
            milliseconds(one.own_time()), milliseconds(one.totals[StatementSum::Wait]),
            one.main_reason());
  }
  return out;
}

} // namespace weir::admin
