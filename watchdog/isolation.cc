#include "watchdog/isolation.h"

#include <algorithm>

namespace weir::watchdog {
namespace {

// The store needs some 2 s for a new leader of its own: no client gets an error for that.
constexpr Milliseconds kDoubt{5000};

} // namespace

bool nobody_decides(const Outlook& outlook) {
  const auto count = std::ssize(outlook.members);
  const auto running = count - std::ranges::count(outlook.members, StoreMember::Gone);
  const bool is_expected = outlook.was_down || count - outlook.stopped <= count / 2;
  const bool down = count > 0 && running <= (is_expected ? count / 2 : 0);
  return (down || outlook.all_lost_store) && 2 * outlook.nodes_up > outlook.nodes;
}

Passage passage(IsolationMode mode, Milliseconds lost, const Outlook& outlook) {
  if (lost < Milliseconds::zero() || mode == IsolationMode::Serve || nobody_decides(outlook))
    return Passage::All;
  if (lost < kDoubt) return Passage::Held;
  return mode == IsolationMode::ReadOnly ? Passage::Reads : Passage::None;
}

} // namespace weir::watchdog
