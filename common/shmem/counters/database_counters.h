// A counter for each database, in shared memory. Databases whose names collide share one.
#pragma once

#include <array>
#include <atomic>
#include <functional>

#include "common/base/catalog_name.h"

namespace weir::shmem {

class DatabaseCounters {
public:
  std::atomic<std::uint64_t>& of(std::string_view catalog) {
    return counters_.at(std::hash<std::string_view>()(database_of(catalog)) % counters_.size());
  }

private:
  std::array<std::atomic<std::uint64_t>, 512> counters_{};
};

} // namespace weir::shmem
