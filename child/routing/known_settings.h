// The SET statements that the primary has accepted from a user in a database, with the
// ParameterStatus that they caused. The table is bounded. Does no I/O.
#pragma once

#include <cstdint>
#include <string>

#include <boost/unordered/unordered_flat_map.hpp>

namespace weir::child {

class KnownSettings {
public:
  struct Outcome {
    std::uint64_t epoch = 0;   // a change of the catalog or of roles makes it outdated
    std::string reported = {}; // the parameter's name in ParameterStatus; empty if it has none
    std::string value = {};
  };

  // Null if it is unknown or outdated.
  const Outcome* find(const std::string& key, std::uint64_t epoch) const {
    const auto entry = outcomes_.find(key);
    return entry != outcomes_.end() && entry->second.epoch == epoch ? &entry->second : nullptr;
  }
  // A full table starts again.
  void add(const std::string& key, Outcome outcome) {
    if (outcomes_.size() >= kMaxEntries) outcomes_.clear();
    outcomes_.insert_or_assign(key, std::move(outcome));
  }

private:
  static constexpr std::size_t kMaxEntries = 20000;

  boost::unordered_flat_map<std::string, Outcome> outcomes_;
};

} // namespace weir::child
