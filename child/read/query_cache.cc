#include "child/read/query_cache.h"

#include <malloc.h>

#include <algorithm>

#include "common/base/log.h"
#include "common/shmem/mapping.h"

namespace weir::child {

QueryCache::QueryCache(Runtime& runtime)
    : runtime_(runtime), row_(runtime.context().mapping->cache_row(runtime.context().slot)),
      hash_(secure_random_u64()) {}

void QueryCache::follow_generation() {
  const std::uint64_t shared = runtime_.context().mapping->status().cache_generation;
  if (std::exchange(shared_generation_, shared) != shared) clear();
}

const ResultStore::Result* QueryCache::find(const CacheKey& key) {
  follow_generation();
  return store_.find(key);
}

HitRecord& QueryCache::record_of(std::uint64_t statement) {
  constexpr std::size_t kRecords = 4096;
  if (records_.empty()) records_.resize(kRecords);
  auto& [owner, record] = records_[statement % kRecords];
  if (std::exchange(owner, statement) != statement) record = {};
  return record;
}

CacheFill* QueryCache::find_fill(const CacheKey& key) {
  const auto found = fills_.find(key);
  return found != fills_.end() ? found->second : nullptr;
}

std::unique_ptr<CacheFill> QueryCache::start_fill(const CacheKey& key, const ResultOrigin& origin) {
  constexpr std::uint64_t kMaxKeyBytes = 2U << 20U;
  if (filling_key_bytes_ > kMaxKeyBytes) return nullptr;
  filling_key_bytes_ += key.bytes.size();
  if (spare_fills_.empty()) spare_fills_.push_back(std::make_unique<CacheFill>());
  std::unique_ptr<CacheFill> fill = std::move(spare_fills_.back());
  spare_fills_.pop_back();
  fill->key = key.bytes;
  fill->hash = key.hash;
  fill->origin = origin;
  fill->generation = generation_;
  fills_.emplace(CacheKey{fill->key, key.hash}, fill.get());
  return fill;
}

bool QueryCache::append(CacheFill& fill, Bytes reply) {
  constexpr std::uint64_t kPartForFills = 32;
  const auto largest = static_cast<std::uint64_t>(runtime_.config().memqcache_maxcache);
  const bool is_alone = filling_bytes_ == fill.reply.size();
  const bool has_room = is_alone || filling_bytes_ + reply.size() <= limit_.bytes / kPartForFills;
  if (!has_room || fill.reply.size() + reply.size() > largest) return false;
  fill.reply.append(as_text(reply));
  filling_bytes_ += reply.size();
  return true;
}

void QueryCache::finish(std::unique_ptr<CacheFill> fill, std::size_t size, std::uint64_t rows) {
  if (fill->generation == generation_) {
    const std::uint64_t added = fill->key.size() + size;
    if (allowance_.bytes < added || allowance_.entries == 0) update_limit();
    allowance_.bytes -= std::min(allowance_.bytes, added);
    --allowance_.entries;
    store_.put({fill->key, fill->hash},
               {fill->origin, rows, std::string_view(fill->reply).substr(0, size)}, limit_);
    publish();
  }
  abandon(std::move(fill));
}

void QueryCache::abandon(std::unique_ptr<CacheFill> fill) {
  constexpr std::size_t kMaxSpares = 64;
  constexpr std::size_t kMaxSpareSize = 4096;
  fills_.erase(CacheKey{fill->key, fill->hash});
  filling_key_bytes_ -= fill->key.size();
  filling_bytes_ -= fill->reply.size();
  fill->reply.clear();
  fill->waiters.clear_and_dispose([](FillWaiter* waiter) { waiter->on_fill_ended(); });
  if (spare_fills_.size() < kMaxSpares &&
      fill->key.capacity() + fill->reply.capacity() <= kMaxSpareSize)
    spare_fills_.push_back(std::move(fill));
}

// The allowances of all children together are a small part of the total, which bounds the excess
// that arises when they grow at the same time.
void QueryCache::update_limit() {
  constexpr std::uint64_t kSteps = 128;
  row_.in_use = true;
  publish();
  const shmem::CacheTotals all = runtime_.context().mapping->cache_totals();
  const ResultStore::Size own = store_.size();
  const config::Config& config = runtime_.config();
  limit_ = {share_of(static_cast<std::uint64_t>(config.memqcache_total_size), all.children,
                     all.bytes - own.bytes),
            share_of(static_cast<std::uint64_t>(config.memqcache_max_num_cache), all.children,
                     all.entries - own.entries)};
  const bool is_held_back = ceiling_ < limit_.bytes && own.bytes >= ceiling_ - (ceiling_ / 16);
  if (is_held_back && !std::exchange(has_warned_, true))
    log::warning("the query cache stays below memqcache_total_size, because memory is short; this "
                 "child keeps {} bytes",
                 ceiling_);
  limit_.bytes = std::min(limit_.bytes, ceiling_);
  allowance_ = {limit_.bytes / kSteps, (limit_.entries / kSteps) + 1};
}

bool QueryCache::limit_to(std::uint64_t bytes) {
  ceiling_ = bytes;
  if (store_.size().bytes <= bytes) return false;
  sweep();
  ::malloc_trim(0);
  return true;
}

void QueryCache::publish() {
  row_.entries.store(store_.size().entries, std::memory_order_relaxed);
  row_.bytes.store(store_.size().bytes, std::memory_order_relaxed);
  peak_bytes_ = std::max(peak_bytes_, store_.size().bytes);
}

bool QueryCache::wants_sample() {
  constexpr std::int64_t kLongestPeriod = 1000;
  const std::int64_t limit = runtime_.config().memqcache_max_staleness;
  const Milliseconds period(limit == 0 ? kLongestPeriod : std::min(limit / 4, kLongestPeriod));
  const Monotonic now = runtime_.loop().now();
  if (now - sample_requested_at_ <= period) return false;
  sample_requested_at_ = now;
  return true;
}

void QueryCache::clear() {
  ++generation_;
  store_.shrink_to({});
  records_.clear();
  allowance_ = {};
  row_.in_use = false;
  publish();
}

void QueryCache::clear_in_all_children() {
  ++runtime_.context().mapping->status().cache_generation;
  follow_generation();
}

void QueryCache::sweep() {
  follow_generation();
  if (row_.in_use) {
    update_limit();
    store_.shrink_to(limit_);
    publish();
  }
  // Otherwise the process would keep the memory that another child now uses too.
  const auto total = static_cast<std::uint64_t>(runtime_.config().memqcache_total_size);
  const std::uint64_t freed = peak_bytes_ - store_.size().bytes;
  if (freed <= std::max(total / 64, peak_bytes_ / 8)) return;
  store_.compact();
  ::malloc_trim(0);
  peak_bytes_ = store_.size().bytes;
}

} // namespace weir::child
