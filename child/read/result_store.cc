#include "child/read/result_store.h"

#include <iterator>

namespace weir::child {

// Two allocations with their headers, the list's links, and an index that may be less than half
// full.
std::uint64_t ResultStore::cost_of(std::size_t bytes) {
  constexpr std::size_t kAllocations = 48;
  constexpr std::size_t kIndex = 5 * sizeof(decltype(index_)::value_type) / 2;
  return bytes + sizeof(Entry) + kAllocations + kIndex;
}

const ResultStore::Result* ResultStore::find(const CacheKey& key) {
  const auto found = index_.find(key);
  if (found == index_.end()) return nullptr;
  entries_.splice(entries_.begin(), entries_, found->second);
  return &found->second->result;
}

void ResultStore::put(const CacheKey& key, const Result& result, Size limit) {
  if (const auto found = index_.find(key); found != index_.end()) remove(found->second);
  const std::size_t size = key.bytes.size() + result.reply.size();
  if (cost_of(size) > limit.bytes || limit.entries == 0) return;
  shrink_to({limit.bytes - cost_of(size), limit.entries - 1});
  Entry& entry = entries_.emplace_front();
  entry.bytes.reserve(size);
  const std::string_view bytes = entry.bytes.append(key.bytes).append(result.reply);
  entry.key = {bytes.substr(0, key.bytes.size()), key.hash};
  entry.result = {result.origin, result.rows, bytes.substr(key.bytes.size())};
  index_.emplace(entry.key, entries_.begin());
  bytes_ += cost_of(size);
}

void ResultStore::shrink_to(Size limit) {
  while (bytes_ > limit.bytes || entries_.size() > limit.entries) remove(std::prev(entries_.end()));
}

void ResultStore::remove(Entries::iterator entry) {
  bytes_ -= cost_of(entry->bytes.size());
  index_.erase(entry->key);
  entries_.erase(entry);
}

} // namespace weir::child
