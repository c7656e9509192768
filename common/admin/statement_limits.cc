#include "common/admin/statement_limits.h"

#include <map>

#include "common/config/statement_limits.h"

namespace weir::admin {

std::vector<EffectiveLimit> effective_limits(const config::Config& config,
                                             const shmem::PoolerState& state) {
  std::map<std::uint64_t, EffectiveLimit> limits;
  for (const std::string& entry : config.statement_limits) {
    if (const auto limit = config::parse_statement_limit(entry))
      limits[limit->fingerprint] = {limit->fingerprint, limit->calls, false};
  }
  for (const shmem::StatementOverride& one : state.statement_limits) {
    if (one.fingerprint != 0) limits[one.fingerprint] = {one.fingerprint, one.calls, true};
  }
  std::vector<EffectiveLimit> sorted;
  sorted.reserve(limits.size());
  for (const auto& [fingerprint, limit] : limits) sorted.push_back(limit);
  return sorted;
}

} // namespace weir::admin
