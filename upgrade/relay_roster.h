// The parent's list of old children that may still relay connections. It publishes them for SHOW
// RELAYS, and ends those that have outlived upgrade_relay_timeout.
#pragma once

#include <list>

#include "common/process/role_context.h"
#include "upgrade/generation.h"
#include "upgrade/link/channel.h"

namespace weir::upgrade {

class RelayRoster {
public:
  // Takes the member's channel.
  void add(Member relay);
  // At least once a second.
  void update(const process::RoleContext& context);
  // After a change of the primary, which ends the other replication connections too.
  void end_streams();
  // Kills those from that upgrade that have neither ended nor begun to relay.
  void kill_silent(std::int64_t since);
  std::vector<Member> members() const;
  // For a forked process.
  void close_channels() { relays_.clear(); }

private:
  struct Entry {
    Member member;
    Channel channel;
  };
  void read_reports();

  std::list<Entry> relays_; // the oldest first
};

} // namespace weir::upgrade
