#include "common/admin/process_facts.h"

#include <utility>

namespace weir::admin {

std::vector<ProcessFacts> process_facts(shmem::Mapping& mapping) {
  std::vector<ProcessFacts> processes;
  for (int slot = 0; slot < mapping.children(); ++slot) {
    const shmem::ChildRow& row = mapping.child_row(slot);
    ProcessFacts facts;
    facts.pid = row.pid;
    if (facts.pid == 0) continue;
    facts.started_at = row.started_at;
    facts.served = row.served;
    facts.clients = row.clients;
    facts.waiting = row.waiting;
    facts.busy = row.busy;
    facts.asleep = row.asleep;
    facts.moved_away = row.moved_away;
    facts.draining = row.state == shmem::ChildState::Draining;
    for (const shmem::SessionSlot& each : mapping.used_session_rows(slot)) {
      shmem::SessionRow session;
      if (each.read(session) && session.in_use) facts.sessions.push_back(session);
    }
    for (const shmem::BackendSlot& each : mapping.used_backend_rows(slot)) {
      shmem::BackendRow backend;
      if (each.read(backend) && backend.in_use) facts.backends.push_back(backend);
    }
    processes.push_back(std::move(facts));
  }
  return processes;
}

} // namespace weir::admin
