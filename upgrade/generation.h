// What the parent passes to the program that it executes in an upgrade. The numbers of descriptors
// stay valid across exec(). It is not stored anywhere.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/clock.h"
#include "common/base/record.h"
#include "common/ledger/ledger.h"
#include "common/shmem/observations.h"
#include "common/shmem/pooler_state.h"

namespace weir::config {
BOOST_DESCRIBE_STRUCT(RuntimeLimits, (),
                      (pool_size, min_pool_size, reserve_pool_size, max_connections,
                       max_client_connections))
} // namespace weir::config
namespace weir::ledger {
BOOST_DESCRIBE_STRUCT(Override, (), (kind, database, user, limits))
} // namespace weir::ledger
namespace weir::shmem {
BOOST_DESCRIBE_STRUCT(StatementOverride, (), (fingerprint, calls))
} // namespace weir::shmem

namespace weir::upgrade {

// It covers this record and all others that processes exchange in an upgrade, with the meaning of
// their numbers and hashes. Two programs must have the same. Appending a member is compatible; any
// other change needs a new version, which users can reach only by a restart.
inline constexpr std::string_view kHandOverVersion = "pgweir hand-over 1";

using Pairs = std::vector<std::pair<std::string, std::string>>;

// Where the configuration comes from, as for a reload.
struct ConfigSource {
  std::string file;
  std::string directory;
  config::Dialect dialect = config::Dialect::Native;
  Pairs overrides;
  Pairs console_settings;
  std::string password_key;
  Pairs startup_values; // see startup_values()
};
BOOST_DESCRIBE_STRUCT(ConfigSource, (),
                      (file, directory, dialect, overrides, console_settings, password_key,
                       startup_values))

// What the command line and systemd have said at the first start.
struct StartFlags {
  bool discard_status = false;
  bool pgbouncer_signals = false;
  bool drains = false;   // --drain
  bool replaces = false; // -R
  bool is_quiet = false;
  bool is_daemon = false;
  std::int64_t watchdog_us = 0; // WatchdogSec; 0: not set
};
BOOST_DESCRIBE_STRUCT(StartFlags, (),
                      (discard_status, pgbouncer_signals, drains, replaces, is_quiet, is_daemon,
                       watchdog_us))

// Of parent::ListenSockets.
struct Listeners {
  std::vector<std::pair<std::int32_t, bool>> sockets; // and whether it is a Unix socket
  bool are_from_systemd = false;
  std::vector<std::pair<std::string, std::uint64_t>> files; // with their inodes
  Pairs spare_links;
};
BOOST_DESCRIBE_STRUCT(Listeners, (), (sockets, are_from_systemd, files, spare_links))

// A forked process that takes orders.
struct Member {
  enum class Kind : std::uint8_t { Child, Watchdog, Budget, Relay };

  Kind kind = Kind::Child;
  std::int32_t pid = 0;
  std::int32_t channel = -1;
  std::uint32_t connections = 0;
  std::string release{};  // of a relay
  std::int64_t since = 0; // likewise, in epoch seconds
};
BOOST_DESCRIBE_STRUCT(Member, (), (kind, pid, channel, connections, release, since))

struct DatabaseState {
  std::string name;
  shmem::PauseCause paused = shmem::PauseCause::None;
  bool resumed = false;
  bool disabled = false;
};
BOOST_DESCRIBE_STRUCT(DatabaseState, (), (name, paused, resumed, disabled))

struct NodeState {
  std::string hostname;
  std::int32_t port = 0;
  bool serves = false;
  bool is_primary = false;
  shmem::Belief belief = shmem::Belief::Unknown;
  std::string trouble{};
  std::string address{};
  bool is_checked = false; // it serves, and the health check has read its role
  // Otherwise clients' connections may have reported that. See shmem::Observation.
  std::int8_t reported_in_recovery = -1;
  std::int64_t reported_started_at = 0;
};
BOOST_DESCRIBE_STRUCT(NodeState, (),
                      (hostname, port, serves, is_primary, belief, trouble, address, is_checked,
                       reported_in_recovery, reported_started_at))

// The part of the shared memory that nothing else would restore.
struct SharedState {
  std::string salt_seed;
  std::uint64_t instance_id = 0;
  std::uint64_t logins = 0; // the most of any child's slot
  std::uint64_t connection_serial = 0;
  bool currval_called = false;
  bool suspended = false;
  DatabaseState all_databases;
  std::vector<DatabaseState> databases;
  std::vector<shmem::StatementOverride> statement_limits;
  std::vector<ledger::Override> limits;
  std::vector<NodeState> nodes;
};
BOOST_DESCRIBE_STRUCT(SharedState, (),
                      (salt_seed, instance_id, logins, connection_serial, currval_called, suspended,
                       all_databases, databases, statement_limits, limits, nodes))

struct Generation {
  enum class Purpose : std::uint8_t {
    Check,   // a trial in a process of its own; no descriptor is valid
    Upgrade, // take over, or else execute the old program for Return
    Return,  // take over from its own children
  };

  Purpose purpose = Purpose::Check;
  std::string release;      // of the old program
  std::string process_name; // as in /proc/self/comm
  std::int32_t old_program = -1;
  std::string old_inputs; // security::Inputs::record(), which only the old program reads
  std::string new_inputs; // the same of the new one, as its check has read them
  std::string failure;    // why it returns
  ConfigSource source;
  StartFlags flags;
  Listeners client_sockets;
  Listeners pcp_sockets;
  Listeners http_sockets;
  std::vector<Member> members;
  SharedState shared;
  Monotonic held_since{};
};
BOOST_DESCRIBE_STRUCT(Generation, (),
                      (purpose, release, process_name, old_program, old_inputs, new_inputs, failure,
                       source, flags, client_sockets, pcp_sockets, http_sockets, members, shared,
                       held_since))

} // namespace weir::upgrade
