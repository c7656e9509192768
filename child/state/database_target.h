// Where the statements of a client go. Pools and caches are keyed by the target. Authentication
// rules, statistics and the console use the names that the client sent.
#pragma once

#include <compare>
#include <string>

namespace weir::child {

struct DatabaseTarget {
  int cluster = 0;      // 0: the backend_hostnameN nodes
  std::string database; // on the server
  std::string user;     // on the server
  std::strong_ordering operator<=>(const DatabaseTarget&) const = default;
};

// Resolves the names of a startup packet, once for each login. Cluster 0 serves every database,
// under the client's own names.
inline DatabaseTarget look_up_database(const std::string& database, const std::string& user) {
  return {0, database, user};
}

} // namespace weir::child
