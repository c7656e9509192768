#include "child/console/node_asker.h"

#include <utility>

#include "common/shmem/mapping.h"

namespace weir::child {
namespace {

constexpr Milliseconds kAskRetry{10};

} // namespace

NodeAsker::NodeAsker(Runtime& runtime) : runtime_(runtime) {
  timer_.set(runtime.loop(), [this] { look(); });
}

bool NodeAsker::ask(const shmem::NodeRequest& request, const void* owner, Done done) {
  shmem::Mapping& mapping = *runtime_.context().mapping;
  const int slot = runtime_.context().slot;
  const auto ticket = mapping.node_requests(slot).ask(request);
  if (!ticket) return false;
  waiting_.push_back({*ticket, owner, std::move(done)});
  untold_ = true;
  look();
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
  if (untold_ && mapping.requests(slot).push({shmem::Request::Kind::NodeAsked, -1})) {
    untold_ = false;
    runtime_.context().wake_parent();
  }
  if (untold_) timer_.arm(kAskRetry); // the ring is full
  for (auto& [done, outcome] : told) done(outcome);
}

} // namespace weir::child
