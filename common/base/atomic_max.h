#pragma once

#include <atomic>

namespace weir::shmem {

// Sets `value` to `wanted` unless it is already at least that. True if it did.
template <typename T> bool raise_to(std::atomic<T>& value, T wanted) {
  for (T seen = value.load(); seen < wanted;) {
    if (value.compare_exchange_weak(seen, wanted)) return true;
  }
  return false;
}

} // namespace weir::shmem
