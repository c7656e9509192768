// The last results of the check queries that only read settings. They are most of a check's cost,
// because they scan pg_settings and the settings of all roles, so a check reuses them until the
// server reports a change.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "common/pgclient/libpq.h"
#include "health/check_queries.h"

namespace weir::health {

class SettingsSurvey {
public:
  // The version does not show a lost privilege or a renamed role.
  static constexpr std::chrono::seconds kLifetime{10};

  // Removes the queries from `due` whose results it has.
  void postpone(std::vector<CheckQuery>& due, Monotonic now) {
    if (now - begun_at_ >= kLifetime) clear(now);
    postponed_.clear();
    for (const CheckQuery query : due) {
      if (results_.contains(query)) postponed_.push_back(query);
    }
    std::erase_if(due, [this](CheckQuery query) { return results_.contains(query); });
  }
  // Call with the result of CheckQuery::SettingsVersion, before those of the other queries; empty
  // if it has failed. Returns the postponed queries that must run after all.
  std::vector<CheckQuery> on_version(const std::string& version, Monotonic now) {
    if (std::exchange(version_, version) == version && !version.empty()) return {};
    clear(now);
    return std::exchange(postponed_, {});
  }
  void keep(CheckQuery query, const PGresult* result) {
    if (reads_only_settings(query) && !version_.empty())
      results_[query].reset(PQcopyResult(result, PG_COPYRES_TUPLES));
  }
  // Adds the results of the queries that are still postponed.
  void complete(ProbeAnswer& answer) const {
    for (const CheckQuery query : postponed_)
      read_check_result(query, results_.at(query).get(), answer);
  }

private:
  void clear(Monotonic now) {
    results_.clear();
    begun_at_ = now;
  }

  std::map<CheckQuery, LibpqResult> results_;
  std::vector<CheckQuery> postponed_; // in the running check
  std::string version_;
  Monotonic begun_at_{};
};

} // namespace weir::health
