#include "common/base/io/login_warnings.h"

#include <set>
#include <string>
#include <utility>

#include "common/base/log.h"

namespace weir {

void log_login_warning(std::string_view role, std::string_view message, std::string_view detail) {
  constexpr std::size_t kMostRemembered = 10'000;
  static std::set<std::pair<std::string, std::string>> logged;
  if (logged.size() < kMostRemembered && logged.emplace(role, message).second)
    log::warning("the server warns at the login of role \"{}\": {}{}{}", role, message,
                 detail.empty() ? "" : ". ", detail);
}

} // namespace weir
