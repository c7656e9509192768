// Entries for statements that differ from their pattern only in values or in savepoint names.
// An entry is used again once its caller has dropped it, so that nothing is allocated or copied.
#pragma once

#include <array>
#include <cstddef>
#include <memory>

namespace weir::parser {

struct Entry;

class EntryPool {
public:
  // An entry that nothing else refers to, with the facts of `pattern`. It may have the values of an
  // earlier use with that pattern, so the caller must set them all.
  const std::shared_ptr<Entry>& take(const std::shared_ptr<const Entry>& pattern);

private:
  std::shared_ptr<Entry>& next_slot() { return entries_[next_++ % entries_.size()]; }

  std::array<std::shared_ptr<Entry>, 32> entries_{};
  std::size_t next_ = 0;
};

} // namespace weir::parser
