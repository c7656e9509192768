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

struct WorkCount {
  shmem::ClientList awaited;
  shmem::ClientList abandoned;
  std::int32_t server_pid = 0;
  std::uint32_t pinned = 0;

  // `busy` is the session's connection that the parent must wait for, or null.
  void add(const NodeChanges& session, const Backend* busy) {
    if (const Backend* anchor = session.abandoned_anchor()) add_client(abandoned, session, *anchor);
    if (busy == nullptr) return;
    if (awaited.count == 0) server_pid = busy->pid;
    add_client(awaited, session, *busy);
  }
  void publish(shmem::ChildRow& row, int node, bool is_primary) const {
    shmem::NodeWork& work = row.work.at(static_cast<std::size_t>(node));
    work.clients.store(awaited.count, std::memory_order_relaxed);
    work.server_pid.store(server_pid, std::memory_order_relaxed);
    work.pinned.store(pinned, std::memory_order_relaxed);
    if (!is_primary) return;
    row.awaited.publish(awaited);
    row.abandoned.publish(abandoned);
  }
};

} // namespace

NodeWorkReporter::NodeWorkReporter(Runtime& runtime, const Cluster& cluster, SessionTable& sessions)
    : runtime_(runtime), cluster_(cluster), sessions_(sessions) {
  poll_.set(runtime.loop(), [this] { update(); });
}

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
  WorkCount count;
  sessions_.for_each([&](ClientSession& session) {
    count.add(session.node_changes(), session.node_changes().switchover_blocker());
  });
  if (nodes.primary >= 0) count.publish(row, nodes.primary, true);
  if (count.awaited.count > 0) return true;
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
      count.add(session.node_changes(), session.node_changes().busy_on(id));
      if (session.node_changes().is_pinned_to(id)) ++count.pinned;
    });
    count.publish(row, id, id == cluster_.drained_primary());
    busy = busy || count.awaited.count > 0;
  }
  return busy;
}

} // namespace weir::child
