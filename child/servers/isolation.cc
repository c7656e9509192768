#include "child/servers/isolation.h"

#include <algorithm>
#include <utility>

namespace weir::child {

using shmem::Passage;

namespace {
constexpr Milliseconds kLook{100};
}

Passage passage_at(const shmem::WatchdogBoard& board, std::int64_t now_ms) {
  const std::int64_t until = board.in_touch_until_ms.load(std::memory_order_relaxed);
  return until == 0 || now_ms < until ? Passage::All
                                      : board.passage.load(std::memory_order_relaxed);
}

void let_through(shmem::NodeView& view, Passage passage) {
  if (passage == Passage::Held) view.held = true;
  if (passage != Passage::Reads && passage != Passage::None) return;
  const bool unweighted = std::none_of(view.nodes.begin(), view.nodes.begin() + view.count,
                                       [](const shmem::Node& node) { return node.weight > 0; });
  for (int id = 0; id < view.count; ++id) {
    shmem::Node& node = view.nodes[static_cast<std::size_t>(id)];
    const bool readable = node.role == shmem::NodeRole::Standby && id != view.primary;
    if (passage == Passage::Reads && readable && unweighted) node.weight = 1;
    if (node.status == shmem::NodeStatus::Unused || (passage == Passage::Reads && readable))
      continue;
    node.status = shmem::NodeStatus::Down;
    node.holds_place = false;
    node.reason.assign("this pgweir instance is isolated from its watchdog cluster");
  }
  view.primary = -1;
}

Isolation::Isolation(EventLoop& loop, shmem::Mapping& mapping, std::function<void()> changed)
    : mapping_(mapping), changed_(std::move(changed)), end_(loop, [this] { look(); }) {}

void Isolation::look() {
  const shmem::WatchdogBoard& board = mapping_.watchdog();
  const std::int64_t until = board.in_touch_until_ms.load(std::memory_order_relaxed);
  if (until == 0) return;
  const std::int64_t now = monotonic_milliseconds(monotonic_now());
  // Behind the end this process looks by itself: a touch that is renewed late is no news to the
  // watchdog, which wakes nobody for it.
  end_.arm(until > now ? Milliseconds(until - now) : kLook);
  if (std::exchange(passage_, passage_at(board, now)) != passage_) changed_();
}

} // namespace weir::child
