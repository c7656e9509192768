#include "health/orphans.h"

#include <algorithm>

#include "common/shmem/mapping.h"

namespace weir::health {
namespace {

constexpr std::size_t kPidsInQuestion = 500;
constexpr std::size_t kEndedAtOnce = 10;

bool has(const std::vector<std::int32_t>& numbers, std::int32_t number) {
  return std::ranges::find(numbers, number) != numbers.end();
}

} // namespace

bool orphan_gone(const ledger::Orphan& orphan, const ProbeAnswer& answer, std::int64_t now_ms) {
  const std::int64_t age = now_ms - orphan.since_ms;
  if (orphan.backend_pid == 0) return age >= kUnknownPidMs;
  if (!answer.living) return age >= kUnseenMs;
  // Asked after its child was gone: an answer of before says nothing.
  const bool asked = has(answer.pids, orphan.backend_pid) &&
                     monotonic_milliseconds(answer.asked) >= orphan.since_ms;
  return asked && !has(*answer.living, orphan.backend_pid);
}

std::vector<int> Orphans::nodes() const {
  std::vector<int> nodes;
  for (const ledger::Orphan& orphan : context_.ledger->orphans()) {
    if (!has(nodes, orphan.node)) nodes.push_back(orphan.node);
  }
  return nodes;
}

void Orphans::add_questions(int node, ProbeTarget& target) const {
  const std::int64_t now = monotonic_milliseconds(monotonic_now());
  for (const ledger::Orphan& orphan : context_.ledger->orphans()) {
    if (orphan.node != node || orphan.backend_pid <= 0) continue;
    if (target.pids.size() < kPidsInQuestion) target.pids.push_back(orphan.backend_pid);
    const std::int64_t age = now - orphan.since_ms;
    if (age >= kEndAfterMs && target.end.size() < kEndedAtOnce)
      target.end.emplace_back(orphan.backend_pid, age);
  }
}

void Orphans::answered(int node, const ProbeAnswer& answer) {
  const std::int64_t now = monotonic_milliseconds(monotonic_now());
  for (const ledger::Orphan& orphan : context_.ledger->orphans()) {
    if (orphan.node != node) continue;
    context_.mapping->pending_writes().extend_orphans(now);
    if (!orphan_gone(orphan, answer, now)) continue;
    const ledger::Wakes wakes = context_.ledger->free_orphan(orphan.slot, orphan.lease, now);
    for (int i = 0; i < wakes.count; ++i) context_.child_wake(wakes.children[i]).notify();
  }
}

} // namespace weir::health
