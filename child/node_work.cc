#include "child/node_work.h"

#include "common/shmem/mapping.h"

namespace weir::child {
namespace {

constexpr Milliseconds kSwitchoverPoll{5}; // writes are waiting
constexpr Milliseconds kDrainPoll{20};

struct WorkCount {
  std::uint32_t clients = 0;
  std::int32_t server_pid = 0;
  std::uint32_t pinned = 0;

  void add(const Backend* busy) {
    if (busy != nullptr && clients++ == 0) server_pid = busy->pid;
  }
  void publish(shmem::NodeWork& work) const {
    work.clients.store(clients, std::memory_order_relaxed);
    work.server_pid.store(server_pid, std::memory_order_relaxed);
    work.pinned.store(pinned, std::memory_order_relaxed);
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
  sessions_.for_each(
      [&](ClientSession& session) { count.add(session.node_changes().switchover_blocker()); });
  if (nodes.primary >= 0) count.publish(row.work.at(static_cast<std::size_t>(nodes.primary)));
  row.unfinished.store(count.clients, std::memory_order_relaxed);
  if (count.clients > 0) return true;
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
      count.add(session.node_changes().busy_on(id));
      if (session.node_changes().is_pinned_to(id)) ++count.pinned;
    });
    count.publish(row.work.at(static_cast<std::size_t>(id)));
    busy = busy || count.clients > 0;
  }
  return busy;
}

} // namespace weir::child
