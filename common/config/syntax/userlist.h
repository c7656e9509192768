// Users and their secrets: lines user:secret (pool_passwd) or "user" "secret" (userlist.txt). Never
// throws.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::config {

struct UserListError {
  int line = 0;
  std::string message;
};
struct UserListEntry {
  int line = 0;
  std::string user;
  std::string secret; // may be empty; includes trailing blanks
  bool quoted = false;
};
struct UserList {
  std::vector<UserListEntry> entries; // in the order of the file
  std::vector<UserListError> errors;
};

UserList parse_userlist(std::string_view text);
// The same, without keeping the entries.
std::vector<UserListError> scan_userlist(std::string_view text,
                                         const std::function<void(UserListEntry)>& on_entry);

} // namespace weir::config
