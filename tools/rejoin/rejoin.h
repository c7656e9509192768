// `pgweir rejoin`: makes the PostgreSQL server on this machine a standby of the current primary.
#pragma once

#include <string>
#include <vector>

namespace weir::rejoin {

// `arguments` are those after the word "rejoin". Returns the exit status: 0 for success, 1 for a
// failure, 2 for a refusal that has changed nothing, and 3 if the standby does not stream.
int run_rejoin(const std::vector<std::string>& arguments);

} // namespace weir::rejoin
