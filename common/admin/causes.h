// The causes under which closed server connections and retries are counted: causes.def.
#pragma once

#include <cstddef>
#include <cstdint>
#include <iterator>
#include <string_view>

#include "common/shmem/counters/connection_events.h"

namespace weir::admin {

struct CauseWords {
  std::string_view name; // in SHOW EVENTS and the metrics
  std::string_view meaning;
  std::string_view pgbouncer_reason; // for log_format = pgbouncer
};

#define RETRY(enumerator, name, meaning)
enum class CloseCause : std::uint8_t {
#define CLOSE(enumerator, name, pgbouncer_reason, meaning) enumerator,
#include "common/admin/causes.def"
#undef CLOSE
};
inline constexpr CauseWords kCloseCauses[] = {
#define CLOSE(enumerator, name, pgbouncer_reason, meaning) {name, meaning, pgbouncer_reason},
#include "common/admin/causes.def"
#undef CLOSE
};
#undef RETRY

#define CLOSE(enumerator, name, pgbouncer_reason, meaning)
enum class RetryCause : std::uint8_t {
#define RETRY(enumerator, name, meaning) enumerator,
#include "common/admin/causes.def"
#undef RETRY
};
inline constexpr CauseWords kRetryCauses[] = {
#define RETRY(enumerator, name, meaning) {name, meaning, {}},
#include "common/admin/causes.def"
#undef RETRY
};
#undef CLOSE

static_assert(std::size(kCloseCauses) <= shmem::kMaxCloseCauses);
static_assert(std::size(kRetryCauses) <= shmem::kMaxRetryCauses);

constexpr const CauseWords& words_of(CloseCause cause) {
  return kCloseCauses[static_cast<std::size_t>(cause)];
}

} // namespace weir::admin
