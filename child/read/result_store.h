// Replies by key, with the least recently used ones evicted first. It does not judge whether a
// reply is still right. Finding one does not allocate.
#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <cstddef>
#include <cstdint>
#include <list>
#include <string>
#include <string_view>

namespace weir::child {

// Whole keys are compared. The hash only saves time.
struct CacheKey {
  std::string_view bytes;
  std::size_t hash = 0;

  bool operator==(const CacheKey& other) const {
    return hash == other.hash && bytes == other.bytes;
  }
  struct Hash {
    using is_avalanching = void;
    std::size_t operator()(const CacheKey& key) const { return key.hash; }
  };
};

// What decides whether a reply may still be served.
struct ResultOrigin {
  std::int64_t stamp_us = 0;       // see is_fresh()
  std::uint64_t catalog_epoch = 0; // before the read was routed
  std::uint64_t query_key = 0;     // in RecentTables, for PGPOOL SET CACHE DELETE
};

class ResultStore {
public:
  struct Result {
    ResultOrigin origin;
    std::uint64_t rows = 0;
    std::string_view reply; // without ReadyForQuery
  };
  struct Size {
    std::uint64_t bytes = 0; // including the bookkeeping
    std::uint64_t entries = 0;
  };

  // Null if there is none. Valid until the store is next changed.
  const Result* find(const CacheKey& key);
  // Copies the key and the reply, and replaces an earlier result. Does nothing if it alone exceeds
  // the limit.
  void put(const CacheKey& key, const Result& result, Size limit);
  void shrink_to(Size limit);
  // Frees the part of the index that removed results have left. Takes time.
  void compact() { index_.rehash(0); }
  Size size() const { return {bytes_, entries_.size()}; }

private:
  struct Entry {
    std::string bytes; // `key` and `result.reply` point into it
    CacheKey key;
    Result result;
  };
  using Entries = std::list<Entry>;

  static std::uint64_t cost_of(std::size_t bytes);
  void remove(Entries::iterator entry);

  Entries entries_; // the most recently used is first
  boost::unordered_flat_map<CacheKey, Entries::iterator, CacheKey::Hash> index_;
  std::uint64_t bytes_ = 0;
};

} // namespace weir::child
