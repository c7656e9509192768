// The first stage of one database's lookups in one child: it decides whether a quick lookup is
// worth trying, and which of the wanted names that lookup has answered. The caller runs the query.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "analysis/catalog/quick_lookup.h"

namespace weir::child {

class QuickStage {
public:
  // It has a fact while the tables that any child has loaded are valid. No table has this name.
  static const lb::Missing& marker();

  // The query, or nothing if the full lookup has to run. The tables are loaded at most once in each
  // `base_epoch` of the database, so that a full table of facts causes no repetition.
  std::optional<std::string> begin(std::span<const lb::Missing> wanted, std::uint64_t base_epoch,
                                   bool has_marker);

  struct Outcome {
    std::vector<lb::CatalogFact> facts;
    // A session that writes one of these tables will want it again.
    std::vector<lb::Missing> answered;
  };
  // `rows` is empty if the query has failed. The full lookup then isolates and reports the cause.
  Outcome finish(std::span<const lb::CatalogRow> rows);

private:
  std::vector<lb::Missing> asked_;
  lb::QuickTables tables_ = lb::QuickTables::Skip;
  std::uint64_t base_epoch_ = 0;   // of the last query
  std::uint64_t loaded_epoch_ = 0; // the base epoch in which the tables were loaded
  bool has_left_names_ = false;    // for the full lookup
};

} // namespace weir::child
