// The statement limits in effect: those of statement_limits, overridden by LIMIT STATEMENT. Pure.
#pragma once

#include <cstdint>
#include <vector>

#include "common/admin/rowset.h"
#include "common/config/config.h"
#include "common/shmem/pooler_state.h"

namespace weir::admin {

struct EffectiveLimit {
  std::uint64_t fingerprint = 0;
  std::int32_t calls = 0; // or shmem::StatementOverride::kNone
  bool from_console = false;
  bool operator==(const EffectiveLimit&) const = default;
};

// Sorted by fingerprint. Of two entries in the configuration, the later counts.
std::vector<EffectiveLimit> effective_limits(const config::Config& config,
                                             const shmem::PoolerState& state);

} // namespace weir::admin
