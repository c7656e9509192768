#include "child/login_ids.h"

#include <algorithm>

#include "common/base/log.h"
#include "common/shmem/mapping.h"

namespace weir::child {
namespace {

// Clients share the last ID when the table is full. It identifies none of them.
constexpr std::uint32_t kSharedPeerIndex = shmem::PeerIdTable::kSize;
static_assert(kSharedPeerIndex + 1 == kIdsPerPeer);

} // namespace

CancelKey& LoginIds::at(int slot) {
  const auto index = static_cast<std::size_t>(slot);
  if (keys_.size() <= index) keys_.resize(index + 1);
  return keys_[index];
}

CancelKey LoginIds::assign(int slot) {
  const CancelKey key = runtime_.config().peer_id > 0 ? next_peer_key() : next_local_key();
  return at(slot) = key;
}

CancelKey LoginIds::next_local_key() {
  shmem::Mapping& mapping = *runtime_.context().mapping;
  const int child = runtime_.context().slot;
  // Each instance starts elsewhere, so an ID is unlikely to exist on two proxies.
  const auto start = static_cast<std::uint32_t>(mapping.status().instance_id.load());
  while (true) {
    const std::uint64_t login = mapping.logins(child)++;
    const std::uint32_t id = local_id(start + login, child, mapping.children());
    const bool wrapped = login >= ids_per_child(mapping.children());
    if (!wrapped || find_id(id) < 0) return {id, static_cast<std::uint32_t>(secrets_.next())};
  }
}

CancelKey LoginIds::next_peer_key() {
  const auto index = runtime_.context().mapping->peer_ids().acquire(runtime_.context().slot);
  if (!index && shortages_.happened(monotonic_now())) {
    log::warning("all {} process IDs of this peer_id are in use: pg_cancel_backend() and "
                 "pg_terminate_backend() cannot reach further clients",
                 shmem::PeerIdTable::kSize);
  }
  return peer_key(index.value_or(kSharedPeerIndex), static_cast<std::uint32_t>(secrets_.next()),
                  static_cast<int>(runtime_.config().peer_id));
}

std::optional<std::uint32_t> LoginIds::table_index(CancelKey key) const {
  const std::uint32_t index = peer_index(key.pid);
  if (runtime_.config().peer_id == 0 || index >= kSharedPeerIndex) return std::nullopt;
  return index;
}

void LoginIds::adopt(int slot, CancelKey key) {
  at(slot) = key;
  if (const auto index = table_index(key))
    runtime_.context().mapping->peer_ids().adopt(*index, runtime_.context().slot);
}

void LoginIds::release(int slot) {
  if (const auto index = table_index(std::exchange(at(slot), {})))
    runtime_.context().mapping->peer_ids().release(*index);
}

int LoginIds::find(CancelKey key) const {
  const bool has_hops = runtime_.config().peer_id > 0;
  const auto it = std::ranges::find_if(
      keys_, [&](CancelKey one) { return has_hops ? is_same_client(one, key) : one == key; });
  return it != keys_.end() && key.pid != 0 ? static_cast<int>(it - keys_.begin()) : -1;
}

int LoginIds::find_id(std::uint32_t login_id) const {
  if (!is_login_id(login_id) || (runtime_.config().peer_id > 0 && !table_index({login_id, 0})))
    return -1;
  const auto it = std::ranges::find(keys_, login_id, &CancelKey::pid);
  return it != keys_.end() ? static_cast<int>(it - keys_.begin()) : -1;
}

} // namespace weir::child
