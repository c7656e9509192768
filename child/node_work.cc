#include "child/node_work.h"

#include "common/shmem/mapping.h"

namespace weir::child {
namespace {

constexpr Milliseconds kSwitchoverPoll{5}; // writes are waiting
constexpr Milliseconds kDrainPoll{20};

void add_client(shmem::ClientList& list, const NodeChanges& session, const Backend& backend) {
  if (list.count < list.names.size()) list.names.at(list.count).assign(session.describe(backend));
  ++list.count;
}

} // namespace

struct NodeWorkReporter::WorkCount {
  shmem::ClientList awaited;
  shmem::ClientList abandoned;
  std::int32_t server_pid = 0;
  std::uint32_t pinned = 0;
  std::uint32_t lock_holders = 0;

  // `busy` is the session's connection to the node, if it has work there.
  void add(const NodeChanges& session, const Backend* busy, int node) {
    if (const Backend* anchor = session.abandoned_anchor()) add_client(abandoned, session, *anchor);
    const Backend* holder = session.lock_holder();
    if (busy == nullptr && holder != nullptr && holder->node() == node) {
      if (session.takes_turn()) {
        busy = holder;
      } else {
        ++lock_holders;
      }
    }
    if (busy == nullptr) return;
    if (awaited.count == 0) server_pid = busy->pid;
    add_client(awaited, session, *busy);
  }
  bool is_busy() const { return awaited.count > 0 || lock_holders > 0; }
  void publish(shmem::ChildRow& row, int node) const {
    shmem::NodeWork& work = row.work.at(static_cast<std::size_t>(node));
    work.clients.store(awaited.count, std::memory_order_relaxed);
    work.is_busy = is_busy();
    work.server_pid.store(server_pid, std::memory_order_relaxed);
    work.pinned.store(pinned, std::memory_order_relaxed);
  }
};

void NodeWorkReporter::update() {
  shmem::ChildRow& row = runtime_.context().mapping->child_row(runtime_.context().slot);
  const bool blocks_switchover = report_switchover(row);
  const bool blocks_drain = report_drains(row);
  row.work_epoch.store(cluster_.nodes().epoch, std::memory_order_release);
  if (blocks_switchover || blocks_drain)
    poll_.arm(blocks_switchover ? kSwitchoverPoll : kDrainPoll);
}

bool NodeWorkReporter::report_switchover(shmem::ChildRow& row) {
  const shmem::NodeView& nodes = cluster_.nodes();
  // The other members of a watchdog cluster see a switchover as the loss of the primary.
  const bool by_another_member = nodes.primary < 0 && runtime_.config().use_watchdog;
  if (!nodes.held && !by_another_member) return false;
  const int node = cluster_.withheld_primary();
  WorkCount count;
  sessions_.for_each([&](ClientSession& session) {
    count.add(session.node_changes(), session.node_changes().switchover_blocker(), node);
  });
  // For a drain, report_drains() fills the row.
  const bool is_switched = node >= 0 && node != cluster_.drained_primary();
  if (is_switched ? report_primary(row, node, count) : count.is_busy()) return true;
  if (node < 0) cluster_.hold_lock_holders();
  row.quiet_epoch.store(nodes.epoch, std::memory_order_release);
  runtime_.context().wake_parent();
  return false;
}

bool NodeWorkReporter::report_drains(shmem::ChildRow& row) {
  const shmem::NodeView& nodes = cluster_.nodes();
  bool busy = false;
  for (int id = 0; id < nodes.count; ++id) {
    if (!nodes.at(id).drain.active()) continue;
    WorkCount count;
    sessions_.for_each([&](const ClientSession& session) {
      count.add(session.node_changes(), session.node_changes().busy_on(id), id);
      if (session.node_changes().is_pinned_to(id)) ++count.pinned;
    });
    if (id == cluster_.drained_primary()) {
      busy |= report_primary(row, id, count);
    } else {
      count.publish(row, id);
      busy |= count.is_busy();
    }
  }
  return busy;
}

bool NodeWorkReporter::report_primary(shmem::ChildRow& row, int node, WorkCount count) {
  if (count.awaited.count == 0 && (count.lock_holders == 0 || !may_have_work_elsewhere(node))) {
    cluster_.hold_lock_holders();
    count.lock_holders = 0;
  }
  row.awaited.publish(count.awaited);
  row.abandoned.publish(count.abandoned);
  count.publish(row, node);
  return count.is_busy();
}

bool NodeWorkReporter::may_have_work_elsewhere(int node) const {
  shmem::Mapping& mapping = *runtime_.context().mapping;
  for (int slot = 0; slot < mapping.children(); ++slot) {
    const shmem::ChildRow& row = mapping.child_row(slot);
    if (slot == runtime_.context().slot || row.pid == 0) continue;
    const bool has_counted = row.work_epoch >= cluster_.nodes().epoch;
    if (!has_counted || row.work.at(static_cast<std::size_t>(node)).clients > 0) return true;
  }
  return false;
}

} // namespace weir::child
