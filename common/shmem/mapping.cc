#include "common/shmem/mapping.h"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <new>
#include <string>

#include "common/base/check.h"
#include "common/base/clock.h"
#include "common/base/sqlstate.h"
#include "common/shmem/catalog_facts.h"
#include "common/shmem/counters/statement_table.h"
#include "common/shmem/views/recent_writes.h"

namespace weir::shmem {
namespace {

constexpr int kMaxChildren = 65536;
constexpr int kMaxRows = 1 << 20;
constexpr std::size_t kMaxCatalogBytes = std::size_t{1} << 31U;
constexpr std::size_t kMaxLedgerBytes = std::size_t{1} << 40U;

// ReportDesk::forget() returns whole pages to the kernel, and those of arm64 can have 64 kB.
std::size_t whole_pages(std::size_t value) {
  const auto page = static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
  return (value + page - 1) / page * page;
}

// Room for a line about each client and each server connection.
std::size_t report_bytes(const MappingPlan& plan) {
  constexpr std::size_t kLine = 448;
  return whole_pages(kLine *
                     static_cast<std::size_t>(plan.sessions_per_child + plan.backends_per_child));
}

bool sensible(const MappingPlan& plan) {
  return plan.children >= 1 && plan.children <= kMaxChildren && plan.sessions_per_child >= 1 &&
         plan.sessions_per_child <= kMaxRows && plan.backends_per_child >= 1 &&
         plan.backends_per_child <= kMaxRows && plan.catalog_bytes <= kMaxCatalogBytes &&
         plan.ledger_bytes <= kMaxLedgerBytes && plan.recent_writes <= kMaxRows;
}

template <typename T> std::span<T> array_in(ChildPart& part, std::size_t offset, auto count) {
  std::byte* start = reinterpret_cast<std::byte*>(&part) + offset;
  return {std::launder(reinterpret_cast<T*>(start)), static_cast<std::size_t>(count)};
}

// Empties each row of a dead child that is in use.
template <typename Row, typename Slot> void clear_rows(std::span<Slot> rows) {
  for (Slot& slot : rows) {
    Row row;
    if (!slot.read(row) || row.in_use) slot.publish(Row{});
  }
}

} // namespace

Mapping::Offsets Mapping::offsets_of(const MappingPlan& plan) {
  Offsets offsets;
  offsets.sessions = whole_pages(sizeof(ChildPart));
  offsets.backends =
      offsets.sessions +
      whole_pages(sizeof(SessionSlot) * static_cast<std::size_t>(plan.sessions_per_child));
  offsets.desk = offsets.backends + whole_pages(sizeof(BackendSlot) *
                                                static_cast<std::size_t>(plan.backends_per_child));
  offsets.desk_text =
      offsets.desk + whole_pages(sizeof(Word) * static_cast<std::size_t>(plan.children));
  offsets.statements = offsets.desk_text + report_bytes(plan);
  offsets.child_size = offsets.statements + whole_pages(StatementTable::bytes_for(plan.statements));
  offsets.first_child = whole_pages(sizeof(Head));
  offsets.catalog =
      offsets.first_child + offsets.child_size * static_cast<std::size_t>(plan.children);
  offsets.ledger = offsets.catalog + whole_pages(plan.catalog_bytes);
  offsets.recent_writes = offsets.ledger + whole_pages(plan.ledger_bytes);
  offsets.pending_writes =
      offsets.recent_writes + whole_pages(RecentWrites::bytes_for(plan.recent_writes));
  offsets.total = offsets.pending_writes + whole_pages(PendingWrites::bytes_for(plan.children));
  return offsets;
}

Result<std::unique_ptr<Mapping>> Mapping::create(const MappingPlan& plan) {
  if (!sensible(plan)) {
    return fail(make_fatal(sqlstate::kInvalidParameterValue,
                           "the requested shared memory size is out of range", {},
                           "Check num_init_children and max_client_conn."));
  }
  const Offsets offsets = offsets_of(plan);
  void* base = ::mmap(nullptr, offsets.total, PROT_READ | PROT_WRITE,
                      MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (base == MAP_FAILED) {
    return fail(make_fatal(sqlstate::kOutOfMemory,
                           std::string("cannot map shared memory: ") + std::strerror(errno),
                           std::to_string(offsets.total) + " bytes were requested.",
                           "Lower num_init_children or max_client_conn."));
  }
  return std::unique_ptr<Mapping>(new Mapping(plan, offsets, static_cast<std::byte*>(base)));
}

Mapping::Mapping(const MappingPlan& plan, const Offsets& offsets, std::byte* base)
    : plan_(plan), offsets_(offsets), base_(base) {
  // All else is valid as the zeros that the kernel gives: not touching it is what makes it cheap.
  for (int slot = 0; slot < plan.children; ++slot) new (&child(slot).cancels) CancelMailbox();
  CatalogFacts::create(catalog_region());
  RecentWrites::create(recent_writes_region(), monotonic_milliseconds(monotonic_now()));
}

Mapping::~Mapping() {
  ::munmap(base_, bytes());
}

Head& Mapping::head() {
  return *std::launder(reinterpret_cast<Head*>(base_));
}

ChildPart& Mapping::child(int slot) {
  WEIR_CHECK(slot >= 0 && slot < plan_.children);
  std::byte* part =
      base_ + offsets_.first_child + offsets_.child_size * static_cast<std::size_t>(slot);
  return *std::launder(reinterpret_cast<ChildPart*>(part));
}

std::span<SessionSlot> Mapping::session_rows(int slot) {
  return array_in<SessionSlot>(child(slot), offsets_.sessions, plan_.sessions_per_child);
}

std::span<BackendSlot> Mapping::backend_rows(int slot) {
  return array_in<BackendSlot>(child(slot), offsets_.backends, plan_.backends_per_child);
}

std::span<std::byte> Mapping::statement_region(int slot) {
  return {reinterpret_cast<std::byte*>(&child(slot)) + offsets_.statements,
          StatementTable::bytes_for(plan_.statements)};
}

// The counts are a child's word, which may have gone wrong with it.
std::span<SessionSlot> Mapping::used_session_rows(int slot) {
  const auto rows = session_rows(slot);
  return rows.first(std::min<std::size_t>(
      rows.size(), child_row(slot).session_slots.load(std::memory_order_acquire)));
}

std::span<BackendSlot> Mapping::used_backend_rows(int slot) {
  const auto rows = backend_rows(slot);
  return rows.first(std::min<std::size_t>(
      rows.size(), child_row(slot).backend_slots.load(std::memory_order_acquire)));
}

ReportDesk Mapping::report_desk(int slot) {
  ChildPart& part = child(slot);
  return {part.report, array_in<Word>(part, offsets_.desk, plan_.children),
          array_in<Word>(part, offsets_.desk_text, report_bytes(plan_) / sizeof(Word))};
}

SessionSlot& Mapping::session_row(int slot, int index) {
  WEIR_CHECK(index >= 0 && index < plan_.sessions_per_child);
  return session_rows(slot)[static_cast<std::size_t>(index)];
}

BackendSlot& Mapping::backend_row(int slot, int index) {
  WEIR_CHECK(index >= 0 && index < plan_.backends_per_child);
  return backend_rows(slot)[static_cast<std::size_t>(index)];
}

std::span<std::byte> Mapping::catalog_region() {
  return {base_ + offsets_.catalog, plan_.catalog_bytes};
}

std::span<std::byte> Mapping::ledger_region() {
  return {base_ + offsets_.ledger, plan_.ledger_bytes};
}

std::span<std::byte> Mapping::recent_writes_region() {
  return {base_ + offsets_.recent_writes, RecentWrites::bytes_for(plan_.recent_writes)};
}

PendingWrites Mapping::pending_writes() {
  return {{base_ + offsets_.pending_writes, PendingWrites::bytes_for(plan_.children)},
          plan_.children};
}

std::vector<ServiceRow*> Mapping::service_rows() {
  std::vector<ServiceRow*> rows;
  for (int slot = 0; slot < plan_.children; ++slot) rows.push_back(&child(slot).services);
  return rows;
}

std::uint32_t Mapping::total_clients() {
  std::uint32_t sum = 0;
  for (int slot = 0; slot < plan_.children; ++slot)
    sum += child_row(slot).clients.load(std::memory_order_relaxed);
  return sum;
}

void Mapping::reset_child(int slot) {
  ChildRow& row = child_row(slot);
  if (row.clients > 0) client_counts(slot).reset(); // otherwise its pages stay untouched
  usage(slot).clear();
  row.reset();
  child(slot).services.updated_at = 0;
  row.restarts.fetch_add(1, std::memory_order_relaxed);
  clear_rows<SessionRow>(used_session_rows(slot));
  clear_rows<BackendRow>(used_backend_rows(slot));
  cancel_mailbox(slot).drain();
  peer_ids().release_all(slot);
  MemoryRow& memory = memory_row(slot);
  memory.client_state = memory.largest_client = memory.resident = 0;
  CacheRow& cache = cache_row(slot);
  cache.entries = cache.bytes = 0;
  cache.in_use = false;
  report_desk(slot).wish_no_more();
  node_requests(slot).reset();
  pending_writes().orphan(slot, monotonic_milliseconds(monotonic_now()));
}

CacheTotals Mapping::cache_totals() {
  CacheTotals totals;
  for (int slot = 0; slot < children(); ++slot) totals.add(cache_row(slot));
  return totals;
}

NodeTotals Mapping::totals(int node) {
  NodeTotals totals;
  for (int slot = 0; slot < children(); ++slot) counts(slot, node).add_to(totals);
  return totals;
}

std::vector<std::int32_t> Mapping::backend_pids(int node) {
  std::vector<std::int32_t> pids;
  for (int slot = 0; slot < children(); ++slot) {
    for (const auto& published : used_backend_rows(slot)) {
      BackendRow row;
      if (published.read(row) && row.in_use && row.node == node && row.pid > 0)
        pids.push_back(row.pid);
    }
  }
  return pids;
}

} // namespace weir::shmem
