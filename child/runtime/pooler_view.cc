#include "child/runtime/pooler_view.h"

namespace weir::child {

std::optional<Kills> PoolerView::refresh() {
  const std::int64_t seen = state_->changed_at;
  if (mapping_.status().pooler_changed_at.load(std::memory_order_acquire) <= seen ||
      !mapping_.pooler().read(*state_))
    return std::nullopt;
  Kills kills;
  kills.all = state_->all.killed_at > seen;
  for (const shmem::DatabaseControl& database : state_->databases()) {
    if (database.killed_at > seen) kills.databases.emplace(database.name.view());
  }
  for (const auto& kill : state_->client_kills) {
    if (kill.at > seen) kills.clients.insert(kill.client);
  }
  for (const auto& cancel : state_->cancels) {
    if (cancel.at > seen) kills.cancels.push_back(cancel);
  }
  return kills;
}

} // namespace weir::child
