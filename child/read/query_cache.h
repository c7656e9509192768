// A child's query cache: its results, the reads that are fetching one, and its share of the memory.
// The children exchange no results. Each validates a result when it is used: see CachedReader.
#pragma once

#include <boost/intrusive/list.hpp>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "child/read/cache_rules.h"
#include "child/read/result_store.h"
#include "child/runtime/runtime.h"
#include "common/shmem/cache_row.h"
#include "common/shmem/counters/histogram.h"
#include "parser/facts_cache.h"

namespace weir::child {

// A read that waits for another session to fetch its result.
class FillWaiter : public boost::intrusive::list_base_hook<
                       boost::intrusive::link_mode<boost::intrusive::auto_unlink>> {
public:
  // The result may or may not be in the cache now. Must not use the cache at once.
  virtual void on_fill_ended() = 0;

protected:
  ~FillWaiter() = default;
};

// A result on its way from a server.
struct CacheFill {
  std::string key;
  std::size_t hash = 0;
  ResultOrigin origin;
  std::uint64_t generation = 0; // QueryCache's
  std::string reply;
  boost::intrusive::list<FillWaiter, boost::intrusive::constant_time_size<false>> waiters;
};

class QueryCache {
public:
  explicit QueryCache(Runtime& runtime);

  CacheKey key_of(std::string_view bytes) const { return {bytes, hash_(bytes)}; }
  // Null if there is none. Valid until the next call that changes the cache.
  const ResultStore::Result* find(const CacheKey& key);
  // `statement` identifies a statement without its values.
  HitRecord& record_of(std::uint64_t statement);
  void count_hit() { shmem::add_as_owner(row_.hits); }
  void count_miss() { shmem::add_as_owner(row_.misses); }

  CacheFill* find_fill(const CacheKey& key);
  // The key must have no fill. End it with one of the next two. Null if pending fills use too much
  // memory.
  std::unique_ptr<CacheFill> start_fill(const CacheKey& key, const ResultOrigin& origin);
  // Stores the first `size` bytes of the reply.
  void finish(std::unique_ptr<CacheFill> fill, std::size_t size, std::uint64_t rows);
  void abandon(std::unique_ptr<CacheFill> fill);
  // False if the reply is too large, by itself or with those of the other fills.
  bool append(CacheFill& fill, Bytes reply);

  // True at most a few times within memqcache_max_staleness.
  bool wants_sample();
  // Forgets all results, including those on their way.
  void clear();
  void clear_in_all_children();
  // Call about once a second. It makes room for other children.
  void sweep();
  std::uint64_t bytes() const { return store_.size().bytes; }
  // Limits the size further, because memory is short. True if that has removed results.
  bool limit_to(std::uint64_t bytes);

private:
  void follow_generation();
  void update_limit();
  void publish();

  Runtime& runtime_;
  shmem::CacheRow& row_;
  const parser::FactsCache::Hash hash_;
  ResultStore store_;
  ResultStore::Size limit_;
  ResultStore::Size allowance_; // what it may store before it computes the limit again
  std::uint64_t ceiling_ = UINT64_MAX;
  bool has_warned_ = false; // of the ceiling
  std::uint64_t peak_bytes_ = 0;
  boost::unordered_flat_map<CacheKey, CacheFill*, CacheKey::Hash> fills_;
  std::vector<std::unique_ptr<CacheFill>> spare_fills_;
  std::uint64_t filling_bytes_ = 0;
  std::uint64_t filling_key_bytes_ = 0;
  std::vector<std::pair<std::uint64_t, HitRecord>> records_; // by a hash of the statement
  std::uint64_t shared_generation_ = 0;
  std::uint64_t generation_ = 0;
  Monotonic sample_requested_at_{};
};

} // namespace weir::child
