// How the recent reads were divided among the nodes. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>

#include "common/shmem/counters/statement_counts.h"

namespace weir::monitor {

// Shorter than kWindowSeconds, because the shares change within seconds.
inline constexpr std::int64_t kSplitSeconds = 10;

struct DiversionText {
  std::string_view code;
  std::string_view explanation;
};
// By shmem::Diversion.
inline constexpr std::array<DiversionText, shmem::kDiversions> kDiversionTexts = {{
    {"lag", "replication lag made other nodes quicker"},
    {"slow", "it answers much more slowly than other nodes"},
    {"recovering", "it is returning gradually after being slow or out of service"},
    {"no_connection", "it had no free connection, or refused one"},
}};

struct Shortfall {
  double ratio = 0;    // of the node's reads that ran elsewhere
  DiversionText cause; // the most frequent
};

// Of one node.
struct RecentReads {
  std::uint64_t served = 0; // SELECT statements
  std::array<std::uint64_t, shmem::kDiversions> diverted{};

  RecentReads since(const RecentReads& earlier) const;
  // Nothing if the node has had about what its weight gives it.
  std::optional<Shortfall> shortfall() const;
};

struct ReplayWaits {
  std::uint64_t count = 0;
  std::uint64_t total_us = 0;
};

} // namespace weir::monitor
