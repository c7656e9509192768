// What the standbys alone show about the primary's commits while the primary cannot be sampled.
// Pure. Times are in microseconds.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/shmem/views/flush_history.h"

namespace weir::health {

using shmem::PrimarySample;
using shmem::ReplaySample;

// The standbys that commits wait for, as the primary last listed them. Empty if a commit can be
// acknowledged without any, or if pgweir may not read the list.
// These are application names; several standbys can have the same.
using SynchronousStandbys = std::vector<std::string>;

struct OutageStandby {
  ReplaySample sample;   // the latest; all zeros if the server did not answer
  bool promoted = false; // it is not in recovery
  // Its application name if it was streaming when the primary was last seen; otherwise empty.
  std::string name;
};

struct OutagePositions {
  std::int64_t at_us = 0;          // every standby that answers has been asked since then
  std::uint64_t most_replayed = 0; // by any of them
  // The end of the WAL that any of them has received, or that the primary had reported as flushed.
  std::uint64_t known_end = 0;
  // Empty if that WAL has every commit that was acknowledged before `at_us`, and a standby has
  // received it. Otherwise the reason, as a clause for the log. The text is static.
  std::string_view unmet_condition = "not every standby has reported its WAL position";
};

// `flushed`: the primary's last sampled flush position.
OutagePositions judge_outage(std::span<const OutageStandby> standbys,
                             const SynchronousStandbys& synchronous, std::uint64_t flushed);

// The name under which a WAL receiver with this connection string appears on its primary.
std::string receiver_name(const std::string& conninfo);

} // namespace weir::health
