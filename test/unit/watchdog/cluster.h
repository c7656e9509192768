// Pictures of a cluster for tests, written in a line.
#pragma once

#include <initializer_list>
#include <string>

#include "watchdog/agreement/cluster_state.h"

namespace weir::watchdog {

// One letter a backend node: u (it is up), d (down), ? (no verdict).
inline Member member(const std::string& sees, int primary = 0, int priority = 1) {
  Member made;
  for (const char c : sees)
    made.record.nodes.push_back({c == 'u' ? Seen::Up : c == 'd' ? Seen::Down : Seen::Unknown, 1});
  made.record.primary = primary;
  made.record.priority = priority;
  return made;
}

// The pgweirs 0, 1, ... ; an empty text: that one is not there.
inline ClusterState cluster(std::initializer_list<std::string> members) {
  ClusterState state;
  state.revision = 100;
  int id = 0;
  for (const std::string& sees : members) {
    if (!sees.empty()) {
      Member one = member(sees);
      one.lease = 70 + id;
      one.modified = 50 + id;
      state.members.emplace(id, one);
    }
    ++id;
  }
  return state;
}

} // namespace weir::watchdog
