// Limits set at run time, what is over them, and what the parent and SHOW do: see ledger.h.
#include <algorithm>
#include <bitset>

#include "common/base/check.h"
#include "common/ledger/books.h"
#include "common/ledger/ledger.h"

namespace weir::ledger {

using detail::kRelaxed;

namespace {

using detail::Books;
using detail::LeaseRow;
using detail::LeaseState;
using detail::Name;
using detail::OverrideEntry;
using detail::WaitRow;
using detail::WaitState;

bool is_for(const OverrideEntry& entry, OverrideKind kind, const Name& database, const Name& user) {
  return entry.kind.load(kRelaxed) == kind && entry.database.chars == database.chars &&
         entry.user.chars == user.chars;
}

// The mutex must be held. The counts that come from the children's rows stay 0.
PoolUse listed_pool(const detail::Header& header, std::uint32_t index) {
  const detail::PoolEntry& entry = header.pools[index];
  const PoolKey key = header.key_of(index);
  return {.index = index,
          .key = entry.key.load(kRelaxed),
          .database = std::string(header.databases.rows[key.database].name.view()),
          .user = std::string(header.users.rows[key.user].name.view()),
          .node = key.node,
          .held = entry.leased.load(kRelaxed),
          .cap = entry.cap.load(kRelaxed)};
}

} // namespace

std::uint64_t Ledger::overrides_epoch() const {
  return header_->overrides_epoch.load(std::memory_order_acquire);
}

config::RuntimeOverrides select_overrides(const std::vector<Override>& overrides,
                                          std::string_view database, std::string_view user) {
  config::RuntimeOverrides said;
  for (const Override& one : overrides) {
    const bool of_database = one.database == database;
    const bool of_user = one.user == user;
    if (one.kind == OverrideKind::Pool && of_database && of_user) said.pool = one.limits;
    if (one.kind == OverrideKind::User && of_user) said.user = one.limits;
    if (one.kind == OverrideKind::Database && of_database) said.database = one.limits;
  }
  return said;
}

bool Ledger::read_overrides(std::vector<Override>& into, std::uint64_t& epoch) {
  into.clear();
  Books books(*header_, hook_);
  if (!books.held()) return false;
  for (const OverrideEntry& entry : header_->overrides) {
    const OverrideKind kind = entry.kind.load(kRelaxed);
    if (kind == OverrideKind::None) continue;
    into.push_back(
        {kind, std::string(entry.database.view()), std::string(entry.user.view()), entry.limits});
  }
  epoch = header_->overrides_epoch.load(kRelaxed);
  return true;
}

Outcome Ledger::set_override(const Override& wanted, std::optional<std::uint64_t> read_at) {
  WEIR_CHECK(wanted.kind != OverrideKind::None);
  Name database;
  Name user;
  if (wanted.kind != OverrideKind::User) database.assign(wanted.database);
  if (wanted.kind != OverrideKind::Database) user.assign(wanted.user);
  const bool take_away = wanted.limits == config::RuntimeLimits{};
  Books books(*header_, hook_);
  if (!books.held()) return Outcome::Busy;
  if (read_at && *read_at != header_->overrides_epoch.load(kRelaxed)) return Outcome::Stale;
  OverrideEntry* entry = nullptr;
  for (OverrideEntry& there : header_->overrides) {
    if (is_for(there, wanted.kind, database, user)) {
      entry = &there;
      break;
    }
    if (entry == nullptr && there.kind.load(kRelaxed) == OverrideKind::None) entry = &there;
  }
  const bool known = entry != nullptr && is_for(*entry, wanted.kind, database, user);
  if (take_away && !known) return Outcome::Done;
  if (entry == nullptr) return Outcome::Full;
  if (take_away) {
    entry->kind.store(OverrideKind::None, kRelaxed);
  } else {
    entry->database = database;
    entry->user = user;
    entry->limits = wanted.limits;
    books.step(detail::Step::OverrideHalf);
    entry->kind.store(wanted.kind, std::memory_order_release);
  }
  header_->overrides_epoch.fetch_add(1, std::memory_order_release);
  return Outcome::Done;
}

Ledger::SurplusResult Ledger::mark_surplus(const LimitsOf& limits_of, std::int64_t now_ms) {
  SurplusResult result;
  std::vector<PoolUse> pools;
  {
    Books books(*header_, hook_);
    if (!books.held()) return {Outcome::Busy, {}};
    pools.resize(header_->used_pools());
    for (std::uint32_t i = 0; i < pools.size(); ++i) {
      if (header_->pools[i].leased.load(kRelaxed) != 0) pools[i] = listed_pool(*header_, i);
    }
  }
  // The caller gives each pool in use its limits outside of the mutex.
  std::vector<Limits> pool_limits(pools.size());
  for (const PoolUse& pool : pools) {
    if (pool.key != 0) pool_limits[pool.index] = limits_of({pool.database, pool.user, pool.node});
  }
  Books books(*header_, hook_);
  if (!books.held()) return {Outcome::Busy, {}};
  std::vector<Held> held;
  std::vector<Limits> limits;
  std::vector<LeaseRow*> rows;
  for (int child = 0; child < header_->children; ++child) {
    if (header_->head(child).leased.load(kRelaxed) == 0) continue;
    for (LeaseRow& row : header_->used_leases(child)) {
      const LeaseState state = row.state.load(std::memory_order_acquire);
      if (state == LeaseState::Handed) result.again = true;
      if (state != LeaseState::Held) continue;
      const std::uint32_t pool = pool_of(row);
      // One that came meanwhile is judged the next time.
      const bool known =
          pool < pools.size() && pools[pool].key == header_->pools[pool].key.load(kRelaxed);
      held.push_back({child, header_->key_of(pool), row.idle.load(kRelaxed) != 0, false,
                      row.since_ms.load(kRelaxed), 0, 0});
      limits.push_back(known ? pool_limits[pool] : Limits{});
      rows.push_back(&row);
    }
  }
  std::vector<bool> goes(held.size(), false);
  for (const std::size_t i : surplus(held, limits)) goes[i] = true;
  for (std::size_t i = 0; i < held.size(); ++i) {
    if (!goes[i]) {
      rows[i]->evict_ms.store(0, kRelaxed);
      continue;
    }
    if (rows[i]->evict_ms.load(kRelaxed) == 0) rows[i]->evict_ms.store(now_ms, kRelaxed);
    if (std::ranges::count(result.wake, held[i].child) > 0) continue;
    header_->head(held[i].child).calls.fetch_add(1, std::memory_order_release);
    result.wake.push_back(held[i].child);
  }
  return result;
}

Outcome Ledger::reclaim(int slot, std::int64_t now_ms, Wakes& wakes) {
  Books books(*header_, hook_);
  if (!books.held()) return Outcome::Busy;
  detail::ChildHead& head = header_->head(slot);
  for (LeaseRow& row : header_->used_leases(slot)) {
    const LeaseState state = row.state.load(std::memory_order_acquire);
    if (state == LeaseState::Returned) books.free_lease(slot, row);
    if (state == LeaseState::Adopted) row.state.store(LeaseState::Free, std::memory_order_release);
    if (state != LeaseState::Held && state != LeaseState::Closing && state != LeaseState::Handed)
      continue;
    row.since_ms.store(now_ms, kRelaxed);
    row.state.store(LeaseState::Orphan, std::memory_order_release);
    head.orphans.fetch_add(1, kRelaxed);
  }
  for (WaitRow& row : header_->used_waits(slot)) {
    if (row.state.load(std::memory_order_acquire) != WaitState::Free) books.free_wait(slot, row);
  }
  head.listeners = 0;
  books.wake_next(now_ms, wakes);
  return Outcome::Done;
}

void Ledger::add_listeners(int slot, std::int32_t count) {
  header_->head(slot).listeners += count;
}

std::int32_t Ledger::listeners() const {
  std::int32_t sum = 0;
  for (int slot = 0; slot < header_->children; ++slot) sum += header_->head(slot).listeners;
  return sum;
}

std::vector<Orphan> Ledger::orphans() {
  std::vector<Orphan> all;
  for (int slot = 0; slot < header_->children; ++slot) {
    if (header_->head(slot).orphans.load(kRelaxed) == 0) continue;
    const auto rows = header_->used_leases(slot);
    for (std::size_t i = 0; i < rows.size(); ++i) {
      if (rows[i].state.load(std::memory_order_acquire) != LeaseState::Orphan) continue;
      const PoolKey key = header_->key_of(pool_of(rows[i]));
      all.push_back({slot, static_cast<LeaseId>(i), key.node, rows[i].backend_pid.load(kRelaxed),
                     rows[i].since_ms.load(kRelaxed)});
    }
  }
  return all;
}

Wakes Ledger::free_orphan(int slot, LeaseId lease, std::int64_t now_ms) {
  WEIR_CHECK(lease >= 0 && lease < header_->leases_per_child);
  if (header_->leases(slot)[static_cast<std::size_t>(lease)].state.load(kRelaxed) !=
      LeaseState::Orphan)
    return {};
  header_->head(slot).orphans.fetch_sub(1, kRelaxed);
  return give_back(slot, lease, now_ms);
}

std::int32_t Ledger::stuck_holder(std::int64_t now_ms, std::int64_t longer_than_ms) const {
  const std::int64_t since = header_->held_since_ms.load(std::memory_order_acquire);
  if (since == 0 || now_ms - since <= longer_than_ms) return 0;
  const std::int32_t pid = header_->holder.load(std::memory_order_acquire);
  return header_->held_since_ms.load(std::memory_order_acquire) == since ? pid : 0;
}

std::vector<PoolRow> Ledger::pools() {
  std::vector<PoolRow> all;
  Books books(*header_, hook_);
  if (!books.held()) return all;
  for (std::uint32_t i = 0; i < header_->used_pools(); ++i) {
    if (header_->pools[i].key.load(kRelaxed) == 0) continue;
    PoolUse pool = listed_pool(*header_, i);
    all.push_back({std::move(pool.database), std::move(pool.user), pool.node, pool.held,
                   header_->pools[i].waits.load(kRelaxed)});
  }
  return all;
}

std::optional<std::int32_t> Ledger::capacity(const PoolName& name, const Limits& limits) {
  Books books(*header_, hook_);
  const std::optional<std::uint32_t> pool = books.held() ? books.pool(name) : std::nullopt;
  if (!pool) return std::nullopt;
  const Limits planned = books.planned(*pool, limits);
  const auto reachable = [&](Limit limit, std::int32_t slots) {
    if (slots == kNoLimit) return slots;
    std::int32_t used = 0;
    std::bitset<kMaxPools> rivals;
    for (int child = 0; child < header_->children; ++child) {
      for (const LeaseRow& row : header_->used_leases(child)) {
        const std::uint32_t other = row.pool.load(kRelaxed);
        const bool is_in_use = row.state.load(std::memory_order_acquire) == LeaseState::Held &&
                               row.idle.load(kRelaxed) == 0;
        if (!is_in_use || other == *pool ||
            !share(limit, header_->key_of(other), header_->key_of(*pool)))
          continue;
        ++used;
        rivals.set(other);
      }
    }
    const std::int32_t equal_share = slots / (static_cast<std::int32_t>(rivals.count()) + 1);
    return std::max({slots - used, equal_share, std::min(books.counts(*pool).share, slots)});
  };
  return std::min({planned.pool_size, planned.tenant, reachable(Limit::Database, planned.database),
                   reachable(Limit::User, planned.user), reachable(Limit::Node, planned.node)});
}

std::optional<std::vector<PoolUse>> Ledger::usage(std::int64_t now_ms) {
  constexpr std::int64_t kBusyMs = 1000;
  Books books(*header_, hook_);
  if (!books.held()) return std::nullopt;
  std::vector<PoolUse> all(header_->used_pools());
  for (std::uint32_t i = 0; i < all.size(); ++i) all[i] = listed_pool(*header_, i);
  for (int child = 0; child < header_->children; ++child) {
    for (const LeaseRow& row : header_->used_leases(child)) {
      const LeaseState state = row.state.load(std::memory_order_acquire);
      const std::uint32_t pool = row.pool.load(kRelaxed);
      if ((state != LeaseState::Held && state != LeaseState::Handed) || pool >= all.size())
        continue;
      ++all[pool].open;
      if (row.idle.load(kRelaxed) == 0 || now_ms - row.since_ms.load(kRelaxed) < kBusyMs)
        ++all[pool].busy;
    }
  }
  books.waiters(-1, -1, -1, waiters_, wait_rows_);
  for (std::size_t i = 0; i < waiters_.size(); ++i) {
    const std::uint32_t pool = wait_rows_[i]->pool.load(kRelaxed);
    if (pool < all.size()) all[pool].waiting = admissible(waiters_[i], all[pool].waiting, now_ms);
  }
  std::erase_if(
      all, [](const PoolUse& pool) { return pool.key == 0 || pool.node == shmem::kDirectNode; });
  return all;
}

bool Ledger::plan(std::span<const PoolPlan> pools, std::span<const NodeGrant> grants) {
  Books books(*header_, hook_);
  if (!books.held()) return false;
  std::ranges::copy(grants.first(std::min(grants.size(), header_->grants.size())),
                    header_->grants.begin());
  for (const PoolPlan& pool : pools) {
    auto& entry = header_->pools[pool.index % kMaxPools];
    if (entry.key.load(kRelaxed) != pool.key) continue;
    entry.planned.store(1, kRelaxed);
    entry.share.store(pool.share, kRelaxed);
    entry.cap.store(pool.cap, kRelaxed);
    entry.recall.store(pool.recall, kRelaxed);
  }
  header_->has_recalls.store(
      std::ranges::any_of(pools, [](const PoolPlan& pool) { return pool.recall > 0; }) ? 1 : 0,
      kRelaxed);
  return true;
}

std::int32_t Ledger::leased_on(int node) const {
  return header_->leased.at(static_cast<std::size_t>(node)).load(kRelaxed);
}

std::string Ledger::audit() {
  Books books(*header_, hook_);
  return books.held() ? books.differences() : "busy";
}

} // namespace weir::ledger
