// What the children have at hand, for the console: clients, server connections and their sums by
// pool; and the form in which one child tells another. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "common/base/bytes.h"
#include "common/base/enum_text.h"
#include "common/base/result.h"

namespace weir::admin {

// PgBouncer's words, in lower case.
enum class SocketState : std::uint8_t { Active, Idle, Waiting, Tested, Login, BeingCanceled };
std::string_view socket_state_text(SocketState state);

// What a client is doing, for SHOW ACTIVITY.
struct Activity {
  std::string state; // empty if it is idle
  std::string wait_reason;
  std::int32_t node = -1;
  std::int32_t server_pid = 0;
  std::int64_t age_us = 0;
  std::uint64_t fingerprint = 0; // 0 between statements
  std::string statement;
  std::int32_t blocked_by = -1; // see shmem::LockWaits::Wait::holder
};

// A client or a server connection.
struct SocketFacts {
  std::string database;
  std::string user;
  std::string replication; // "none", "logical", "physical"
  SocketState state = SocketState::Active;
  std::string address; // numeric, "unix" with a Unix socket
  std::int32_t port = 0;
  std::string local_address;
  std::int32_t local_port = 0;
  std::int64_t connected_at = 0; // epoch seconds
  std::int64_t requested_at = 0; // epoch seconds, 0: never
  std::int64_t wait_us = 0;
  bool close_needed = false;
  std::uint64_t self = 0; // unique over all children at the moment
  std::uint64_t link = 0; // the other side, 0: none
  std::int32_t remote_pid = 0;
  std::string application_name;
  std::int32_t prepared_statements = 0;
  std::int32_t id = 0;          // of a client: what its BackendKeyData said
  std::int32_t child = 0;       // pid of the process that has it
  std::int32_t node = -1;       // -1: none
  std::string held_for;         // of a client that holds server connections: why; else empty
  std::int64_t held_us = -1;    // since when; -1: it holds none
  std::string tls{};            // TlsSession::description(); empty for a plain socket
  std::uint64_t serial = 0;     // never used again for another connection
  std::int32_t fd = -1;         // in that child
  std::int64_t state_bytes = 0; // of a client: the estimated memory of its state
  std::string largest_part{};   // of that state
  Activity activity{};          // only with Asked::Activity
};

struct CachedHost {
  std::string host;
  std::int64_t ttl = 0; // seconds left
  std::string addresses;
};

struct PeerCancels {
  std::int32_t peer = 0;
  std::int32_t active = 0;
  std::int32_t waiting = 0;
};

struct ChildMemory {
  std::int32_t pid = 0;
  std::int64_t resident_pages = 0;
};

enum class PoolCount : std::uint8_t {
  ClActive,
  ClWaiting,
  ClActiveCancelReq,
  ClWaitingCancelReq,
  SvActive,
  SvActiveCancel,
  SvBeingCanceled,
  SvIdle,
  SvUsed,
  SvTested,
  SvLogin,
  SvClosing
};
inline constexpr std::size_t kPoolCounts = 12;

// All clients and server connections of one user in one database.
struct PoolFacts {
  std::string database;
  std::string user;
  std::array<std::int32_t, kPoolCounts> counts{};
  std::int64_t longest_wait_us = 0; // of the clients that wait now
  std::int32_t& count(PoolCount kind) { return counts[static_cast<std::size_t>(kind)]; }
  std::int32_t of(PoolCount kind) const { return counts[static_cast<std::size_t>(kind)]; }
  // It has neither clients nor server connections. Only PgBouncer's exact results list such a pool.
  bool empty() const { return counts == decltype(counts){}; }
};

struct Census {
  std::vector<SocketFacts> clients;
  std::vector<SocketFacts> servers;
  std::vector<PoolFacts> pools;     // each once, once merged()
  std::int32_t logins = 0;          // clients that are not logged in yet
  std::vector<std::int32_t> silent; // children that have not answered, by pid
  std::vector<CachedHost> hosts;
  std::vector<PeerCancels> peers;
  std::vector<ChildMemory> memory;
};

void encode_census(std::string& out, const Census& census);
// Adds what BYTES tell to INTO. Malformed bytes are an error (XX000) and leave INTO unchanged.
Status decode_census(Bytes bytes, Census& into);
// Makes one of the pools of equal names, sorted by database and user.
void merge_pools(std::vector<PoolFacts>& pools);

} // namespace weir::admin
