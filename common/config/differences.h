// How pgweir will behave differently from the program that a configuration was written for, as
// --check-config lists it. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "common/config/loader.h"

namespace weir::config {

inline constexpr std::string_view kPgpoolDialectHint =
    "if this file was written for Pgpool-II, add the line \"dialect = pgpool\".";

struct Difference {
  std::string text;
  // The line that comes closest to the other program's behavior; empty if no setting does.
  std::string restoring_line;
};

// Those that apply to this configuration, the most dangerous first. One that has a restoring line
// is left out if the file already chooses a value for that parameter. Empty for pgweir's own files.
std::vector<Difference> find_differences(const Config& config);

// For a configuration with errors: whether it would load with the line `dialect = pgpool`.
bool loads_as_pgpool_file(const LoadRequest& request, const ReadFile& read);

// The list for a terminal. For a file of pgweir's own it is empty, or a hint at `dialect` if the
// file sets parameters that only Pgpool-II uses.
std::string differences_report(const Config& config);

} // namespace weir::config
