#include "common/base/invariant.h"

#include <set>
#include <string_view>
#include <utility>

#include "common/base/check.h"
#include "common/base/log.h"

namespace weir {
namespace {

struct Violations {
  std::atomic<std::uint64_t>* counter = nullptr;
  std::set<std::pair<std::string_view, int>> logged_places;
};

Violations& violations() {
  static Violations of_this_process;
  return of_this_process;
}

} // namespace

void count_violations_in(std::atomic<std::uint64_t>* counter) {
  violations().counter = counter;
}

void report_violation(const char* expression, const char* file, int line) {
  if (violations().counter != nullptr) ++*violations().counter;
  if (violations().logged_places.emplace(file, line).second)
    log::error("internal check failed: {} ({}:{}); please report this bug in pgweir", expression,
               file, line);
}

bool on_violation(const char* expression, const char* file, int line) {
#ifdef NDEBUG
  report_violation(expression, file, line);
  return false;
#else
  check_failed(expression, file, line);
#endif
}

} // namespace weir
