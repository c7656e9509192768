#include "common/base/findings.h"

#include "common/base/sql_literal.h"

namespace weir::findings {

std::string_view urgency_name(Urgency urgency) {
  return urgency == Urgency::Critical ? "critical" : "warning";
}

std::string wal_size_text(std::int64_t bytes) {
  return bytes >= 10 << 20 ? fmt::format("{} MB", bytes >> 20)
                           : fmt::format("{} kB", (bytes + 1023) >> 10);
}

std::optional<Finding> test_inactive_slot(const std::string& name, std::int64_t bytes,
                                          std::int64_t limit) {
  if (limit == 0 || bytes < limit) return std::nullopt;
  // PostgreSQL allows no character in a slot's name that needs escaping, but a server may be wrong.
  const bool is_plain = name.find_first_of("'\\") == std::string::npos;
  return finding<Kind::InactiveSlot>(name, wal_size_text(bytes),
                                     is_plain ? "'" + name + "'" : sql_literal(name));
}

} // namespace weir::findings
