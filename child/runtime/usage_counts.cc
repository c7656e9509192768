#include "child/runtime/usage_counts.h"

#include <algorithm>

#include "common/base/hash.h"
#include "common/base/log.h"

namespace weir::child {
namespace {

using shmem::UsageRow;
using shmem::UsageTable;

constexpr auto kUnordered = std::memory_order_relaxed;

constexpr std::int64_t in_microseconds(Monotonic::duration time) {
  return std::chrono::duration_cast<std::chrono::microseconds>(time).count();
}
constexpr std::int64_t kQuickHoldUs = in_microseconds(UsageCounts::kQuickHold);
constexpr std::int64_t kLongestPauseUs = 1'000'000; // after that, a statement is judged afresh
constexpr std::int64_t kLongestQuickHoldUs = 250'000;

// Only the owner writes, so no locked instruction is needed.
void add_to(std::atomic<std::int32_t>& count, std::int32_t change) {
  count.store(count.load(kUnordered) + change, kUnordered);
}

} // namespace

UsageCounts::Hold& UsageCounts::Hold::operator=(Hold&& other) noexcept {
  if (this == &other) return *this;
  reset();
  owner_ = std::exchange(other.owner_, nullptr);
  since_us_ = other.since_us_;
  statement_ = other.statement_;
  pool_ = other.pool_;
  is_slow_ = other.is_slow_;
  is_idle_ = other.is_idle_;
  return *this;
}

void UsageCounts::Hold::restart() {
  if (owner_ == nullptr || statement_ == UsageTable::kNoRow) return;
  const std::int64_t now = owner_->now_us();
  HoldAges& ages = owner_->timings_[statement_].ages;
  ages.remove(std::exchange(since_us_, now));
  ages.add(now);
}

void UsageCounts::Hold::set_idle(bool idle) {
  if (owner_ == nullptr || statement_ == UsageTable::kNoRow || idle == is_idle_) return;
  is_idle_ = idle;
  add_to(owner_->table_.rows[statement_].idle_count, idle ? 1 : -1);
}

bool UsageCounts::Hold::is_for(std::uint64_t statement) const {
  return owner_ != nullptr && statement_ != UsageTable::kNoRow &&
         owner_->table_.keys[statement_].load(kUnordered) == statement;
}

void UsageCounts::Hold::finish() {
  if (owner_ == nullptr || statement_ == UsageTable::kNoRow) return;
  Timing& timing = owner_->timings_[statement_];
  const std::int64_t now = owner_->now_us();
  const std::int64_t time = now - since_us_;
  const std::int64_t limit = owner_->quick_limit_us(pool_);
  const std::int32_t count = owner_->table_.rows[statement_].count.load(kUnordered);
  // The allowance decays slowly, because one turn of the loop ends many calls before it starts any.
  const std::int32_t earlier = now - timing.finished_at_us < limit ? timing.allowance : 0;
  timing.mean_hold_us += (time - timing.mean_hold_us) / (timing.finished_at_us != 0 ? 8 : 1);
  timing.finished_at_us = now;
  timing.allowance = time < limit ? std::max(2 * count, earlier - 1) : 0;
  leave_statement();
}

void UsageCounts::Hold::leave_statement() {
  if (statement_ == UsageTable::kNoRow) return;
  set_idle(false);
  owner_->timings_[statement_].ages.remove(since_us_);
  add_to(owner_->table_.rows[std::exchange(statement_, UsageTable::kNoRow)].count, -1);
  if (is_slow_ && pool_ != UsageTable::kNoRow) add_to(owner_->table_.rows[pool_].slow_count, -1);
}

void UsageCounts::Hold::release() {
  leave_statement();
  if (pool_ != UsageTable::kNoRow) add_to(owner_->table_.rows[pool_].count, -1);
  owner_ = nullptr;
}

UsageCounts::UsageCounts(shmem::Mapping& mapping, int slot, EventLoop& loop)
    : mapping_(mapping), slot_(slot), loop_(loop), table_(mapping.usage(slot)),
      timings_(UsageTable::kRows) {}

std::uint64_t UsageCounts::key_of(std::uint64_t scope, std::uint64_t name) const {
  return mix_bits((scope != 0 ? scope : mapping_.status().instance_id.load(kUnordered)) ^ name) |
         1U;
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
      if (row == UsageTable::kNoRow || timings_[one].used_at_us < timings_[row].used_at_us)
        row = one;
    }
    if (row == UsageTable::kNoRow) {
      if (!std::exchange(warned_of_full_table_, true))
        log::warning("too many different statements are running in this child process to count "
                     "the connections of each; the others are served in order of arrival");
      return row;
    }
    table_.assign(row, key);
    timings_[row] = {};
  }
  timings_[row].used_at_us = now_us();
  return row;
}

