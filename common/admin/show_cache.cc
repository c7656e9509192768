#include "common/admin/show_cache.h"

namespace weir::admin {

Rowset show_cache() {
  return {{{"num_cache_hits", kInt8},
           {"num_selects", kInt8},
           {"cache_hit_ratio"},
           {"num_hash_entries", kInt8},
           {"used_hash_entries", kInt8},
           {"num_cache_entries", kInt8},
           {"used_cache_entries_size", kInt8},
           {"free_cache_entries_size", kInt8},
           {"fragment_cache_entries_size", kInt8}},
          {Row{"0", "0", "0.00", "0", "0", "0", "0", "0", "0"}}};
}

} // namespace weir::admin
