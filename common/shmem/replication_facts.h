// What the health check reads of a server's replication settings and sessions. A field keeps its
// initial value if its query fails.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "common/shmem/views/node_view.h"

namespace weir::shmem {

// A standby stops replaying if one of these is lower than on its primary, and shuts down if it is
// promoted then.
inline constexpr std::array<std::string_view, 5> kReplayParameters{
    "max_connections", "max_worker_processes", "max_wal_senders", "max_prepared_transactions",
    "max_locks_per_transaction"};

struct ReplicationFacts {
  FixedText<512> synchronous_list; // synchronous_standby_names
  bool list_is_altered = false;    // it was set with ALTER SYSTEM
  bool commits_wait = false;       // the default synchronous_commit waits for that list
  // A role or database whose own synchronous_commit does not, such as "database shop"; or empty.
  FixedText<160> lazy_commits;
  bool may_override_commits = true; // a role or database has its own synchronous_commit
  bool allows_alter_system = true;
  bool has_loss_mark = false; // see cluster/failover/fork_check.h
  // The usable ones, separated by spaces. A standby has copies of the primary's.
  FixedText<512> logical_slots;
  bool has_logical_slots = false;          // also invalidated ones
  FixedText<1024> defaults;                // see server_defaults.h
  std::int64_t oldest_transaction_ms = -1; // of the sessions that the check may see; -1: unknown
  bool has_patroni = false;                // a superuser's session has Patroni's name
  std::int32_t streaming_standbys = 0;     // from this server; counted only under Patroni
  std::array<std::int32_t, kReplayParameters.size()> replay_parameters{};

  // Of a standby:
  FixedText<64> name;               // its application_name, in lower case; empty: unknown
  bool has_other_name = false;      // its WAL receiver has one from PGAPPNAME or a service file
  bool has_fixed_conninfo = false;  // primary_conninfo is on the command line
  FixedText<512> downstream;        // the names of its own standbys, each between two spaces
  bool has_recovery_target = false; // a promotion would end there
  std::int64_t apply_delay_ms = 0;
  bool replay_paused = false;
  FixedText<200> replay_obstacle; // see health/replay_obstacle.h
  bool has_low_parameter = false; // is known to be that obstacle
  std::uint64_t replayed = 0;
  // After a restart, its position is too low until it has replayed the WAL on its disk.
  bool knows_wal_end = false;

  // Of a primary:
  std::int32_t confirming = -1; // connected standbys that the list matches; -1: unknown
  std::uint64_t oldest_waiting_xid = 0;
  bool waits_for_storage = false; // a transaction that has written waits for a write to disk
  // The end of the last WAL record that any of those was seen to confirm, on this timeline.
  std::uint64_t confirmed_lsn = 0;
  FixedText<256> lost_slots;         // invalidated logical slots
  FixedText<256> awaited_slots;      // missing or inactive ones that hold up the failover slots
  FixedText<128> subscriptions;      // the enabled ones
  FixedText<128> lazy_subscriptions; // those whose commits do not wait for a standby
  bool is_read_only = false;         // default_transaction_read_only, for the role of the checks

  // A switchover leaves the old primary so. The role's own setting would show on both servers.
  bool is_closed_for(const ReplicationFacts& primary) const {
    return is_read_only && !primary.is_read_only;
  }
  // False if the check has not read them, as with a wrong password.
  bool has_settings() const { return replay_parameters.front() != 0; }
  bool all_commits_wait() const { return commits_wait && lazy_commits.view().empty(); }
  bool can_replay() const { return replay_obstacle.view().empty(); }
  bool may_be_promoted() const { return can_replay() && !is_delayed() && !has_recovery_target; }
  // A standby that is kept behind on purpose. A shorter delay is treated as lag.
  bool is_delayed() const { return apply_delay_ms >= 5000; }
  // A standby connects to a new primary only when it has replayed the WAL that it has.
  bool follows_late() const { return is_delayed() || replay_paused; }
};

} // namespace weir::shmem
