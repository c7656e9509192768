#include "child/login/login_pair.h"

#include <algorithm>
#include <utility>

namespace weir::child {

SessionSnapshot::Pair facts_of_pair(const LoginInfo& info) {
  return {info.from_primary,          info.parameters,           info.defaults_known,
          info.search_path,           info.serializable_default, info.unusual_isolation,
          info.foreign_role_settings, info.checked_change,       info.fingerprint};
}

void follow_change(LoginCache& logins, BackendCache& backends, const std::string& database,
                   const std::string& user, LoginInfo& info, const SessionSnapshot::Pair& pair) {
  if (pair.checked_change <= info.checked_change) return;
  if (pair.fingerprint != info.fingerprint) {
    backends.login_has_changed(info, database, user, pair.checked_change);
    if (pair.from_primary) logins.update(info, pair.parameters);
  }
  info.fingerprint = pair.fingerprint;
  info.checked_change = pair.checked_change;
}

void learn_pair(LoginInfo& info, SessionSnapshot::Pair pair, ParameterList& told) {
  for (const auto& [name, value] : pair.parameters) {
    const auto is_name = [&name = name](const auto& parameter) { return parameter.first == name; };
    const auto here = std::find_if(info.parameters.begin(), info.parameters.end(), is_name);
    const bool same = !info.ready() || (here != info.parameters.end() && here->second == value);
    if (!same && std::none_of(told.begin(), told.end(), is_name)) told.emplace_back(name, value);
  }
  if (!info.ready()) {
    info.from_primary = pair.from_primary;
    info.parameters = std::move(pair.parameters);
  }
  if (info.defaults_known || !pair.defaults_known) return;
  info.defaults_known = true;
  info.search_path = std::move(pair.search_path);
  info.serializable_default = pair.serializable_default;
  info.unusual_isolation = pair.unusual_isolation;
  info.foreign_role_settings = pair.foreign_role_settings;
}

bool learn_of_siblings(LoginCache& logins, BackendCache& backends, const std::string& database,
                       const std::string& user, LoginInfo& info, SessionSnapshot::Pair pair,
                       std::uint64_t oldest_change) {
  if (pair.checked_change < info.checked_change) return false;
  if (!info.ready()) {
    // Nothing is known here that could have changed: connections from before the last change of the
    // pair are not for it, later ones are.
    if (oldest_change > info.oldest_change)
      backends.login_has_changed(info, database, user, oldest_change);
    info.fingerprint = pair.fingerprint;
    info.checked_change = pair.checked_change;
  } else {
    follow_change(logins, backends, database, user, info, pair);
  }
  ParameterList told;
  learn_pair(info, std::move(pair), told);
  return true;
}

} // namespace weir::child
