// Statistics and readable excerpts of a recorded history.
#pragma once

#include <string>

#include "test/history/judge.h"
#include "test/history/run.h"

namespace weir::test::history {

// The fraction that standbys served of the reads through a proxy that do not need the primary.
double standby_share(const History& history);

// Totals, and the standbys' share for each access path.
std::string summary(const Recording& recording, const Verdict& verdict);

// The first anomalies of each kind, with their operations and the preceding faults.
std::string describe_anomalies(const Recording& recording, const Verdict& verdict);

// One line for each error that no injected fault explains.
std::string unexpected_errors(const Recording& recording);

} // namespace weir::test::history
