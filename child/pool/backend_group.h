// One pool of BackendCache, and the requests for its connections.
#pragma once

#include <algorithm>
#include <deque>
#include <map>
#include <set>

#include "child/backend/backend_login.h"
#include "child/pool/refusal_backoff.h"
#include "child/pool/upkeep.h"

namespace weir::parser {
struct Entry;
}

namespace weir::child {

struct AcquireFailure {
  enum class Kind {
    // max_pool or the server (53300, see `login`) allows no more, and the request may not wait
    Full,
    Timeout,  // ... and none came free in time
    Login,    // see `login`
    NoRoom,   // more connections than pgweir can keep account of
    Overload, // overload_wait_timeout; see `overload`
  } kind = Kind::Full;
  LoginFailure login;
  // Timeout: which one; None: max_pool, or the server's answer
  ledger::Limit limit = ledger::Limit::None;
  bool give_up = false; // Login: it has failed for server_login_wait, and nobody shall wait
  // Its fingerprint is also set for the Timeout of a statement that was over its share.
  struct Overload {
    std::uint64_t fingerprint = 0;
    std::int64_t connections = 0;
    std::int64_t capacity = 0;
  } overload{};
  Holders holders{}; // Timeout: of the pool's connections
};

// One who asked for a backend. Told exactly once, unless it withdraws.
class BackendWaiter {
public:
  virtual void on_backend(std::unique_ptr<Backend> backend) = 0;
  virtual void on_backend_failed(int node, const AcquireFailure& failure) = 0;

protected:
  ~BackendWaiter() = default;
};

// The statement for which a connection is acquired.
struct PoolStatement {
  std::uint64_t fingerprint = 0; // 0 if the request is not subject to the pool's shares
  // A BEGIN or SET precedes statements of every kind, so it has no share and is never refused.
  bool does_work = false;
  // It needs the primary only until a catalog lookup has answered.
  bool may_be_read = false;
  const parser::Entry* facts = nullptr; // may be null; the session keeps it while it waits
};

struct AcquireRequest {
  const BackendKey* key = nullptr;
  // where the cache may keep what it has found for this database, user and node
  BackendGroup** group = nullptr;
  int node = -1;
  // for a login, if the server asks; copied where it is waited
  const std::optional<auth::Secret>* secret = nullptr;
  bool may_wait = false; // for a connection that is in use: rule 12
  // A read that another node can serve. It never waits for a server that is out of slots.
  bool has_alternative = false;
  bool lent = false;  // for a transaction: it will be given back
  bool fresh = false; // a new login, not a cached connection (to verify a password)
  // Set for a login check (rule 47): how many idle connections it may close on a full server.
  std::optional<std::uint8_t> evictions{};
  // The session holds another connection, or has a transaction for which a shutdown waits. PAUSE
  // and that shutdown wait for the session, so they must not hold this up.
  bool finishes_work = false;
  // A read that a shared connection has declined. It queues before those that have had no turn.
  bool has_had_turn = false;
  // the state that is wanted: a connection that has it is taken before all others
  StateImagePtr image;
  std::uint64_t session = 0; // its number; 0 for a login
  ServerId server = 0;       // preferred, if the node's address leads to several
  Monotonic deadline{};      // of waiting
  PoolStatement statement{};
  parser::SettingBits sets = 0;  // a connection that has had these custom parameters is preferred
  parser::SettingBits unset = 0; // one that has had any of these is not used
  // The session's record that it has converted a connection (setting_fit.h), valid while it waits.
  // Null if it may do so at any time.
  bool* has_converted = nullptr;

  // It waits for this node, also if the server is out of slots.
  bool awaits_slot() const { return may_wait && !has_alternative; }
};

// The pools of one target sort next to each other.
struct PoolKey {
  DatabaseTarget target;
  int node = -1;

  // The name refers to this key.
  ledger::PoolName name() const { return {target.database, target.user, node}; }
  // Each direct entry has its own server.
  bool same_server(const PoolKey& other) const {
    return node == other.node &&
           (node != shmem::kDirectNode || target.database == other.target.database);
  }
  std::strong_ordering operator<=>(const PoolKey&) const = default;
};

// The connections of one database and user to one node. They live as long as the pair's LoginInfo.
struct BackendGroup {
  struct Waiting {
    AcquireRequest request;
    BackendKey key;
    BackendWaiter* waiter = nullptr;
    std::optional<auth::Secret> secret;
    Monotonic since{};        // when it asked
    bool no_room = false;     // the ledger is full: told at once
    UsageCounts::Hold hold{}; // empty while it is deferred
    // For PoolShares::review(): the statement's finished calls when this one began to wait.
    std::optional<std::uint32_t> finished_before{};

