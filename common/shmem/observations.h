// What health has seen of each node: facts, not verdicts about what shall be done. Writer: health.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "common/shmem/counters/check_counts.h"
#include "common/shmem/lock_waits.h"
#include "common/shmem/published.h"
#include "common/shmem/replication_facts.h"
#include "common/shmem/views/node_view.h"
#include "common/shmem/views/replication_delay.h"

namespace weir::shmem {

// The answer of a node to the last attempt to talk to it, which tells the states of its postmaster
// apart: Saturated, Starting, Stopping and BadCredentials are answers of a live one.
// Garbled: something is there that does not speak as PostgreSQL does, or breaks off.
// Error: a live server returned any other error.
enum class Answer : std::uint8_t {
  None,
  Ok,
  Saturated,
  Starting,
  Stopping,
  Refused,
  Silent,
  BadCredentials,
  Unresolved,
  Garbled,
  Error
};
BOOST_DESCRIBE_ENUM(Answer, None, Ok, Saturated, Starting, Stopping, Refused, Silent,
                    BadCredentials, Unresolved, Garbled, Error)

// What health makes of the answers. Unknown: there was none yet. Doubtful: something is wrong, and
// no verdict yet, or none possible. Only Down is a verdict.
enum class Belief : std::uint8_t { Unknown, Up, Doubtful, Down };

// A standby's WAL receiver. Unknown: pg_stat_wal_receiver cannot be read. A receiver that the
// primary rejects is visible for a moment, so only one that two checks have seen is Steady.
enum class Receiver : std::uint8_t { Unknown, None, New, Steady };

// Of a standby whose replay waits for a session. See health/replay_watch.h.
struct BlockedReplay {
  bool active = false;
  FixedText<112> session; // the oldest one that it may wait for; empty if there is none
  // Server processes that wait for a table's lock, followed by zeros. If there are more, each check
  // lists another sample.
  std::array<std::int32_t, 128> lock_waiters{};

  // Completes "its replay waits for".
  std::string_view cause() const { return session.view().empty() ? "a session" : session.view(); }
};

struct Observation {
  Answer answer = Answer::None;
  Belief belief = Belief::Unknown;
  // it serves who is connected, and takes no new connections: no slot is free, or (Doubtful) nobody
  // knows why
  bool saturated = false;
  bool gone = false;        // not up, and nothing is left of the connections that clients had there
  bool streams = false;     // of a standby: it receives WAL now
  bool synchronous = false; // of a writable server: a commit waits for standbys
  std::int8_t in_recovery = -1; // 1 standby, 0 writable, -1 not known
  std::int32_t port = 0;        // whom this is about, as the configuration of health had it
  FixedText<256> hostname;
  FixedText<160> text;    // what is wrong and how that was found out, in words; empty if nothing is
  FixedText<256> address; // resolved host, numeric or a directory
  // Addresses that were in use before and that the host name still lists. Connections to them stay.
  std::array<FixedText<48>, 4> earlier_addresses;
  std::uint64_t lsn = 0; // writable: current position; standby: greatest of received and replayed
  // of the standby, from the primary's pg_stat_replication; empty: not told
  FixedText<16> replication_state;
  FixedText<16> sync_state;
  // by the monotonic clock, when the question was sent whose answer told role, position and
  // timeline
  std::int64_t asked_at_ms = 0;
  // Of a standby, on the monotonic clock: since when it has had no WAL receiver (0: it has one),
  // and since when `lsn` has not moved.
  std::int64_t disconnected_at_ms = 0;
  std::int64_t lsn_moved_at_ms = 0;
  std::uint32_t timeline = 0; // the newest that it writes or has received, 0: not known
  // It is from a standby's control file, which can lag behind its WAL.
  bool timeline_may_be_higher = false;
  std::uint64_t system = 0; // the identifier that all servers of one cluster have, 0: not known
  std::int32_t max_connections = 0; // as the server offers, 0: not known
  // for superusers, and what other programs have: not for pgweir
  std::int32_t reserved_connections = 0;
  std::int32_t other_clients = 0;  // included in reserved_connections
  std::int32_t failed_queries = 0; // optional queries of the check that currently fail
  std::int64_t started_at = 0;     // of the postmaster, in epoch microseconds; 0: unknown
  // On the monotonic clock, or 0: when a check last found the postmaster alive, found it gone or
  // replaced, and saw it end all sessions to recover from a crash.
  std::int64_t alive_at_ms = 0;
  std::int64_t gone_at_ms = 0;
  std::int64_t crashed_at_ms = 0;
  Receiver receiver = Receiver::Unknown;
  bool restores = false;           // restore_command is set
  std::uint64_t segment_bytes = 0; // wal_segment_size; 0: unknown
  std::uint64_t insert_lsn = 0;    // of a writable server; 0: unknown
  // Of a writable server: the end of the WAL that it had replayed when it was promoted. 0 unless
  // one check connection has seen it in both roles.
  std::uint64_t promoted_at_lsn = 0;
  // As `in_recovery` and `started_at`, by the latest ServerReport since the server was last away.
  // Only while the check itself has not read the role.
  std::int8_t reported_in_recovery = -1;
  std::int64_t reported_started_at = 0;
  std::int64_t certificate_expires_at = 0; // of the server's TLS chain, in epoch seconds; 0: none
  bool several_servers = false;            // its address leads to more than one server
  std::int64_t storage_wait_ms = 0;        // see health/storage_watch.h
  bool tls_failed = false;                 // for the last new connection
  bool refuses_check_user = false;         // likewise, and `text` has the error
  bool forwarded = false;                  // these two: see ServerEndpoint
  bool balances = false;
  // The streaming standbys that new connections have found at its address, the latest first.
  std::array<Sighting, 8> standbys{};
  ReplicationFacts replication;
  BlockedReplay blocked_replay;

