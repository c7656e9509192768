// Makes the shared segment and hands out its parts; see layout.h for who may write what.
#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "common/base/result.h"
#include "common/shmem/layout.h"
#include "common/shmem/pending_writes.h"

namespace weir::shmem {

struct MappingPlan {
  int children = 1;
  int sessions_per_child = 1000;
  int backends_per_child = 1024;
  std::size_t catalog_bytes = 32U << 20U;
  std::size_t ledger_bytes = 0;     // Ledger::bytes(), which this folder cannot see
  std::size_t recent_writes = 2048; // entries
  std::size_t statements = 16;      // in each child's StatementTable
};

class Mapping {
public:
  // The parent, before its first fork. Fails (22023) for a plan that makes no sense, (53200) if the
  // kernel refuses.
  static Result<std::unique_ptr<Mapping>> create(const MappingPlan& plan);
  // Ends the mapping of this process alone.
  ~Mapping();
  Mapping(const Mapping&) = delete;
  Mapping& operator=(const Mapping&) = delete;

  const MappingPlan& plan() const { return plan_; }
  int children() const { return plan_.children; }
  std::size_t bytes() const { return offsets_.total; }

  ServerStatus& status() { return head().status; }
  LoginFacts& login_facts() { return head().login_facts; }
  LoginVerdicts& login_verdicts() { return head().login_verdicts; }
  WalPositions& wal_positions() { return head().wal_positions; }
  ServerReports& server_reports() { return head().server_reports; }
  DatabaseRecalls& database_recalls() { return head().database_recalls; }
  Published<PoolerState>& pooler() { return head().pooler; }
  Published<BudgetBoard>& budget() { return head().budget; }
  Published<LoginProblem>& login_problem() { return head().login_problem; }
  HostCursors& host_cursors() { return head().host_cursors; }
  EndpointTable& endpoints() { return head().endpoints; }
  PeerIdTable& peer_ids() { return head().peer_ids; }
  Published<RelayList>& relays() { return head().relays; }
  NodeTable& node_table() { return head().nodes; }
  Observations& observations() { return head().observations; }
  NodeCounters& suspicions() { return head().suspicions; }
  NodeCounters& looks() { return head().looks; }
  NodeCounters& idle_recalls() { return head().idle_recalls; }
  // What was sent to NODE since pgweir started, by all children that are and were.
  NodeTotals totals(int node);
  CacheTotals cache_totals();
  WatchdogBoard& watchdog() { return head().watchdog; }
  NodeRequestDesk& node_requests() { return head().node_requests; }

  // Of the child in SLOT, 0 … children() - 1.
  ChildRow& child_row(int slot) { return child(slot).row; }
  std::atomic<std::uint64_t>& logins(int slot) { return child(slot).logins; }
  MemoryRow& memory_row(int slot) { return child(slot).memory; }
  CacheRow& cache_row(int slot) { return child(slot).cache; }
  CancelMailbox& cancel_mailbox(int slot) { return child(slot).cancels; }
  NodeRequestDesk& node_requests(int slot) { return child(slot).node_requests; }
  DatabaseTable& databases(int slot) { return child(slot).databases; }
  ClientCounts& client_counts(int slot) { return child(slot).clients; }
  UsageTable& usage(int slot) { return child(slot).usage; }
  ReportDesk report_desk(int slot);
  // The number of the next wish, never 0.
  std::uint64_t next_wish() { return head().wishes.fetch_add(1, std::memory_order_acq_rel) + 1; }
  // One lies on a desk now: before its children are woken.
  void announce_wish() { head().announced.fetch_add(1, std::memory_order_acq_rel); }
  std::uint64_t announced_wishes() { return head().announced.load(std::memory_order_acquire); }
  NodeCounts& counts(int slot, int node) {
    return child(slot).counts.at(static_cast<std::size_t>(node));
  }
  std::span<SessionSlot> session_rows(int slot);
  std::span<BackendSlot> backend_rows(int slot);
  // The first rows only: those that the child has ever used. Looking at the others would make them
  // cost memory.
  std::span<SessionSlot> used_session_rows(int slot);
  std::span<BackendSlot> used_backend_rows(int slot);
  // The server processes that the children have on `node`.
  std::vector<std::int32_t> backend_pids(int node);
  SessionSlot& session_row(int slot, int index);
  BackendSlot& backend_row(int slot, int index);

  // For the colleague of catalog_facts.h, already made a table.
  std::span<std::byte> catalog_region();
  // Zeros, for the colleague of common/ledger/ledger.h, who makes a ledger of it before the first
  // fork.
  std::span<std::byte> ledger_region();
  // For recent_writes.h, already made a table.
  std::span<std::byte> recent_writes_region();
  PendingWrites pending_writes();
  // For statement_table.h. Zeros at first; it outlives the slot's children.
  std::span<std::byte> statement_region(int slot);

  // By child slot.
  std::vector<ServiceRow*> service_rows();
  // Clients over all children.
  std::uint32_t total_clients();

  // The parent, when the child of SLOT is gone: its rows are empty again, its cancels are dropped,
  // a restart is counted.
  void reset_child(int slot);

private:
  struct Offsets {
    std::size_t sessions = 0; // in a child's part
    std::size_t backends = 0;
    std::size_t desk = 0; // acknowledgements, then on a page of its own the text
    std::size_t desk_text = 0;
    std::size_t statements = 0;
    std::size_t child_size = 0;
    std::size_t first_child = 0;
    std::size_t catalog = 0;
    std::size_t ledger = 0;
    std::size_t recent_writes = 0;
    std::size_t pending_writes = 0;
    std::size_t total = 0;
  };

  Mapping(const MappingPlan& plan, const Offsets& offsets, std::byte* base);
  static Offsets offsets_of(const MappingPlan& plan);
  Head& head();
  ChildPart& child(int slot);

  MappingPlan plan_;
  Offsets offsets_;
  std::byte* base_;
};

} // namespace weir::shmem