    bool precedes(const Waiting& other) const {
      if (request.has_had_turn != other.request.has_had_turn) return request.has_had_turn;
      return since < other.since;
    }
  };
  PoolKey key;
  // A direct entry with a node's host and port shares that node's ceiling (rule 27).
  int counted_node = -1;
  ledger::PoolName ledger_name() const {
    return {key.target.database, key.target.user, counted_node};
  }
  bool paused = false;                        // by PAUSE or KILL: it keeps no connection
  bool held = false;                          // by those or SUSPEND: requests wait
  std::int64_t reconnect_at = 0;              // of the last RECONNECT; see shmem::DatabaseControl
  int total = 0;                              // idle, handed out, resetting and connecting
  std::vector<std::unique_ptr<Backend>> idle; // most recently used last
  std::deque<Waiting> waiters;
  void enqueue(Waiting waiting) {
    if (!waiting.request.has_had_turn || waiting.no_room)
      return waiters.push_back(std::move(waiting));
    const auto next = std::ranges::find(
        waiters, false, [](const Waiting& other) { return other.request.has_had_turn; });
    // Leases takes the first waiter's time for the longest wait.
    if (next != waiters.end()) waiting.since = next->since;
    waiters.insert(next, std::move(waiting));
  }
  // The requests of statements that are over their share, by fingerprint and in order of arrival.
  // They are no demand for the ledger, so other children's statements get the free connections.
  std::map<std::uint64_t, std::deque<Waiting>> deferred;
  bool has_requests() const { return !waiters.empty() || !deferred.empty(); }
  // The state of PoolShares for this pool.
  struct {
    std::uint64_t key = 0;
    std::int32_t capacity = config::kNoLimit;
    Monotonic capacity_at{};
    std::uint64_t alone = 0; // the statement that had the pool to itself at alone_at
    Monotonic alone_at{};
    Monotonic resumed_at{};  // the end of the last PAUSE
    Monotonic answered_at{}; // a connection was last returned
    Monotonic reported_at{};
    Monotonic filled_at{}; // the start of the series of those reports
    std::optional<Monotonic> listeners_reported_at;
  } share;
  // What Leases knows of it.
  ledger::Limits limits;
  std::uint64_t limits_version = 0;
  ledger::WaitId wait = -1;
  ledger::OwnLeases own_leases = ledger::OwnLeases::Spare; // for the request that asked last
  ledger::Limit refused_by = ledger::Limit::None; // by which limit it was last told to wait
  std::int64_t gained_ms = 0;                     // when it last got a lease
  std::int64_t ask_again_ms = 0; // when the ledger will have another answer; 0: it is not known
  Monotonic ask_at{};            // not before this moment, if there is no news
  std::optional<auth::Secret> secret; // of the last login that a client asked for, if
  bool secret_known = false;          // there was one: min_pool_size has no other
  int ending = 0;                     // closed connections that the server has not ended yet
  // the server had no slot: till then only those who may wait ask again
  Monotonic saturated_until{};
  // No login works: see can_share_instead() and seek_slot(). Clients share the existing
  // connections.
  Monotonic reuse_only_until{};
  Monotonic contended_until{}; // see Leases::is_wanted()
  std::optional<RefusalBackoff> refusal;
  bool refuses() const { return refusal && refusal->blocks_reads(); }
  std::vector<std::string> baseline_names; // the custom parameters that a Baseline asks for
  std::optional<std::string> scanned_for;  // the connect_query whose functions those include
  bool warned_of_baseline = false;
  // The hosts of a direct entry on which connect_query has failed since it last succeeded.
  std::set<std::string> failing_hosts;
  // Upkeep of its connections (backend_upkeep.cc).
  config::RoutePtr route;
  Monotonic last_aged{};                             // when one was last closed for its age
  std::uint32_t generation = 1;                      // older connections are not used again
  CloseCause outdated_by = CloseCause::Reconfigured; // what began this generation
  void outdate(CloseCause cause) {
    ++generation;
    outdated_by = cause;
  }
  // (login_defaults.h)
  std::uint64_t oldest_change = 0; // ... nor those that were opened before this change of logins
  std::optional<Monotonic> defaults_seen_at; // when a standby first showed that it has that change
};

} // namespace weir::child