std::int64_t UsageCounts::usual_hold_us(std::size_t row) const {
  if (row == UsageTable::kNoRow) return 0;
  const Timing& timing = timings_[row];
  const std::int32_t count = table_.rows[row].count.load(kUnordered);
  if (count == 0) return timing.mean_hold_us;
  const std::int64_t stalled_since = std::max(timing.ages.mean_start(), timing.finished_at_us);
  return std::max(timing.mean_hold_us, now_us() - stalled_since);
}

std::int64_t UsageCounts::quick_limit_us(std::size_t pool_row) const {
  constexpr std::int64_t kSmallPart = 4;
  if (pool_row == UsageTable::kNoRow) return kQuickHoldUs;
  const Timing& pool = timings_[pool_row];
  if (now_us() - pool.slowest_at_us > kLongestPauseUs) return kQuickHoldUs;
  return std::clamp(pool.slowest_us / kSmallPart, kQuickHoldUs, kLongestQuickHoldUs);
}

UsageCounts::Hold UsageCounts::hold(std::uint64_t statement, std::uint64_t pool) {
  Hold hold;
  const std::size_t row = row_for(statement);
  if (row == UsageTable::kNoRow) return hold;
  Timing& timing = timings_[row];
  const std::int64_t now = now_us();
  const std::int32_t count = table_.rows[row].count.load(kUnordered);
  add_to(table_.rows[row].count, 1); // first, so that the pool cannot get this row
  if (pool != 0) hold.pool_ = row_for(pool);
  const std::int64_t limit = quick_limit_us(hold.pool_);
  // One connection for each child is a small risk, and spares rare statements the check.
  const bool has_just_finished =
      now - timing.finished_at_us < (count == 0 ? kLongestPauseUs : limit);
  // The calls with some parameter values may be slow, while others keep finishing. One long
  // transaction among many says nothing.
  const std::int32_t old = timing.ages.count_old(now, limit);
  const bool has_old_calls = old > 1 && 2 * old > count;
  hold.owner_ = this;
  hold.since_us_ = now;
  hold.statement_ = row;
  hold.is_slow_ = !has_just_finished || has_old_calls || count >= timing.allowance;
  timing.ages.add(now);
  if (hold.pool_ == UsageTable::kNoRow) return hold;
  add_to(table_.rows[hold.pool_].count, 1);
  if (hold.is_slow_) add_to(table_.rows[hold.pool_].slow_count, 1);
  return hold;
}

bool UsageCounts::prove_quick(const Hold& hold, Monotonic arrival) {
  const Timing& timing = timings_[hold.statement_];
  const std::int64_t arrived_at = monotonic_microseconds(arrival);
  // In the same turn of the loop the order is unknown, so a request may only replace a call.
  const bool replaces =
      timing.finished_at_us == arrived_at && 2 * own_count(hold) <= timing.allowance;
  if (hold.is_slow_ || (timing.finished_at_us <= arrived_at && !replaces)) return false;
  table_.rows[hold.statement_].quick_at_us.store(now_us(), kUnordered);
  return true;
}

