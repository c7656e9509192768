// The facts of set_config() calls with bound values. Executions that differ only in the values of
// custom parameters get the same Entry::pattern, and so share what is derived from it.
#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "parser/entry_pool.h"
#include "parser/facts_cache.h"
#include "parser/settings/bound_sets.h"

namespace weir::parser {

class BoundSetCache {
public:
  // `select` has one statement, with bound_sets. Null if bind_set_config() returns nothing.
  std::shared_ptr<const Entry> get(const std::shared_ptr<const Entry>& select,
                                   std::span<const BoundValue> values);

private:
  struct Pattern {
    std::shared_ptr<const Entry> select; // its address is part of the key
    std::shared_ptr<const Entry> entry;
  };

  boost::unordered_flat_map<std::string, Pattern> patterns_;
  std::string key_;
  std::vector<SetChange> sets_;
  EntryPool filled_;
};

} // namespace weir::parser
