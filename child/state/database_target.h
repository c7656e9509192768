// The key of a pool and of what is known about its logins. Its config::Route says which
// server and database the name stands for, so a reload can change that under connected clients.
#pragma once

#include <compare>
#include <string>

namespace weir::child {

struct DatabaseTarget {
  std::string database; // as the client named it
  std::string user;     // on the server: the forced user, or else the client's
  std::strong_ordering operator<=>(const DatabaseTarget&) const = default;
};

} // namespace weir::child
