// What a child remembers about code that it could not examine: the databases whose catalog cannot
// be read, the parameters that their code names, and the warnings that it has logged. The tables
// are bounded. Does no I/O.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "common/base/clock.h"

namespace weir::child {

class UnknownCode {
public:
  void on_lookup_failed(const std::string& database, Monotonic now) {
    if (retry_at_.size() >= kMaxEntries) retry_at_.clear();
    retry_at_[database] = now + kRetryAfter;
  }
  // A lookup failed recently, so sessions do not try their own.
  bool lookups_fail(const std::string& database, Monotonic now) const {
    const auto entry = retry_at_.find(database);
    return entry != retry_at_.end() && now < entry->second;
  }
  // The custom parameters that the code of a database names.
  struct SettingNames {
    std::vector<std::string> names;
    std::uint64_t epoch = 0; // of the catalog
    Monotonic expires_at;
  };
  SettingNames& setting_names(const std::string& database) {
    if (setting_names_.size() > kMaxEntries) setting_names_.clear();
    return setting_names_[database];
  }
  // True the first time for each subject. A full table starts again.
  bool first_warning(std::string subject) {
    if (warned_.size() >= kMaxEntries) warned_.clear();
    return warned_.insert(std::move(subject)).second;
  }

private:
  static constexpr std::size_t kMaxEntries = 1000;
  static constexpr std::chrono::seconds kRetryAfter{5};

  std::map<std::string, Monotonic> retry_at_;
  std::map<std::string, SettingNames> setting_names_;
  std::set<std::string> warned_;
};

} // namespace weir::child
