#include "child/pool/lock_queues.h"

#include <algorithm>
#include <utility>

#include "child/pool/share_rules.h"
#include "parser/facts_cache.h"

namespace weir::child {
namespace {

// Schemas are ignored, because a statement need not name them.
std::uint64_t hash_of_table(const parser::Name& table) {
  return std::hash<std::string>()(table.name);
}

// Calls `visit` with each table that the entry names, and with whether it is written.
void each_named_table(const parser::Entry& entry, const auto& visit) {
  for (const parser::Statement& statement : entry.facts.statements) {
    for (const parser::Name& table : statement.relations) visit(hash_of_table(table), false);
    for (const parser::Name& table : statement.written_relations) visit(hash_of_table(table), true);
  }
}

// The server does not say for which of its tables a statement waits, so they count as a set.
struct NamedTables {
  explicit NamedTables(const parser::Entry& entry) {
    std::vector<std::uint64_t> seen;
    each_named_table(entry, [&](std::uint64_t table, bool is_written) {
      writes |= is_written;
      if (std::ranges::contains(seen, table)) return;
      seen.push_back(table);
      hash += table;
    });
  }
  std::uint64_t hash = 0; // of a single table, it is that table's
  bool writes = false;
};

} // namespace

bool LockQueues::is_outdated() const {
  const auto is_old = [this](const auto& node) { return !node.second.is_current(now_ms()); };
  return observations().lock_wait_changes != changes_seen_ || std::ranges::any_of(waits_, is_old);
}

void LockQueues::update(const std::vector<InUse>& connections) {
  changes_seen_ = observations().lock_wait_changes;
  waits_.clear();
  for (int node = 0; node < services_.cluster.nodes().count; ++node) {
    shmem::LockWaits waits;
    observations().lock_waits.read(node, waits);
    if (waits.count > 0 && waits.is_current(now_ms())) waits_.emplace(node, waits);
  }
  // The other children must not see a moment without marks.
  const std::vector<UsageCounts::Hold> earlier = std::exchange(marks_, {});
  for (const InUse& one : connections) {
    if (one.backend->pid != 0 && holder(one.backend->node(), one.backend->pid)) mark_waiter(one);
  }
}

void LockQueues::add_mark(std::uint64_t subject, Mark mark) {
  usage_.add_statement(marks_.emplace_back(), key_of(subject, mark));
}

void LockQueues::mark_waiter(const InUse& waiter) {
  const std::uint64_t pool = key_of(waiter.backend->home->key.name());
  add_mark(pool, Mark::Connection);
  // A transaction gets its connection for its first statement, and may wait at a later one.
  if (const std::uint64_t first = waiter.backend->hold.statement())
    add_mark(first, Mark::Statement);
  if (waiter.running == nullptr) return;
  const parser::Entry& running = *waiter.running;
  const parser::Digest& digest =
      running.pattern != nullptr ? running.pattern->digest : running.digest;
  add_mark(usage_.key_of(pool, digest.fingerprint), Mark::Statement);

  const shmem::LockWaits& waits = waits_.at(waiter.backend->node());
  const NamedTables tables(running);
  if (tables.hash == 0 || !waits.find(waiter.backend->pid)->is_for_table) return;
  // Reads go on beside some locks that stop writes, such as that of CREATE INDEX.
  add_mark(usage_.key_of(pool, tables.hash), Mark::Write);
  if (!tables.writes) add_mark(usage_.key_of(pool, tables.hash), Mark::Read);
}

bool LockQueues::has_table_queue(int node) const {
  const auto waits = waits_.find(node);
  return waits != waits_.end() && waits->second.longest.is_for_table;
}

std::int32_t LockQueues::extra(const ledger::PoolName& pool, std::int32_t size) const {
  const bool applies = has_table_queue(pool.node) && size != config::kNoLimit &&
                       services_.runtime.config().fair_pool_sharing;
  if (!applies) return 0;
  return static_cast<std::int32_t>(extra_for_waiters(size, marks(key_of(pool), Mark::Connection)));
}

bool LockQueues::resembles_waiter(const BackendGroup& group, const PoolStatement& request) const {
  if (!has_table_queue(group.key.node)) return false;
  const std::uint64_t pool = key_of(group.key.name());
  if (marks(usage_.key_of(pool, request.fingerprint), Mark::Statement) > 0) return true;
  if (request.facts == nullptr) return false;
  const auto is_marked = [&](std::uint64_t tables, bool writes) {
    return marks(usage_.key_of(pool, tables), writes ? Mark::Write : Mark::Read) > 0;
  };
  const NamedTables tables(*request.facts);
  bool found = is_marked(tables.hash, tables.writes);
  each_named_table(*request.facts, [&](std::uint64_t table, bool is_written) {
    found = found || is_marked(table, is_written);
  });
  return found;
}

bool LockQueues::may_be_victim(const BackendGroup& group, std::uint64_t fingerprint,
                               Monotonic since) const {
  if (group.key.node == shmem::kDirectNode) return false;
  shmem::LockWaits last;
  observations().lock_waits.read(group.key.node, last);
  if (!last.is_current(now_ms())) return false;
  if (last.checked_at_ms < monotonic_milliseconds(since) + shmem::LockWaits::kShortestMs) {
    services_.cluster.request_check(group.key.node);
    return true;
  }
  const std::uint64_t statement = usage_.key_of(key_of(group.key.name()), fingerprint);
  return is_outdated() || marks(statement, Mark::Statement) > 0;
}

std::optional<std::int32_t> LockQueues::holder(int node, std::int32_t pid) const {
  const auto waits = waits_.find(node);
  if (waits == waits_.end()) return std::nullopt;
  if (pid == 0) return waits->second.longest.holder;
  const shmem::LockWaits::Wait* wait = waits->second.find(pid);
  return wait != nullptr ? std::optional(wait->holder) : std::nullopt;
}

} // namespace weir::child
