#include "watchdog/isolation.h"

#include <algorithm>

namespace weir::watchdog {
namespace {

// The store needs some 2 s for a new leader of its own: no client gets an error for that.
constexpr Milliseconds kDoubt{5000};

} // namespace

bool nobody_decides(const Outlook& outlook) {
  const auto& members = outlook.members;
  const bool all_gone = !members.empty() &&
                        std::all_of(members.begin(), members.end(),
                                    [](StoreMember member) { return member == StoreMember::Gone; });
  return all_gone && 2 * outlook.nodes_up > outlook.nodes;
}

Passage passage(IsolationMode mode, Milliseconds lost, const Outlook& outlook) {
  if (lost < Milliseconds::zero() || mode == IsolationMode::Serve || nobody_decides(outlook))
    return Passage::All;
  if (lost < kDoubt) return Passage::Held;
  return mode == IsolationMode::ReadOnly ? Passage::Reads : Passage::None;
}

} // namespace weir::watchdog
