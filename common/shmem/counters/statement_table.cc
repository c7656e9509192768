#include "common/shmem/counters/statement_table.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstring>
#include <functional>
#include <limits>
#include <new>

#include "common/base/check.h"
#include "common/base/text.h"
#include "common/shmem/counters/histogram.h"

namespace weir::shmem {
namespace {

constexpr unsigned kFirstOctave = 4; // shorter times count as 16 microseconds
constexpr unsigned kReasonBits = 8;

template <typename T> T load_relaxed(const std::atomic<T>& word) {
  return word.load(std::memory_order_relaxed);
}

template <typename T> void store_relaxed(std::atomic<T>& word, std::type_identity_t<T> value) {
  word.store(value, std::memory_order_relaxed);
}

std::uint64_t with_reason(std::uint64_t value, std::uint8_t reason) {
  return value << kReasonBits | reason;
}

Obstacle read_obstacle(const Published<Obstacle>& published) {
  // The caller has loaded the relaxed word which says that the value is of this statement.
  std::atomic_thread_fence(std::memory_order_acquire);
  return published.get();
}

} // namespace

std::size_t TimeBuckets::index(std::uint64_t microseconds) {
  const std::uint64_t time = std::max<std::uint64_t>(microseconds, 1U << kFirstOctave);
  const unsigned octave = 63U - static_cast<unsigned>(std::countl_zero(time));
  return std::min<std::size_t>(
      (std::size_t{octave - kFirstOctave} * 4) + ((time >> (octave - 2)) & 3U), kCount - 1);
}

std::uint64_t TimeBuckets::upper_bound(std::size_t index) {
  return (5 + (index % 4)) << ((index / 4) + kFirstOctave - 2);
}

void StatementTotals::add(const StatementTotals& other) {
  std::ranges::transform(sums, other.sums, sums.begin(), std::plus());
  std::ranges::transform(times, other.times, times.begin(), std::plus());
  max_time = std::max(max_time, other.max_time);
}

std::uint64_t StatementTotals::percentile(double fraction) const {
  std::uint64_t calls = 0;
  for (const std::uint64_t count : times) calls += count;
  auto rank = static_cast<std::uint64_t>(std::ceil(fraction * static_cast<double>(calls)));
  for (std::size_t i = 0; i + 1 < times.size(); ++i) {
    if (rank <= times[i]) return std::min(TimeBuckets::upper_bound(i), max_time);
    rank -= times[i];
  }
  return max_time;
}

void StatementRow::add(StatementSum sum, std::uint64_t amount) {
  add_as_owner(sums_[static_cast<std::size_t>(sum)], amount);
}

// A full bucket halves all of them, which keeps the percentiles.
void StatementRow::add_to_bucket(std::size_t bucket, std::uint64_t calls) {
  while (load_relaxed(times_[bucket]) + calls > std::numeric_limits<std::uint32_t>::max()) {
    for (auto& count : times_) store_relaxed(count, load_relaxed(count) / 2);
    calls /= 2;
  }
  store_relaxed(times_[bucket], load_relaxed(times_[bucket]) + static_cast<std::uint32_t>(calls));
}

// A new reason replaces the one with the least time, and inherits that time.
void StatementRow::add_reason(std::uint8_t reason, std::uint64_t time) {
  const auto has_reason = [reason](const Word& word) {
    return static_cast<std::uint8_t>(load_relaxed(word)) == reason;
  };
  auto slot = std::ranges::find_if(reasons_, has_reason);
  if (slot == reasons_.end())
    slot = std::ranges::min_element(reasons_, {}, load_relaxed<std::uint64_t>);
  const std::uint64_t before = load_relaxed(*slot) >> kReasonBits;
  store_relaxed(*slot, with_reason(before + std::max<std::uint64_t>(time, 1), reason));
}

void StatementRow::add(const StatementCall& call) {
  add(StatementSum::Calls, 1);
  add(StatementSum::Wait, call.wait);
  if (call.own_primary_time != 0) add(StatementSum::OwnPrimaryTime, call.own_primary_time);
  if (call.own_standby_time != 0) add(StatementSum::OwnStandbyTime, call.own_standby_time);
  if (call.failed) add(StatementSum::Errors, 1);
  if (call.server == StatementCall::Server::None) return;
  add(StatementSum::Rows, call.rows);
  add(StatementSum::Bytes, call.bytes);
  if (call.server == StatementCall::Server::Cache) return add(StatementSum::CachedCalls, 1);
  if (call.pipelined) add(StatementSum::PipelinedCalls, 1);
  add(StatementSum::Time, call.time);
  add_to_bucket(TimeBuckets::index(call.time), 1);
  if (call.time > load_relaxed(max_time_)) store_relaxed(max_time_, call.time);
  if (call.server == StatementCall::Server::Standby) return add(StatementSum::StandbyCalls, 1);
  add(StatementSum::PrimaryCalls, 1);
  add(StatementSum::PrimaryTime, call.time);
  add_reason(call.reason, call.time);
}

void StatementRow::add(const StatementTotals& totals) {
  for (std::size_t i = 0; i < kStatementSums; ++i)
    add(static_cast<StatementSum>(i), totals.sums[i]);
  for (std::size_t i = 0; i < totals.times.size(); ++i) add_to_bucket(i, totals.times[i]);
  store_relaxed(max_time_, std::max(load_relaxed(max_time_), totals.max_time));
}

void StatementRow::add_pin(std::uint8_t pin, const Obstacle& cause) {
  Obstacle stored = cause;
  stored.reason = pin;
  pin_cause_.publish(stored);
  std::atomic_thread_fence(std::memory_order_release);
  add(StatementSum::Pins, 1);
}

bool StatementRow::has_obstacle(std::uint8_t reason, std::uint64_t epoch) const {
  return load_relaxed(obstacle_stamp_) == with_reason(epoch + 1, reason);
}

bool StatementRow::needs_obstacle(std::uint8_t reason, std::uint64_t epoch) const {
  if (has_obstacle(reason, epoch)) return false;
  const Word& main = *std::ranges::max_element(reasons_, {}, load_relaxed<std::uint64_t>);
  return static_cast<std::uint8_t>(load_relaxed(main)) == reason;
}

void StatementRow::set_obstacle(const Obstacle& obstacle) {
  obstacle_.publish(obstacle);
  std::atomic_thread_fence(std::memory_order_release);
  store_relaxed(obstacle_stamp_, with_reason(obstacle.epoch + 1, obstacle.reason));
}

std::uint64_t StatementRow::cost() const {
  return sum(StatementSum::Time) + sum(StatementSum::Wait);
}

void StatementRow::begin(std::uint64_t key, std::uint64_t fingerprint,
                         std::span<const std::string_view> name) {
  // The key is 0 already. A reader that sees any of the new values must see that too.
  std::atomic_thread_fence(std::memory_order_release);
  for (Word& word : sums_) store_relaxed(word, 0);
  for (Word& reason : reasons_) store_relaxed(reason, 0);
  for (auto& count : times_) store_relaxed(count, 0);
  store_relaxed(max_time_, 0);
  recent_runs_ = {};
  store_relaxed(obstacle_stamp_, 0);
  store_relaxed(fingerprint_, fingerprint);
  std::array<std::uint64_t, kNameWords> words{};
  std::size_t size = 0;
  for (const std::string_view part : name) {
    size += part.copy(reinterpret_cast<char*>(words.data()) + size, part.size()) + 1;
  }
  for (std::size_t i = 0; i * sizeof(Word) < size; ++i) store_relaxed(name_[i], words[i]);
  key_.store(key, std::memory_order_release);
}

StatementTotals StatementRow::totals() const {
  StatementTotals totals;
  std::ranges::transform(sums_, totals.sums.begin(), load_relaxed<std::uint64_t>);
  std::ranges::transform(times_, totals.times.begin(), load_relaxed<std::uint32_t>);
  totals.max_time = load_relaxed(max_time_);
  std::atomic_thread_fence(std::memory_order_acquire);
  return totals;
}

StatementName StatementRow::name() const {
  std::array<std::uint64_t, kNameWords> words{};
  std::ranges::transform(name_, words.begin(), load_relaxed<std::uint64_t>);
  StatementName name;
  name.fingerprint = load_relaxed(fingerprint_);
  std::string_view rest(reinterpret_cast<const char*>(words.data()), sizeof(words));
  for (std::string* part : {&name.database, &name.user, &name.text}) *part = take_until(rest, '\0');
  std::atomic_thread_fence(std::memory_order_acquire);
  return name;
}

std::array<ReasonTime, StatementRow::kReasons> StatementRow::reasons() const {
  std::array<ReasonTime, kReasons> reasons;
  std::ranges::transform(reasons_, reasons.begin(), [](const Word& word) {
    const std::uint64_t value = load_relaxed(word);
    return ReasonTime{static_cast<std::uint8_t>(value), value >> kReasonBits};
  });
  return reasons;
}

// Until they are set, these two hold what belonged to the row's previous statement.
Obstacle StatementRow::obstacle() const {
  return load_relaxed(obstacle_stamp_) != 0 ? read_obstacle(obstacle_) : Obstacle{};
}

Obstacle StatementRow::pin_cause() const {
  return sum(StatementSum::Pins) != 0 ? read_obstacle(pin_cause_) : Obstacle{};
}

std::size_t StatementTable::bytes_for(std::size_t statements) {
  return sizeof(Head) + ((statements + 1) * sizeof(StatementRow));
}

std::span<const StatementRow> StatementTable::rows(std::span<const std::byte> region,
                                                   std::int64_t reset_at) {
  if (region.size() < bytes_for(0)) return {};
  const Head& head = *std::launder(reinterpret_cast<const Head*>(region.data()));
  if (head.reset_at.load(std::memory_order_acquire) != reset_at) return {};
  const std::size_t capacity = (region.size() - sizeof(Head)) / sizeof(StatementRow);
  return {std::launder(reinterpret_cast<const StatementRow*>(region.data() + sizeof(Head))),
          std::min<std::size_t>(load_relaxed(head.used), capacity)};
}

StatementTable::StatementTable(std::span<std::byte> region)
    : head_(*std::launder(reinterpret_cast<Head*>(region.data()))),
      rows_(std::launder(reinterpret_cast<StatementRow*>(region.data() + sizeof(Head))),
            (region.size() - sizeof(Head)) / sizeof(StatementRow)) {
  WEIR_CHECK(region.size() >= bytes_for(4) && rows_.size() <= std::numeric_limits<RowIndex>::max());
  index_.resize(std::bit_ceil(2 * rows_.size()));
  credits_.resize(rows_.size());
  free_.reserve(rows_.size());
  candidates_.reserve(rows_.size());
  rebuild_index();
}

StatementTable::RowIndex& StatementTable::index_entry(std::uint64_t key) {
  for (std::uint64_t place = key;; ++place) {
    RowIndex& entry = index_[place & (index_.size() - 1)];
    if (entry == 0 || load_relaxed(rows_[entry].key_) == key) return entry;
  }
}

void StatementTable::rebuild_index() {
  std::ranges::fill(index_, 0);
  free_.clear();
  const std::size_t used = load_relaxed(head_.used);
  for (auto row = static_cast<RowIndex>(rows_.size() - 1); row > 0; --row) {
    const std::uint64_t key = row < used ? rows_[row].key() : 0;
    if (key != 0) {
      index_entry(key) = row;
    } else {
      free_.push_back(row);
    }
  }
}

void StatementTable::clear(std::int64_t reset_at) {
  const std::size_t used = std::min<std::size_t>(load_relaxed(head_.used), rows_.size());
  for (StatementRow& row : rows_.first(used)) store_relaxed(row.key_, 0);
  head_.reset_at.store(reset_at, std::memory_order_release);
  next_credit_ = 0;
  rebuild_index();
}

StatementRow* StatementTable::find(std::uint64_t key) {
  const RowIndex row = index_entry(key);
  return row != 0 ? &rows_[row] : nullptr;
}

StatementRow& StatementTable::insert(std::uint64_t key, std::uint64_t fingerprint,
                                     std::string_view database, std::string_view user,
                                     std::string_view text) {
  constexpr std::size_t kMaxName = 63;
  constexpr std::size_t kMaxText = sizeof(StatementRow::name_) - (2 * (kMaxName + 1)) - 1;
  if (free_.empty()) evict();
  const RowIndex row = free_.back();
  free_.pop_back();
  if (row >= load_relaxed(head_.used)) store_relaxed(head_.used, row + 1U);
  const std::array name{database.substr(0, kMaxName), user.substr(0, kMaxName),
                        text.substr(0, kMaxText)};
  index_entry(key) = row;
  rows_[row].begin(key, fingerprint, name);
  credits_[row] = next_credit_;
  return rows_[row];
}

void StatementTable::evict() {
  candidates_.clear();
  for (std::size_t row = 1; row < rows_.size(); ++row)
    candidates_.push_back({rows_[row].cost(), static_cast<RowIndex>(row)});
  const auto cheaper_half = [](std::span<Candidate> all) {
    std::ranges::nth_element(all, all.begin() + (std::ssize(all) / 2), {}, &Candidate::cost);
    return all.first(all.size() / 2);
  };
  const std::span<Candidate> contested = cheaper_half(candidates_);
  for (Candidate& one : contested) one.cost += credits_[one.row];

  StatementTotals evicted;
  for (const Candidate& one : cheaper_half(contested)) {
    evicted.add(rows_[one.row].totals());
    store_relaxed(rows_[one.row].key_, 0);
    next_credit_ = std::max(next_credit_, one.cost);
  }
  StatementRow& others = rows_.front();
  if (others.key() == 0) others.begin(kOthersKey, 0, std::array<std::string_view, 3>{});
  others.add(evicted);
  rebuild_index();
}

} // namespace weir::shmem
