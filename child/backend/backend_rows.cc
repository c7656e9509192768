#include "child/backend/backend_rows.h"

#include <netinet/in.h>
#include <netinet/tcp.h>

#include <utility>

#include "child/backend/backend.h"
#include "common/shmem/mapping.h"

namespace weir::child {

void BackendRows::register_backend(Backend& backend) {
  if (!free_rows_.empty()) {
    backend.row = free_rows_.back();
    free_rows_.pop_back();
  } else if (std::ssize(backends_) < context_.mapping->plan().backends_per_child) {
    backend.row = static_cast<int>(backends_.size());
    backends_.emplace_back();
    context_.mapping->child_row(context_.slot)
        .backend_slots.store(static_cast<std::uint32_t>(backends_.size()),
                             std::memory_order_relaxed);
  }
  if (backend.row < 0) return;
  backends_[static_cast<std::size_t>(backend.row)] = &backend;
  count_connection(backend, true);
}

void BackendRows::count_connection(Backend& backend, bool in_use) {
  if (backend.counted == in_use) return;
  backend.counted = in_use;
  auto& count = context_.mapping->child_row(context_.slot)
                    .connections.at(static_cast<std::size_t>(backend.node()));
  const std::uint32_t before = count.load(std::memory_order_relaxed);
  count.store(in_use ? before + 1 : before - 1, std::memory_order_relaxed);
}

void BackendRows::publish_backend(Backend& backend) {
  if (backend.row < 0) return;
  count_connection(backend, backend.state() != BackendState::Idle &&
                                backend.state() != BackendState::Closing);
  auto& slot = context_.mapping->backend_row(context_.slot, backend.row);
  shmem::BackendRow row;
  slot.read(row);
  const bool was_busy = row.in_use && row.client_connected;
  if (!row.in_use) row.created_at = epoch_seconds(wall_now());
  row.in_use = true;
  row.connected_ms = monotonic_milliseconds(backend.connected_at);
  row.node = backend.node();
  row.pid = backend.pid;
  row.tls = backend.tls() != nullptr;
  row.uses = backend.uses;
  row.session = backend.session_slot;
  row.client_connected = backend.state() == BackendState::Busy;
  if (row.client_connected && !was_busy) row.client_since = epoch_seconds(wall_now());
  if (!row.client_connected && was_busy) row.client_until = epoch_seconds(wall_now());
  row.database.assign(backend.key().database);
  row.user.assign(backend.key().user);
  slot.publish(row);
}

void BackendRows::note_lent(Backend& backend) {
  count_connection(backend, backend.state() == BackendState::Busy);
  if (!std::exchange(backend.row_is_old, true)) old_rows_.push_back(&backend);
}

void BackendRows::publish_old_rows() {
  for (Backend* backend : old_rows_) {
    backend->row_is_old = false;
    publish_backend(*backend);
  }
  old_rows_.clear();
}

void BackendRows::probe_connections(int node) const {
  for (const Backend* backend : backends_) {
    if (backend == nullptr || backend->node() != node) continue;
    for (const auto& [option, value] : {std::pair(TCP_KEEPIDLE, 2), std::pair(TCP_KEEPINTVL, 2),
                                        std::pair(TCP_USER_TIMEOUT, 10000)})
      ::setsockopt(backend->fd(), IPPROTO_TCP, option, &value, sizeof value);
  }
}

bool BackendRows::has_connection(const BackendKey& key, int node, Among among,
                                 std::int64_t since_ms) const {
  shmem::BackendRow wanted; // the rows hold truncated names
  wanted.database.assign(key.database);
  wanted.user.assign(key.user);
  for (int child = 0; child < context_.mapping->children(); ++child) {
    for (const shmem::BackendSlot& slot : context_.mapping->used_backend_rows(child)) {
      shmem::BackendRow row;
      if (!slot.read(row) || !row.in_use || row.pid == 0 || (node >= 0 && row.node != node))
        continue;
      if (row.connected_ms < since_ms) continue;
      if (among == Among::Obtainable && row.tls && child != context_.slot) continue;
      if (row.database.view() == wanted.database.view() && row.user.view() == wanted.user.view())
        return true;
    }
  }
  return false;
}

void BackendRows::forget_backend(Backend& backend) {
  if (std::exchange(backend.row_is_old, false)) std::erase(old_rows_, &backend);
  if (backend.row < 0) return;
  count_connection(backend, false);
  context_.mapping->backend_row(context_.slot, backend.row).publish(shmem::BackendRow{});
  backends_[static_cast<std::size_t>(backend.row)] = nullptr;
  free_rows_.push_back(backend.row);
  backend.row = -1;
}

} // namespace weir::child
