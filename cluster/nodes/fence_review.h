// Keeps a check from before a fence from lifting it. Another member may have seen the node
// writable while this one's latest check still shows a standby that streams. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <optional>

#include "common/shmem/views/node_view.h"

namespace weir::cluster {

class FenceReview {
public:
  // Call it whenever the node table may have changed. True if the node was fenced since the last
  // call, and should be checked. Times are monotonic.
  bool note(int node, bool is_fenced, std::int64_t now_ms) {
    std::optional<std::int64_t>& since = fenced_at_ms_.at(static_cast<std::size_t>(node));
    const bool is_new = is_fenced && !since;
    if (is_new) since = now_ms;
    if (!is_fenced) since.reset();
    return is_new;
  }
  bool follows_fence(int node, std::int64_t checked_at_ms) const {
    const std::optional<std::int64_t>& since = fenced_at_ms_.at(static_cast<std::size_t>(node));
    return !since || checked_at_ms >= *since;
  }

private:
  std::array<std::optional<std::int64_t>, shmem::kMaxNodes> fenced_at_ms_{};
};

} // namespace weir::cluster
