// WEIR_INVARIANT checks a rule whose violation harms only one connection. It returns whether the
// rule holds, and the caller drops that connection if it does not:
//
//   if (!WEIR_INVARIANT(backend->status == 'I')) return discard(...);
//
// A debug build aborts instead, so that tests find a fault where it begins. A release build counts
// every violation, and logs each place once. For a fault that the process cannot survive, use
// WEIR_CHECK. Only the event loop's thread may use it.
#pragma once

#include <atomic>
#include <cstdint>

namespace weir {

// From now on this process and its children add their violations to `counter`. Null stops that.
void count_violations_in(std::atomic<std::uint64_t>* counter);

// What a release build does about a violation. `file` must be a string literal.
[[gnu::cold]] void report_violation(const char* expression, const char* file, int line);

// Returns false, or aborts in a debug build.
[[gnu::cold]] bool on_violation(const char* expression, const char* file, int line);

[[gnu::always_inline]] inline bool check_invariant(bool holds, const char* expression,
                                                   const char* file, int line) {
  return holds || on_violation(expression, file, line);
}

} // namespace weir

#define WEIR_INVARIANT(expression)                                                                 \
  ::weir::check_invariant(static_cast<bool>(expression), #expression, __FILE_NAME__, __LINE__)
