// What the health check reads of a server's replication settings and sessions. A field keeps its
// initial value if its query fails.
#pragma once

#include <cstdint>

#include "common/shmem/node_view.h"

namespace weir::shmem {

struct ReplicationFacts {
  FixedText<512> synchronous_list; // synchronous_standby_names
  bool commits_wait = false;       // the default synchronous_commit waits for that list
  // Separated by spaces. Of a primary: all. Of a standby: the usable copies of failover slots.
  FixedText<512> logical_slots;
  bool has_patroni = false;          // a superuser's session has Patroni's name
  std::int64_t patroni_idle_ms = -1; // since its last statement; -1: unknown

  // Of a standby:
  FixedText<64> name; // its application_name, in lower case; empty: unknown
  std::int64_t apply_delay_ms = 0;
  bool replay_paused = false;
  std::uint64_t replayed = 0;
  // After a restart, its position is too low until it has replayed the WAL on its disk.
  bool knows_wal_end = false;

  // Of a primary:
  std::int32_t confirming = -1; // connected standbys that the list matches; -1: unknown
  std::uint64_t oldest_waiting_xid = 0;
  std::uint64_t confirmed_lsn =
      0; // the most that any of those standbys was seen to replay on this timeline
  FixedText<128> subscriptions;      // the enabled ones
  FixedText<128> lazy_subscriptions; // those whose commits do not wait for a standby

  // A standby that is kept behind on purpose. A shorter delay is treated as lag.
  bool is_delayed() const { return apply_delay_ms >= 5000; }
  // A standby connects to a new primary only when it has replayed the WAL that it has.
  bool follows_late() const { return is_delayed() || replay_paused; }
};

} // namespace weir::shmem
