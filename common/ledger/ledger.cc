#include "common/ledger/ledger.h"

#include <algorithm>
#include <new>

#include "common/base/check.h"
#include "common/ledger/books.h"

namespace weir::ledger {

using detail::kRelaxed;

namespace {

using detail::Books;
using detail::Header;
using detail::LeaseRow;
using detail::LeaseState;
using detail::WaitRow;
using detail::WaitState;

LeaseRow& lease_row(Header& header, int slot, LeaseId lease) {
  WEIR_CHECK(lease >= 0 && lease < header.leases_per_child);
  return header.leases(slot)[static_cast<std::size_t>(lease)];
}

// The waiting row of SLOT for POOL if WAIT is one; else null.
WaitRow* wait_row(Header& header, int slot, WaitId wait, std::uint32_t pool) {
  if (wait < 0 || wait >= Ledger::kWaitsPerChild) return nullptr;
  WaitRow& row = header.waits(slot)[static_cast<std::size_t>(wait)];
  return row.state.load(kRelaxed) == WaitState::Waiting && row.pool.load(kRelaxed) == pool
             ? &row
             : nullptr;
}

void unsettled(Header& header, int slot) {
  header.head(slot).unsettled.store(1, std::memory_order_release);
  header.unsettled.store(1, std::memory_order_release);
}

// The lease still stands for a connection of its child.
bool is_outstanding(LeaseState state) {
  return state != LeaseState::Free && state != LeaseState::Adopted && state != LeaseState::Returned;
}

// The lease that was asked for last was given, or may still be.
bool is_awaited(Header& header, const WaitRow& row, std::int64_t now_ms) {
  const std::int64_t called = row.called_ms.load(kRelaxed);
  if (called == 0 || now_ms - called > kCallPatienceMs || row.called_child < 0 ||
      row.called_child >= header.children)
    return false;
  const LeaseRow& lease = lease_row(header, row.called_child, row.called_lease);
  return is_outstanding(lease.state.load(kRelaxed)) && lease.life.load(kRelaxed) == row.called_life;
}

} // namespace

void Wakes::add(int child) {
  if (child < 0 || std::find(children, children + count, child) != children + count || count == 4)
    return;
  children[count++] = child;
}

std::size_t Ledger::bytes(const LedgerPlan& plan) {
  return Header::bytes(plan);
}

Ledger Ledger::create(std::span<std::byte> memory, const LedgerPlan& plan) {
  WEIR_CHECK(plan.children >= 1 && plan.leases_per_child >= 1 && memory.size() >= bytes(plan));
  auto* header = reinterpret_cast<Header*>(memory.data());
  // all else is valid as zeros, which cost nothing until they are touched
  new (&header->mutex) shmem::RobustMutex();
  header->children = plan.children;
  header->leases_per_child = plan.leases_per_child;
  return Ledger(header);
}

AcquireResult Ledger::acquire(int slot, const AcquireRequest& request, std::int64_t now_ms) {
  Books books(*header_, hook_);
  if (!books.held()) return {.outcome = Outcome::Busy, .wait = request.wait};
  AcquireResult result{.wait = request.wait};
  if (header_->overrides_epoch.load(kRelaxed) != request.overrides_epoch) {
    result.outcome = Outcome::Stale;
    books.wake_next(now_ms, result.wakes);
    return result;
  }
  const auto pool = books.pool(request.pool);
  if (!pool) return {.outcome = Outcome::Full, .wait = request.wait};
  WaitRow* row = wait_row(*header_, slot, request.wait, *pool);
  const WaitId self = row != nullptr ? request.wait : -1;
  const Waiter me{slot,
                  header_->key_of(*pool),
                  request.since_ms,
                  0,
                  books.planned(*pool, request.limits),
                  books.counts(*pool),
                  request.demand,
                  header_->pools[*pool].gained_ms.load(kRelaxed)};
  books.waiters(slot, self, request.pool.node, waiters_, wait_rows_);
  const TurnVerdict turn = judge_in_turn(me, waiters_, now_ms);
  result.refused_by = turn.verdict.refused_by;
  result.needs_plan = request.limits.planned && header_->pools[*pool].planned.load(kRelaxed) == 0;
  if (turn.verdict.granted()) {
    result.lease = books.add_lease(slot, *pool, now_ms);
    result.outcome = result.lease >= 0 ? Outcome::Done : Outcome::Full;
    result.from_reserve = turn.verdict.from_reserve;
    if (result.lease >= 0 && row != nullptr) {
      books.free_wait(slot, *row);
      result.wait = -1;
    }
  } else if (request.may_wait) {
    if (turn.first) {
      if (wait_rows_[*turn.first]->offered_ms.load(kRelaxed) == 0)
        wait_rows_[*turn.first]->offered_ms.store(now_ms, kRelaxed);
      result.wakes.add(waiters_[*turn.first].child);
    }
    wait_for(books, slot, request, me, *pool, now_ms, result);
  }
  books.wake_next(now_ms, result.wakes);
  return result;
}

void Ledger::wait_for(Books& books, int slot, const AcquireRequest& request, const Waiter& me,
                      std::uint32_t pool, std::int64_t now_ms, AcquireResult& result) {
  WaitRow* row = wait_row(*header_, slot, request.wait, pool);
  if (row == nullptr) {
    result.wait = books.add_wait(slot, pool, request.since_ms);
    if (result.wait < 0) return; // no room in the line: it tries again by its timer
    row = wait_row(*header_, slot, result.wait, pool);
  }
  set_waiting_since(slot, result.wait, request.since_ms, request.demand);
  row->offered_ms.store(0, kRelaxed);
  row->limits = request.limits;
  if (result.refused_by != Limit::Turn && !is_awaited(*header_, *row, now_ms))
    call_in(me, result.refused_by, *row, now_ms, result);
}

// The held leases that LIMIT binds together with POOL, into held_ and held_rows_.
void Ledger::collect_held(Limit limit, PoolKey pool, const WaitRow& mine, std::int64_t now_ms) {
  held_.clear();
  held_rows_.clear();
  for (int child = 0; child < header_->children; ++child) {
    if (header_->head(child).leased.load(kRelaxed) == 0) continue;
    const auto rows = header_->used_leases(child);
    for (std::size_t i = 0; i < rows.size(); ++i) {
      if (rows[i].state.load(std::memory_order_acquire) != LeaseState::Held) continue;
      const std::uint32_t index = pool_of(rows[i]);
      const PoolKey key = header_->key_of(index);
      if (!share(limit, key, pool)) continue;
      held_.push_back({child, key, rows[i].idle.load(kRelaxed) != 0,
                       rows[i].evict_ms.load(kRelaxed) != 0, rows[i].since_ms.load(kRelaxed),
                       rows[i].gained_ms.load(kRelaxed), rows[i].pool_gained_ms.load(kRelaxed),
                       header_->pools[index].share.load(kRelaxed)});
      held_rows_.push_back(static_cast<LeaseId>(i));
    }
  }
  const auto called = [&](const WaitRow& row) {
    for (std::size_t i = 0; i < held_.size(); ++i) {
      if (held_[i].child != row.called_child || held_rows_[i] != row.called_lease) continue;
      if (lease_row(*header_, row.called_child, row.called_lease).life.load(kRelaxed) ==
          row.called_life)
        held_[i].called = true;
    }
  };
  for (const WaitRow* other : wait_rows_) {
    const std::int64_t when = other->called_ms.load(kRelaxed);
    if (when != 0 && now_ms - when <= kCallPatienceMs) called(*other);
  }
  if (mine.called_ms.load(kRelaxed) != 0) called(mine); // in vain: another one now
}

// The mutex is held.
void Ledger::call_in(const Waiter& me, Limit limit, WaitRow& row, std::int64_t now_ms,
                     AcquireResult& result) {
  collect_held(limit, me.pool, row, now_ms);
  const Victim victim = choose_victim(me, limit, held_, waiters_, now_ms);
  result.ask_again_ms = victim.ask_again_ms;
  if (victim.lease) {
    row.called_child = held_[*victim.lease].child;
    row.called_lease = held_rows_[*victim.lease];
    row.called_life = lease_row(*header_, row.called_child, row.called_lease).life.load(kRelaxed);
  } else if (row.called_ms.load(kRelaxed) == 0 ||
             !is_awaited(*header_, row, row.called_ms.load(kRelaxed))) {
    row.called_ms.store(0, kRelaxed);
    return;
  }
  row.called_ms.store(now_ms, kRelaxed);
  row.called_serial = header_->head(row.called_child).calls.fetch_add(1, std::memory_order_release);
  result.wakes.add(row.called_child);
}

void Ledger::stop_waiting(int slot, WaitId wait) {
  if (wait < 0 || wait >= kWaitsPerChild) return;
  WaitState waiting = WaitState::Waiting;
  auto& state = header_->waits(slot)[static_cast<std::size_t>(wait)].state;
  if (state.compare_exchange_strong(waiting, WaitState::Gone, std::memory_order_release))
    unsettled(*header_, slot);
}

void Ledger::set_waiting_since(int slot, WaitId wait, std::int64_t since_ms, const Demand& demand) {
  if (wait < 0 || wait >= kWaitsPerChild) return;
  WaitRow& row = header_->waits(slot)[static_cast<std::size_t>(wait)];
  row.since_ms.store(since_ms, kRelaxed);
  row.held.store(demand.held, kRelaxed);
  row.clients.store(demand.clients, kRelaxed);
  row.gained_ms.store(demand.gained_ms, kRelaxed);
}

std::int64_t Ledger::wanted_since(int slot, LeaseId lease) {
  const Books books(*header_, hook_);
  if (!books.held()) return 0;
  const std::uint32_t pool = lease_row(*header_, slot, lease).pool.load(kRelaxed);
  books.waiters(-1, -1, header_->key_of(pool).node, waiters_, wait_rows_);
  std::int64_t oldest = 0;
  for (const WaitRow* row : wait_rows_) {
    const std::uint32_t other = row->pool.load(kRelaxed);
    // A pool that is below its own size waits for a limit that pools share.
    const bool competes =
        other == pool || header_->pools[other].leased.load(kRelaxed) < row->limits.pool_size;
    const std::int64_t since = row->since_ms.load(kRelaxed);
    if (competes && (oldest == 0 || since < oldest)) oldest = since;
  }
  return oldest;
}

bool Ledger::is_held(int slot, LeaseId lease) const {
  return lease_row(*header_, slot, lease).state.load(kRelaxed) == LeaseState::Held;
}

void Ledger::mark_idle(int slot, LeaseId lease, std::int64_t now_ms) {
  LeaseRow& row = lease_row(*header_, slot, lease);
  row.since_ms.store(now_ms, kRelaxed);
  row.idle.store(1, kRelaxed);
}

void Ledger::mark_in_use(int slot, LeaseId lease, std::int64_t now_ms) {
  LeaseRow& row = lease_row(*header_, slot, lease);
  row.since_ms.store(now_ms, kRelaxed);
  row.idle.store(0, kRelaxed);
}

void Ledger::set_backend_pid(int slot, LeaseId lease, std::int32_t pid) {
  lease_row(*header_, slot, lease).backend_pid.store(pid, kRelaxed);
}

void Ledger::mark_ready(int slot, LeaseId lease, std::int64_t now_ms) {
  LeaseRow& row = lease_row(*header_, slot, lease);
  row.gained_ms.store(now_ms, kRelaxed);
  row.pool_gained_ms.store(now_ms, kRelaxed);
}

void Ledger::begin_closing(int slot, LeaseId lease, std::int64_t now_ms) {
  LeaseRow& row = lease_row(*header_, slot, lease);
  for (LeaseState from : {LeaseState::Held, LeaseState::Handed}) {
    if (!row.state.compare_exchange_strong(from, LeaseState::Closing, std::memory_order_acq_rel))
      continue;
    row.since_ms.store(now_ms, kRelaxed);
    return;
  }
}

Wakes Ledger::give_back(int slot, LeaseId lease, std::int64_t now_ms) {
  LeaseRow& row = lease_row(*header_, slot, lease);
  LeaseState from = row.state.load(kRelaxed);
  // A sibling may be adopting it in this moment: then it is not mine any more.
  if (is_outstanding(from) &&
      row.state.compare_exchange_strong(from, LeaseState::Returned, std::memory_order_acq_rel))
    unsettled(*header_, slot);
  Wakes wakes;
  Books books(*header_, hook_);
  if (books.held()) books.wake_next(now_ms, wakes);
  return wakes;
}

std::uint32_t Ledger::calls(int slot) const {
  return header_->head(slot).calls.load(std::memory_order_acquire);
}

bool Ledger::call_ins(int slot, std::int64_t now_ms, std::vector<CallIn>& into) {
  into.clear();
  Books books(*header_, hook_);
  if (!books.held()) return false;
  for (int child = 0; child < header_->children; ++child) {
    if (header_->head(child).waits.load(kRelaxed) == 0) continue;
    for (const WaitRow& row : header_->used_waits(child)) {
      const std::int64_t when = row.called_ms.load(kRelaxed);
      if (row.state.load(kRelaxed) != WaitState::Waiting || row.called_child != slot || when == 0 ||
          now_ms - when > kCallPatienceMs)
        continue;
      const LeaseRow& lease = lease_row(*header_, slot, row.called_lease);
      if (lease.state.load(kRelaxed) != LeaseState::Held ||
          lease.life.load(kRelaxed) != row.called_life)
        continue;
      into.push_back({row.called_lease, lease.pool.load(kRelaxed) == row.pool.load(kRelaxed), child,
                      row.since_ms.load(kRelaxed), when, row.called_serial});
    }
  }
  std::ranges::sort(into, {}, &CallIn::since_ms);
  return true;
}

void Ledger::evictions(int slot, std::vector<Eviction>& into) {
  into.clear();
  const auto rows = header_->used_leases(slot);
  for (std::size_t i = 0; i < rows.size(); ++i) {
    const std::int64_t since = rows[i].evict_ms.load(kRelaxed);
    if (since != 0 && rows[i].state.load(kRelaxed) == LeaseState::Held)
      into.push_back({static_cast<LeaseId>(i), since});
  }
}

bool Ledger::is_evicted(int slot, LeaseId lease) const {
  return lease >= 0 && lease_row(*header_, slot, lease).evict_ms.load(kRelaxed) != 0;
}

bool Ledger::has_recalls() const {
  return header_->has_recalls.load(kRelaxed) != 0;
}

bool Ledger::take_recall(int slot, LeaseId lease) {
  if (!has_recalls() || lease < 0) return false;
  auto& recall = header_->pools[pool_of(lease_row(*header_, slot, lease))].recall;
  return recall.load(kRelaxed) > 0 && recall.fetch_sub(1, kRelaxed) > 0;
}

void Ledger::hand_over(int slot, LeaseId lease, std::int64_t now_ms) {
  LeaseRow& row = lease_row(*header_, slot, lease);
  row.since_ms.store(now_ms, kRelaxed);
  LeaseState held = LeaseState::Held;
  row.state.compare_exchange_strong(held, LeaseState::Handed, std::memory_order_acq_rel);
}

bool Ledger::adopted(int slot, LeaseId lease) {
  LeaseRow& row = lease_row(*header_, slot, lease);
  if (row.state.load(std::memory_order_acquire) != LeaseState::Adopted) return false;
  row.state.store(LeaseState::Free, std::memory_order_release);
  return true;
}

bool Ledger::take_back(int slot, LeaseId lease, std::int64_t now_ms) {
  LeaseRow& row = lease_row(*header_, slot, lease);
  LeaseState handed = LeaseState::Handed;
  if (!row.state.compare_exchange_strong(handed, LeaseState::Held, std::memory_order_acq_rel))
    return false;
  row.since_ms.store(now_ms, kRelaxed);
  return true;
}

AcquireResult Ledger::adopt(int slot, int giver, LeaseId lease, const PoolName& wanted, WaitId wait,
                            std::int64_t now_ms) {
  Books books(*header_, hook_);
  if (!books.held()) return {.outcome = Outcome::Busy, .wait = wait};
  AcquireResult result{.outcome = Outcome::Refused, .wait = wait};
  if (giver < 0 || giver >= header_->children || lease < 0 || lease >= header_->leases_per_child)
    return result;
  LeaseRow& given = lease_row(*header_, giver, lease);
  if (given.state.load(std::memory_order_acquire) != LeaseState::Handed) return result;
  const std::uint32_t pool = pool_of(given);
  if (books.pool(wanted) != pool) return result;
  // Both count for a moment: should I die here, one too many is better than one too few.
  const LeaseId mine = books.copy_lease(slot, given, now_ms);
  books.step(detail::Step::Adopting);
  if (mine < 0) return {.outcome = Outcome::Full, .wait = wait};
  LeaseState handed = LeaseState::Handed;
  if (!given.state.compare_exchange_strong(handed, LeaseState::Adopted,
                                           std::memory_order_acq_rel)) {
    books.free_lease(slot, lease_row(*header_, slot, mine)); // the giver has just taken it back
    return result;
  }
  books.uncount(giver, given);
  result.outcome = Outcome::Done;
  result.lease = mine;
  if (WaitRow* row = wait_row(*header_, slot, wait, pool)) {
    books.free_wait(slot, *row);
    result.wait = -1;
  }
  books.wake_next(now_ms, result.wakes);
  return result;
}

} // namespace weir::ledger
