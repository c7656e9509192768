// The list in findings.def. SHOW WARNINGS, the status page, doctor and the log print from it.
#pragma once

#include <fmt/format.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/ascii.h"

namespace weir::findings {

// Critical: clients fail now, data is at risk, or the next failure would not be handled.
enum class Urgency : std::uint8_t { Warning, Critical };
std::string_view urgency_name(Urgency urgency);

enum class Kind : std::uint8_t {
#define FINDING(enumerator, ...) enumerator,
#include "common/base/findings.def"
#undef FINDING
};

struct Definition {
  std::string_view code;
  Urgency urgency;
  std::string_view alert; // empty: it has none
  std::string_view cause;
  std::string_view fix;
};
// By Kind.
inline constexpr Definition kList[] = {
#define FINDING(enumerator, code, urgency, ...) {code, Urgency::urgency, __VA_ARGS__},
#include "common/base/findings.def"
#undef FINDING
};

struct Finding {
  Kind kind;
  std::string cause; // without a final period
  std::string fix;

  // The cause and the fix, as sentences.
  std::string message() const { return cause + (fix.empty() ? "." : ". ") + fix; }
  // The cause, for a log line or the inside of a sentence.
  std::string clause() const { return lower(cause.front()) + cause.substr(1); }
};

// The compiler checks the arguments against the row's formats.
template <Kind kKind> Finding finding(const auto&... arguments) {
  constexpr Definition kRow = kList[static_cast<std::size_t>(kKind)];
  return {kKind, fmt::format(kRow.cause, arguments...), fmt::format(kRow.fix, arguments...)};
}

std::string wal_size_text(std::int64_t bytes);
// `limit` is inactive_slot_warning_size. The caller puts the node in front of the cause.
std::optional<Finding> test_inactive_slot(const std::string& name, std::int64_t bytes,
                                          std::int64_t limit);

} // namespace weir::findings
