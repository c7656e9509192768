// The effect of PAUSE, DISABLE, KILL and the related console commands. The parent publishes the
// whole state. A child acts on a one-time command when it sees a newer stamp for it.
#pragma once

#include <array>
#include <cstdint>
#include <span>

#include "common/shmem/views/node_view.h"

namespace weir::shmem {

enum class PoolerAction : std::uint8_t {
  None,
  Pause,
  Resume,
  Suspend,
  Disable,
  Enable,
  Kill,
  KillClient,
  Reconnect,
  WaitClose,
  Shutdown,
  WaitForClients,
  WaitForServers,
  Reload,
  Set,
  LimitStatement,
  CancelClient,
  CancelStatement,
  EnforcePause // the TIMEOUT of a PAUSE has expired
};

// A limit that LIMIT STATEMENT has set.
struct StatementOverride {
  static constexpr std::int32_t kNone = -1;    // no limit, whatever the configuration says
  static constexpr std::int32_t kDefault = -2; // only in a request: remove the override
  std::uint64_t fingerprint = 0;               // 0: unused
  std::int32_t calls = 0;
};

struct PoolerRequest {
  PoolerAction action = PoolerAction::None;
  FixedText<64> name;          // a database, or empty for all; with Set, the parameter
  FixedText<1024> value;       // with Set
  std::uint64_t client = 0;    // with KillClient and CancelClient, its serial number
  StatementOverride statement; // with LimitStatement and CancelStatement
};

enum class PauseCause : std::uint8_t { None, Command, Kill };

struct DatabaseControl {
  FixedText<64> name;
  PauseCause paused = PauseCause::None;
  bool resumed = false; // exempt from a KILL of all databases
  bool disabled = false;
  // Microseconds of the monotonic clock; 0: never.
  std::int64_t killed_at = 0;
  std::int64_t reconnect_at = 0;
  std::int64_t pause_enforced_at = 0;
  std::int64_t wait_close_at = 0;
};

struct PoolerState {
  static constexpr std::size_t kMaxDatabases = 512;
  struct ClientKill {
    std::uint64_t client = 0;
    std::int64_t at = 0;
  };

  struct Cancel { // of one client's statement, or of all with that fingerprint
    std::uint64_t client = 0;
    std::uint64_t fingerprint = 0;
    std::int64_t at = 0;
  };

  std::int64_t changed_at = 0;                // increases with each change
  PoolerAction shutdown = PoolerAction::None; // WaitForClients or WaitForServers
  std::int64_t shutdown_at = 0;               // when that began
  bool suspended = false;
  DatabaseControl all;
  std::array<ClientKill, 64> client_kills{};
  std::array<Cancel, 64> cancels{};
  std::array<StatementOverride, 256> statement_limits{};
  std::size_t count = 0;
  std::array<DatabaseControl, kMaxDatabases> entries{};

  std::span<const DatabaseControl> databases() const { return std::span(entries).first(count); }
  // A neutral entry if no command has named the database.
  const DatabaseControl& of(std::string_view database) const {
    static const DatabaseControl none;
    const auto found =
        std::ranges::find(databases(), database, [](auto& one) { return one.name.view(); });
    return found != databases().end() ? *found : none;
  }
  // The database's server connections are closed when they are released, and none are opened.
  bool paused(std::string_view database) const {
    const DatabaseControl& own = of(database);
    return own.paused != PauseCause::None || (all.paused != PauseCause::None && !own.resumed) ||
           shutdown == PoolerAction::WaitForServers;
  }
  std::int64_t pause_enforced_at(std::string_view database) const {
    return std::max(all.pause_enforced_at, of(database).pause_enforced_at);
  }
  std::int64_t wait_close_at(std::string_view database) const {
    return std::max(all.wait_close_at, of(database).wait_close_at);
  }
  // Connections that were opened earlier are outdated.
  std::int64_t reconnect_at(std::string_view database) const {
    return std::max(all.reconnect_at, of(database).reconnect_at);
  }
};

} // namespace weir::shmem
