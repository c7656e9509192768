// This child's rows in shared memory: what SHOW tells of its clients  and
// its load. Nobody else writes them.
#pragma once

#include <bitset>
#include <cstdint>
#include <vector>

#include "common/process/role_context.h"
#include "common/shmem/client_counts.h"
#include "common/shmem/counters/statement_counts.h"
#include "common/shmem/mapping.h"
#include "common/shmem/session_rows.h"
#include "lb/choose.h"

namespace weir::child {

class SharedRows {
public:
  explicit SharedRows(process::RoleContext& context) : context_(context) {}

  shmem::ChildRow& own_row() const { return context_.mapping->child_row(context_.slot); }
  void started();
  // Whether the parent could start a successor while this child still runs.
  bool has_spare_slot() const;
  void set_clients(std::size_t clients);
  void set_waiting(std::size_t waiting);
  void set_asleep(std::size_t asleep);
  void set_unauthenticated(std::size_t clients);
  // Over all children.
  std::int64_t authenticated_clients() const;

  struct Clients {
    std::int64_t of_database = 0;
    std::int64_t of_user = 0;
  };
  // Those whose row is published and in use, over all children.
  Clients count_clients(std::string_view database, std::string_view user) const;

  void publish_session(int slot, const shmem::SessionRow& row);
  // Only its state and transaction status have changed.
  void publish_phase(int slot, char status, std::uint8_t state);
  void forget_session(int slot);
  // A read on NODE had its first answer after SAMPLE microseconds.
  void note_latency(int node, std::int64_t sample);
  // The statements that wait or run on the node: this child's, and the sum of the others.
  void set_statements(int node, int count);
  int statements_elsewhere(int node) const;
  // Of all children: connections, and the mean latency of those that have measured one.
  void read_loads(int nodes, lb::NodeLoads& loads) const;
  // A client's statement goes to NODE: the parent is told of the first.
  void use_node(int node);
  // The node table says that no client has been served by NODE: the next one is told of again.
  void not_seen(int node) { node_seen_.reset(static_cast<std::size_t>(node)); }
  shmem::NodeCounts& counts(int node);

private:
  struct Counted {
    shmem::ClientCounts::Place database;
    shmem::ClientCounts::Place user;
  };
  void update_counts(int slot, const shmem::SessionRow& row);

  process::RoleContext& context_;
  std::bitset<shmem::kMaxNodes> node_seen_;
  std::vector<std::optional<Counted>> counted_; // by session slot
};

} // namespace weir::child
