// The users of pool_passwd or auth_file, with their secrets decrypted.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/auth/verifier.h"

namespace weir::auth {

struct PasswordFile {
  struct Entry {
    std::optional<Secret> secret;
    std::optional<Secret> untrimmed;
    std::string error; // why the secret could not be decrypted
    bool operator==(const Entry&) const = default;
  };

  std::string path;
  std::map<std::string, Entry, std::less<>> users;
  std::vector<std::string> warnings;    // "file:line: cause", without secrets
  std::vector<std::string> faults = {}; // those of the warnings whose lines have no effect

  // The user's last non-empty secret; null if there is none or it cannot be decrypted.
  const Secret* find(std::string_view user) const;
  // An unquoted clear-text password that is followed by blanks is ambiguous. find() returns it
  // without them; this returns it with them, to try if a server refuses the former. Otherwise null.
  const Secret* find_untrimmed(std::string_view user) const;
  // True also if the user's secret is empty or cannot be decrypted.
  bool contains(std::string_view user) const;
};

// `key` decrypts AES secrets; `path` is used in messages. Bad lines are skipped with a warning, so
// no content is an error.
PasswordFile parse_password_file(const std::string& path, std::string_view text,
                                 std::string_view key);

} // namespace weir::auth
