// The settings of the managed etcd member, and the rules that they must meet. Pure.
#pragma once

#include <string>
#include <vector>

#include "common/base/clock.h"
#include "common/base/result.h"

namespace weir::watchdog {

struct MemberMachine {
  std::string host; // hostnameN
  int port = 0;     // wd_portN, for etcd's peers; its clients have the one above
};

struct MemberSettings {
  int machine = 0; // this one's place in the list
  std::vector<MemberMachine> machines;
  std::string folder;           // made if it is not there; nobody else may read it
  std::string authkey{};        // empty: all machines must be this one
  std::string listen_address{}; // numeric; empty: all addresses, or with no key loopback
  std::string program = "etcd";
  Milliseconds grace{0}; // LeaseTimes::grace: the local etcd may be this much slower
};

// Fails, naming the parameter, if the member of this machine can never run with these settings.
Status check_member_settings(const MemberSettings& settings);
// The numeric address on which the member listens. `settings` must have passed the check.
std::string member_listen_address(const MemberSettings& settings);

} // namespace weir::watchdog
