// What this machine's etcd member does next: go on with its data, found a cluster, or belong to one
// that others have. Pure.
//
// A cluster is founded by one machine under a token that never comes again, "FOUNDER-RANDOM"; each
// member is named "MACHINE.TOKEN", so that others can tell the token from the list of members. All
// listed machines belong to it from the start, so it works once a majority of them has come, and of
// two clusters only one can ever work. That makes it safe to found one at any time: who finds that
// the others have another that works, or that will, moves its own data aside and goes there.
//
// A member without its data must never return as the one that it was: it would have forgotten what
// it has promised. It is removed from the list and added anew.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/clock.h"
#include "common/etcd/etcd_answers.h"
#include "watchdog/etcd_names.h"

namespace weir::watchdog {

struct ClusterToken {
  int founder = 0;
  std::string random;
  auto operator<=>(const ClusterToken&) const = default;
  std::string text() const;
};
struct MemberName {
  int machine = 0;
  ClusterToken token;
  std::string text() const;
};
std::optional<MemberName> parse_member_name(std::string_view name);

// What the member on a machine says of its cluster.
struct Sight {
  int machine = 0;
  std::string cluster; // its id
  std::vector<ListedMember> members;
  bool works = false; // it has a leader

  // It has worked at some time: members have told their addresses for clients.
  bool has_worked() const;
  std::optional<ClusterToken> token() const;
};

struct MemberSituation {
  int machine = 0;
  std::vector<std::string> peer_urls; // of all listed machines, by their number
  bool has_data = false;              // that can be used
  std::optional<Sight> own{};  // of a member that runs, and has been without a leader for long
  std::vector<Sight> others{}; // of those who answer
  Milliseconds looked{0};      // since there was first need to look at others
};

struct MemberStep {
  enum class Kind : std::uint8_t {
    Wait,
    Start,    // with the data that there is
    Found,    // a new cluster of all listed machines
    Follow,   // be the member that TOKEN's founder has listed, which never was
    Rejoin,   // through machine THROUGH: take STALE off the list, be added
    MoveAside // the data, and look again
  };
  Kind kind = Kind::Wait;
  ClusterToken token{};
  std::vector<ListedMember> members{}; // of the cluster to follow
  int through = -1;
  std::vector<std::uint64_t> stale{};
};

MemberStep plan_member(const MemberSituation& situation);

} // namespace weir::watchdog
