#include "child/console/node_asker.h"

#include <utility>

#include "common/shmem/mapping.h"

namespace weir::child {

bool NodeAsker::ask(const shmem::NodeRequest& request, const void* owner, Done done) {
  shmem::Mapping& mapping = *runtime_.context().mapping;
  const int slot = runtime_.context().slot;
  const auto ticket = mapping.node_requests(slot).ask(request);
  if (!ticket) return false;
  waiting_.push_back({*ticket, owner, std::move(done)});
  runtime_.context().wake_parent();
  return true;
}

void NodeAsker::withdraw(const void* owner) {
  for (Waiting& one : waiting_) {
    if (one.owner == owner) one.done = nullptr;
  }
}

void NodeAsker::look() {
  if (waiting_.empty()) return;
  shmem::Mapping& mapping = *runtime_.context().mapping;
  const int slot = runtime_.context().slot;
  std::vector<std::pair<Done, shmem::NodeOutcome>> told;
  std::erase_if(waiting_, [&](Waiting& one) {
    const auto outcome = mapping.node_requests(slot).outcome(one.ticket);
    if (outcome && one.done) told.emplace_back(std::move(one.done), *outcome);
    return outcome.has_value();
  });
  for (auto& [done, outcome] : told) done(outcome);
}

} // namespace weir::child