  void add_standby(const Sighting& found) {
    auto* place = std::ranges::find(standbys.begin(), standbys.end() - 1, found.id, &Sighting::id);
    *place = found;
    std::rotate(standbys.begin(), place, place + 1);
  }
  // 0: unknown.
  std::uint32_t timeline_of(ServerId standby) const {
    const auto* found = std::ranges::find(standbys, standby, &Sighting::id);
    return found != standbys.end() ? found->timeline : 0;
  }
  ServerEndpoint endpoint() const {
    if (in_recovery < 0) return {};
    return {{started_at, system, in_recovery == 1 ? 0 : timeline, in_recovery == 1},
            forwarded,
            balances};
  }
  bool is_known_standby() const {
    return (in_recovery >= 0 ? in_recovery : reported_in_recovery) == 1;
  }
  bool storage_stalled() const { return storage_wait_ms >= 8000; }
};

// The inactive replication slots of one node that retain the most WAL. Writer: health.
struct InactiveSlots {
  struct Slot {
    FixedText<64> name; // empty: this entry and the later ones are unused
    std::int64_t retained_bytes = 0;
  };
  std::array<Slot, 16> largest{}; // in descending order
};

// One row for each node. Only health publishes.
template <typename T> class NodeRows {
public:
  void publish(int node, const T& row) { rows_.at(static_cast<std::size_t>(node)).publish(row); }
  // False: INTO is untouched, see Published.
  bool read(int node, T& into) const { return rows_.at(static_cast<std::size_t>(node)).read(into); }
  // Of the first `count` nodes, for reports.
  std::vector<T> first(int count) const {
    std::vector<T> values(static_cast<std::size_t>(count));
    for (std::size_t id = 0; id < values.size(); ++id) rows_.at(id).read(values[id]);
    return values;
  }

private:
  std::array<Published<T>, kMaxNodes> rows_;
};

// After publishing an Observation, health wakes the parent.
class Observations : public NodeRows<Observation> {
public:
  // Apart from the rest, since children read it for each read while there is a limit. A node that
  // was never measured has measured_at 0.
  NodeRows<ReplicationDelay> delays;
  NodeRows<CheckCounts> checks;
  NodeRows<InactiveSlots> slots;
  NodeRows<LockWaits> lock_waits;
  // Grows when health has published some, or their end. It then wakes the children.
  std::atomic<std::uint64_t> lock_wait_changes{0};

  // Health calls this after it published an observation that lacks one of the earlier addresses,
  // and then wakes the children. The node table does not change in that case.
  void count_dropped_address() { dropped_addresses_.fetch_add(1, std::memory_order_release); }
  std::uint64_t dropped_addresses() const {
    return dropped_addresses_.load(std::memory_order_acquire);
  }

private:
  std::atomic<std::uint64_t> dropped_addresses_{0};
};

} // namespace weir::shmem
