// The name of an operating system user, for messages.
#pragma once

#include <pwd.h>

#include <string>

namespace weir {

// A container's user may have no entry in /etc/passwd. sudo accepts the form that it gets then.
inline std::string user_name(uid_t uid) {
  const passwd* entry = ::getpwuid(uid);
  return entry != nullptr ? entry->pw_name : '#' + std::to_string(uid);
}

} // namespace weir
