#include "child/runtime/shared_rows.h"

#include <unistd.h>

#include "common/base/clock.h"
#include "common/shmem/mapping.h"

namespace weir::child {

void SharedRows::started() {
  shmem::ChildRow& row = own_row();
  row.started_at = epoch_seconds(wall_now());
  row.pid = getpid();
  row.state = shmem::ChildState::Running;
}

bool SharedRows::has_spare_slot() const {
  for (int slot = 0; slot < context_.mapping->children(); ++slot) {
    if (context_.mapping->child_row(slot).state == shmem::ChildState::Empty) return true;
  }
  return false;
}

void SharedRows::set_clients(std::size_t clients) {
  own_row().clients.store(static_cast<std::uint32_t>(clients), std::memory_order_relaxed);
}

void SharedRows::set_waiting(std::size_t waiting) {
  own_row().waiting.store(static_cast<std::uint32_t>(waiting), std::memory_order_relaxed);
}

void SharedRows::set_asleep(std::size_t asleep) {
  own_row().asleep.store(static_cast<std::uint32_t>(asleep), std::memory_order_relaxed);
}

void SharedRows::set_unauthenticated(std::size_t clients) {
  own_row().unauthenticated = static_cast<std::uint32_t>(clients);
}

std::int64_t SharedRows::authenticated_clients() const {
  std::int64_t sum = 0;
  for (int slot = 0; slot < context_.mapping->children(); ++slot) {
    const shmem::ChildRow& row = context_.mapping->child_row(slot);
    const std::int64_t unauthenticated = row.unauthenticated;
    sum += row.clients - unauthenticated;
  }
  return sum;
}

SharedRows::Clients SharedRows::count_clients(std::string_view database,
                                              std::string_view user) const {
  shmem::SessionRow names; // truncated like those in the rows
  names.database.assign(database);
  names.user.assign(user);
  const auto database_key = shmem::ClientCounts::database_key(names.database.view());
  const auto user_key = shmem::ClientCounts::user_key(names.user.view());
  shmem::Mapping& mapping = *context_.mapping;
  Clients clients;
  for (int child = 0; child < mapping.children(); ++child) {
    if (mapping.child_row(child).clients == 0) continue; // reading would allocate its pages
    const auto of_database = mapping.client_counts(child).count(database_key);
    const auto of_user = mapping.client_counts(child).count(user_key);
    if (of_database && of_user) {
      clients.of_database += *of_database;
      clients.of_user += *of_user;
      continue;
    }
    shmem::SessionRow row;
    for (const shmem::SessionSlot& slot : mapping.used_session_rows(child)) {
      if (!slot.read(row) || !row.in_use) continue;
      if (row.database.view() == names.database.view()) ++clients.of_database;
      if (row.user.view() == names.user.view()) ++clients.of_user;
    }
  }
  return clients;
}

// The names of a session do not change while its row is in use.
void SharedRows::update_counts(int slot, const shmem::SessionRow& row) {
  const auto index = static_cast<std::size_t>(slot);
  if (counted_.size() <= index) counted_.resize(index + 1);
  std::optional<Counted>& counted = counted_[index];
  shmem::ClientCounts& counts = context_.mapping->client_counts(context_.slot);
  if (row.in_use && !counted) {
    counted = Counted{counts.add(shmem::ClientCounts::database_key(row.database.view())),
                      counts.add(shmem::ClientCounts::user_key(row.user.view()))};
  } else if (!row.in_use && counted) {
    counts.remove(counted->database);
    counts.remove(counted->user);
    counted.reset();
  }
}

void SharedRows::publish_session(int slot, const shmem::SessionRow& row) {
  update_counts(slot, row);
  if (slot >= context_.mapping->plan().sessions_per_child) return;
  shmem::ChildRow& child = own_row();
  const auto used = static_cast<std::uint32_t>(slot + 1);
  if (child.session_slots.load(std::memory_order_relaxed) < used)
    child.session_slots.store(used, std::memory_order_relaxed);
  context_.mapping->session_row(context_.slot, slot).publish(row);
}

void SharedRows::publish_phase(int slot, char status, std::uint8_t state) {
  if (slot >= context_.mapping->plan().sessions_per_child) return;
  context_.mapping->session_row(context_.slot, slot).set_live(status, state);
}

void SharedRows::forget_session(int slot) {
  update_counts(slot, {});
  if (slot < context_.mapping->plan().sessions_per_child)
    context_.mapping->session_row(context_.slot, slot).publish(shmem::SessionRow{});
}

void SharedRows::note_latency(int node, std::int64_t sample) {
  auto& latency = own_row().latency.at(static_cast<std::size_t>(node));
  latency.store(lb::smoothed_latency(latency.load(std::memory_order_relaxed), sample),
                std::memory_order_relaxed);
}

void SharedRows::set_statements(int node, int count) {
  shmem::ChildRow& row = own_row();
  row.statements.at(static_cast<std::size_t>(node)).store(count, std::memory_order_relaxed);
}

int SharedRows::statements_elsewhere(int node) const {
  int sum = 0;
  for (int slot = 0; slot < context_.mapping->children(); ++slot) {
    const auto& counts = context_.mapping->child_row(slot).statements;
    if (slot != context_.slot)
      sum += counts.at(static_cast<std::size_t>(node)).load(std::memory_order_relaxed);
  }
  return sum;
}

void SharedRows::read_loads(int nodes, lb::NodeLoads& loads) const {
  for (std::size_t id = 0; id < static_cast<std::size_t>(nodes); ++id) {
    std::uint64_t connections = 0;
    std::uint64_t latency = 0;
    std::uint64_t measured = 0;
    for (int slot = 0; slot < context_.mapping->children(); ++slot) {
      const shmem::ChildRow& row = context_.mapping->child_row(slot);
      connections += row.connections[id].load(std::memory_order_relaxed);
      const std::uint32_t own = row.latency[id].load(std::memory_order_relaxed);
      latency += own;
      measured += own > 0 ? 1U : 0U;
    }
    loads.connections[id] = static_cast<std::uint32_t>(connections);
    loads.latency[id] = measured > 0 ? static_cast<std::uint32_t>(latency / measured) : 0;
  }
}

shmem::NodeCounts& SharedRows::counts(int node) {
  return context_.mapping->counts(context_.slot, node);
}

void SharedRows::use_node(int node) {
  const auto index = static_cast<std::size_t>(node);
  if (!node_seen_.test(index) && node != shmem::kDirectNode) {
    node_seen_.set(index);
    context_.mapping->status().newly_used[index] = true;
    context_.wake_parent();
  }
}

} // namespace weir::child
