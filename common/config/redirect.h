// One entry of app_name_redirect_preference_list, database_redirect_preference_list or
// user_redirect_preference_list: pattern:node or pattern:node(ratio), where node is primary,
// standby or a node's number. Pure.
#pragma once

#include <cstdint>
#include <string_view>

#include "common/base/result.h"
#include "common/config/syntax/pattern.h"

namespace weir::config {

// Where the reads of a session go.
struct Redirect {
  enum class To : std::uint8_t { None, Primary, Standby, Node };
  To to = To::None;
  int node = -1;    // with To::Node, 0 … 127
  double ratio = 1; // how often it counts, 0 … 1
  bool operator==(const Redirect&) const = default;
};

struct RedirectEntry {
  Pattern pattern;
  Redirect redirect; // never To::None
};

// The pattern ends at the last colon, so that it may hold some itself. Blanks around each part do
// not count. Fails (22023) with a message that quotes what is wrong.
Result<RedirectEntry> parse_redirect(std::string_view text);

} // namespace weir::config
