#include "child/runtime/usage_counts.h"

#include <algorithm>

#include "common/base/hash.h"
#include "common/base/log.h"

namespace weir::child {
namespace {

using shmem::UsageRow;
using shmem::UsageTable;

constexpr auto kUnordered = std::memory_order_relaxed;

// Only the owner writes, so no locked instruction is needed.
template <typename Count> void add_to(std::atomic<Count>& count, std::int32_t change) {
  count.store(count.load(kUnordered) + static_cast<Count>(change), kUnordered);
}

} // namespace

UsageCounts::Hold& UsageCounts::Hold::operator=(Hold&& other) noexcept {
  if (this == &other) return *this;
  reset();
  owner_ = std::exchange(other.owner_, nullptr);
  statement_ = std::exchange(other.statement_, UsageTable::kNoRow);
  pool_ = std::exchange(other.pool_, UsageTable::kNoRow);
  holder_ = std::exchange(other.holder_, std::nullopt);
  return *this;
}

std::uint64_t UsageCounts::Hold::statement() const {
  return has_statement() ? owner_->table_.keys[statement_].load(kUnordered) : 0;
}

void UsageCounts::Hold::set_holder(std::optional<admin::Pin> holder) {
  if (pool_ == UsageTable::kNoRow || holder == holder_) return;
  auto& counts = owner_->table_.rows[pool_].holders;
  if (holder_) add_to(counts[static_cast<std::size_t>(*holder_)], -1);
  if (holder) add_to(counts[static_cast<std::size_t>(*holder)], 1);
  holder_ = holder;
}

void UsageCounts::Hold::leave_statement() {
  if (has_statement())
    add_to(owner_->table_.rows[std::exchange(statement_, UsageTable::kNoRow)].count, -1);
}

void UsageCounts::Hold::finish() {
  if (has_statement()) add_to(owner_->table_.rows[statement_].finished, 1);
  leave_statement();
}

void UsageCounts::Hold::release() {
  set_holder(std::nullopt);
  leave_statement();
  if (pool_ != UsageTable::kNoRow)
    add_to(owner_->table_.rows[std::exchange(pool_, UsageTable::kNoRow)].count, -1);
  owner_ = nullptr;
}

UsageCounts::UsageCounts(shmem::Mapping& mapping, int slot, EventLoop& loop)
    : mapping_(mapping), slot_(slot), loop_(loop), table_(mapping.usage(slot)),
      used_at_us_(UsageTable::kRows) {}

std::uint64_t UsageCounts::key_of(std::uint64_t scope, std::uint64_t name) const {
  return mix_bits((scope != 0 ? scope : mapping_.status().instance_id.load(kUnordered)) ^ name) |
         1U;
}

std::uint64_t UsageCounts::key_of_pool(std::string_view database, std::string_view user,
                                       int node) const {
  const std::hash<std::string_view> hash;
  return key_of(key_of(key_of(0, hash(database)), hash(user)), static_cast<std::uint64_t>(node));
}

// A new key replaces the least recently used one that nothing refers to.
std::size_t UsageCounts::row_for(std::uint64_t key) {
  std::size_t row = table_.find(key);
  if (row == UsageTable::kNoRow) {
    const std::size_t first = UsageTable::first_of_set(key);
    for (std::size_t one = first; one < first + UsageTable::kWays; ++one) {
      const bool is_needed = table_.keys[one].load(kUnordered) != 0 &&
                             (table_.rows[one].count.load(kUnordered) > 0 ||
                              table_.rows[one].deferred_since_us.load(kUnordered) != 0);
      if (is_needed) continue;
      if (row == UsageTable::kNoRow || used_at_us_[one] < used_at_us_[row]) row = one;
    }
    if (row == UsageTable::kNoRow) {
      if (!std::exchange(warned_of_full_table_, true))
        log::warning("too many different statements are running in this child process to count "
                     "the connections of each; the others are served in order of arrival");
      return row;
    }
    table_.assign(row, key);
  }
  used_at_us_[row] = now_us();
  return row;
}

void UsageCounts::add(Hold& hold, std::size_t& row, std::uint64_t key) {
  if (row != UsageTable::kNoRow) return;
  row = row_for(key);
  if (row == UsageTable::kNoRow) return;
  hold.owner_ = this;
  add_to(table_.rows[row].count, 1);
}

template <typename Visit>
void UsageCounts::each_row(std::uint64_t key, Among among, Visit visit) const {
  const int end = among == Among::ThisChild ? slot_ + 1 : mapping_.children();
  for (int slot = among == Among::ThisChild ? slot_ : 0; slot < end; ++slot) {
    const bool is_vacant = mapping_.child_row(slot).pid.load(kUnordered) == 0 && slot != slot_;
    if (is_vacant) continue;
    const UsageTable& table = mapping_.usage(slot);
    if (const std::size_t row = table.find(key); row != UsageTable::kNoRow)
      visit(slot, table.rows[row]);
  }
}

UsageCounts::Sum UsageCounts::sum(std::uint64_t key, Among among) const {
  // Of two children that each take a hold and then add up, at least one sees the other's.
  std::atomic_thread_fence(std::memory_order_seq_cst);
  constexpr auto kIdle = static_cast<std::size_t>(admin::Pin::Transaction);
  constexpr auto kLocks = static_cast<std::size_t>(admin::Pin::Locks);
  Sum total;
  each_row(key, among, [&](int, const UsageRow& row) {
    total.count += row.count.load(kUnordered);
    total.idle += row.holders[kIdle].load(kUnordered) + row.holders[kLocks].load(kUnordered);
    for (std::size_t pin = kIdle + 1; pin < std::size(admin::kPins); ++pin)
      total.pinned += row.holders[pin].load(kUnordered);
    total.finished += row.finished.load(kUnordered);
  });
  return total;
}

Holders UsageCounts::holders(std::uint64_t pool) const {
  Holders total{};
  each_row(pool, Among::AllChildren, [&](int, const UsageRow& row) {
    for (std::size_t i = 0; i < total.size(); ++i) total[i] += row.holders[i].load(kUnordered);
  });
  return total;
}

void UsageCounts::note_user(std::uint64_t pool, std::uint64_t fingerprint) {
  const std::size_t row = row_for(pool);
  if (row == UsageTable::kNoRow) return;
  auto& [first, second] = table_.rows[row].users;
  const bool first_is_older = first.at_us.load(kUnordered) <= second.at_us.load(kUnordered);
  const bool uses_first = first.fingerprint.load(kUnordered) == fingerprint ||
                          (second.fingerprint.load(kUnordered) != fingerprint && first_is_older);
  UsageRow::User& user = uses_first ? first : second;
  user.fingerprint.store(fingerprint, kUnordered);
  user.at_us.store(now_us(), kUnordered);
}

Monotonic UsageCounts::last_other_use(std::uint64_t pool, std::uint64_t fingerprint) const {
  std::int64_t latest_us = 0;
  each_row(pool, Among::AllChildren, [&](int, const UsageRow& row) {
    for (const UsageRow::User& user : row.users) {
      if (user.fingerprint.load(kUnordered) != fingerprint)
        latest_us = std::max(latest_us, user.at_us.load(kUnordered));
    }
  });
  return Monotonic(std::chrono::microseconds(latest_us));
}

void UsageCounts::set_deferred(std::uint64_t statement, Monotonic since) {
  const std::size_t row = since != Monotonic{} ? row_for(statement) : table_.find(statement);
  if (row == UsageTable::kNoRow) return;
  table_.rows[row].polled_at_us.store(now_us(), kUnordered);
  table_.rows[row].deferred_since_us.store(monotonic_microseconds(since), kUnordered);
}

UsageCounts::Ahead UsageCounts::deferred_before(std::uint64_t statement, Monotonic before) const {
  Ahead ahead;
  std::int64_t oldest_us = INT64_MAX;
  each_row(statement, Among::AllChildren, [&](int slot, const UsageRow& row) {
    const std::int64_t since_us = row.deferred_since_us.load(kUnordered);
    if (slot == slot_ || since_us == 0 || since_us >= monotonic_microseconds(before)) return;
    const std::chrono::microseconds silence(now_us() - row.polled_at_us.load(kUnordered));
    if (silence > kPollPatience) return;
    ++ahead.children;
    if (since_us < oldest_us) ahead.oldest = slot;
    oldest_us = std::min(oldest_us, since_us);
  });
  return ahead;
}

void UsageCounts::publish(std::uint64_t pool, const shmem::PoolFiller& filler) {
  table_.fillers[(pool >> 1U) % table_.fillers.size()].publish(filler);
}

} // namespace weir::child