template <typename Visit> void UsageCounts::each_row(std::uint64_t key, Visit visit) const {
  for (int slot = 0; slot < mapping_.children(); ++slot) {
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
  Sum total;
  each_row(key, [&](int slot, const UsageRow& row) {
    if (among == Among::ThisChild && slot != slot_) return;
    const std::int32_t count = row.count.load(kUnordered);
    const bool is_quick = now_us() - row.quick_at_us.load(kUnordered) < 2 * kQuickHoldUs;
    total.count += count;
    total.idle_count += row.idle_count.load(kUnordered);
    if (is_quick && slot != slot_) total.quick_elsewhere += count;
    total.slow_count += row.slow_count.load(kUnordered);
  });
  return total;
}

Monotonic::duration UsageCounts::usual_hold(std::uint64_t statement) const {
  const std::int64_t time = usual_hold_us(table_.find(statement));
  return time > 0 ? std::chrono::microseconds(time) : Monotonic::duration::max();
}

bool UsageCounts::turns_over(std::uint64_t statement) const {
  const std::size_t row = table_.find(statement);
  return row != UsageTable::kNoRow && timings_[row].mean_hold_us < kLongestQuickHoldUs &&
         now_us() - timings_[row].finished_at_us < kLongestQuickHoldUs;
}

void UsageCounts::note_slow(std::uint64_t pool, std::uint64_t statement) {
  const std::size_t row = table_.find(pool);
  if (row == UsageTable::kNoRow) return;
  const std::int64_t time = usual_hold_us(table_.find(statement));
  Timing& timing = timings_[row];
  const bool is_recent = now_us() - timing.slowest_at_us < kLongestPauseUs / 2;
  if (is_recent && time < timing.slowest_us) return;
  timing.slowest_us = time;
  timing.slowest_at_us = now_us();
}

void UsageCounts::note_user(std::uint64_t pool, std::uint64_t fingerprint,
                            Monotonic::duration credit, Monotonic::duration limit) {
  const std::size_t row = row_for(pool);
  if (row == UsageTable::kNoRow) return;
  auto& [first, second] = table_.rows[row].users;
  // A new statement continues the entry that ends sooner, so that many rare statements add up.
  const bool uses_first = first.fingerprint.load(kUnordered) == fingerprint ||
                          (second.fingerprint.load(kUnordered) != fingerprint &&
                           first.until_us.load(kUnordered) <= second.until_us.load(kUnordered));
  UsageRow::User& user = uses_first ? first : second;
  const std::int64_t now = now_us();
  const std::int64_t until = std::max(user.until_us.load(kUnordered), now);
  const std::int64_t extended =
      std::min(until + in_microseconds(credit), now + in_microseconds(limit));
  user.fingerprint.store(fingerprint, kUnordered);
  user.until_us.store(std::max(until, extended), kUnordered);
}

bool UsageCounts::has_other_users(std::uint64_t pool, std::uint64_t fingerprint) const {
  bool found = false;
  each_row(pool, [&](int, const UsageRow& row) {
    for (const UsageRow::User& user : row.users) {
      found |= user.fingerprint.load(kUnordered) != fingerprint &&
               user.until_us.load(kUnordered) > now_us();
    }
  });
  return found;
}

void UsageCounts::set_deferred(std::uint64_t statement, Monotonic since) {
  const std::size_t row = since != Monotonic{} ? row_for(statement) : table_.find(statement);
  if (row == UsageTable::kNoRow) return;
  table_.rows[row].polled_at_us.store(now_us(), kUnordered);
  table_.rows[row].deferred_since_us.store(monotonic_microseconds(since), kUnordered);
}

bool UsageCounts::is_deferred_elsewhere(std::uint64_t statement, Monotonic before) const {
  bool found = false;
  each_row(statement, [&](int slot, const UsageRow& row) {
    const std::int64_t since = row.deferred_since_us.load(kUnordered);
    const bool is_stopped =
        now_us() - row.polled_at_us.load(kUnordered) > in_microseconds(kPollPatience);
    found |= slot != slot_ && !is_stopped && since != 0 && since < monotonic_microseconds(before);
  });
  return found;
}

Monotonic::duration UsageCounts::note_overdue(std::uint64_t statement) {
  const std::size_t row = row_for(statement);
  if (row == UsageTable::kNoRow) return {};
  Timing& timing = timings_[row];
  const std::int64_t now = now_us();
  if (now - std::exchange(timing.overdue_at_us, now) > kLongestPauseUs)
    timing.overdue_since_us = now;
  return std::chrono::microseconds(now - timing.overdue_since_us);
}

void UsageCounts::publish(std::uint64_t pool, const shmem::PoolFiller& filler) {
  table_.fillers[(pool >> 1U) % table_.fillers.size()].publish(filler);
}

} // namespace weir::child
