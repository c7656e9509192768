#include "parser/entry_pool.h"

#include "parser/facts_cache.h"

namespace weir::parser {

const std::shared_ptr<Entry>& EntryPool::take(const std::shared_ptr<const Entry>& pattern) {
  for (const auto& entry : entries_) {
    if (entry.use_count() == 1 && entry->pattern == pattern) return entry;
  }
  // If all are in use, they are replaced in turn: a prepared statement may keep its entry for ever.
  std::shared_ptr<Entry>* slot = &next_slot();
  for (std::size_t left = entries_.size(); left > 0 && slot->use_count() > 1; --left)
    slot = &next_slot();
  if (slot->use_count() != 1) *slot = std::make_shared<Entry>();
  (*slot)->pattern = pattern;
  (*slot)->facts = pattern->facts;
  return *slot;
}

} // namespace weir::parser
