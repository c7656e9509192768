// The one shared segment. It is an anonymous mapping made before the first fork: it has no name and
// leaves nothing behind. Only pages that were touched cost memory, so tables are as long as they
// may ever get. All zeros is how every part but the mailboxes and the ledger (they hold a mutex)
// and the catalogue region starts.
//
// doc/internals/shared-memory.md lists the writer and the readers of each part.
//
// Pages in this order: Head | child 0: ChildPart, SessionSlots, BackendSlots, desk | child 1 ... |
// catalogue region | ledger region | recent writes; each piece begins on a page of its own.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <type_traits>

#include "common/shmem/budget_board.h"
#include "common/shmem/cache_row.h"
#include "common/shmem/cancel_mailbox.h"
#include "common/shmem/child_rows.h"
#include "common/shmem/client_counts.h"
#include "common/shmem/counters/connection_events.h"
#include "common/shmem/counters/database_counters.h"
#include "common/shmem/counters/database_counts.h"
#include "common/shmem/counters/failed_logins.h"
#include "common/shmem/counters/shared_counters.h"
#include "common/shmem/counters/statement_counts.h"
#include "common/shmem/database_recalls.h"
#include "common/shmem/endpoint_table.h"
#include "common/shmem/host_cursors.h"
#include "common/shmem/login_facts.h"
#include "common/shmem/login_ids.h"
#include "common/shmem/login_verdicts.h"
#include "common/shmem/node_request.h"
#include "common/shmem/node_table.h"
#include "common/shmem/observations.h"
#include "common/shmem/patroni_status.h"
#include "common/shmem/published.h"
#include "common/shmem/relay_list.h"
#include "common/shmem/report_desk.h"
#include "common/shmem/server_reports.h"
#include "common/shmem/service_row.h"
#include "common/shmem/session_rows.h"
#include "common/shmem/usage_table.h"
#include "common/shmem/views/wal_positions.h"
#include "common/shmem/warnings.h"
#include "common/shmem/watchdog_board.h"

namespace weir::shmem {

// What happens when the primary fails. Alone: this member of a pair cannot reach or fence the
// other. Blocked: promotion is configured, but could not succeed now. Paused is pgweir's own pause.
enum class FailoverMode : std::uint8_t {
  Off,
  Armed,
  Command,
  Paused,
  Patroni,
  PatroniPaused,
  Alone,
  Blocked
};

struct FailoverStatus {
  FailoverMode mode = FailoverMode::Off;
  bool has_patroni = false;  // it manages the servers, whatever the mode
  bool lacks_choice = false; // it is Off only because auto_promote is not set
  FixedText<400> obstacle;   // why it is Blocked
  bool lossless = false;     // a failover now would keep every acknowledged commit
  FixedText<400> loss_cause; // why not; empty: unknown
  // Empty if there is nothing to report:
  FixedText<400> lost_commits; // by an earlier promotion
  FixedText<800> blocked_commits;
  FixedText<400> synchronous_problem;
  FixedText<800> slot_problem;
  FixedText<800> hang_risk;      // after a promotion
  FixedText<600> missing_rights; // with which a promotion would not be completed
  FixedText<1200> losses;        // other things that would not survive it
  FixedText<160> progress;       // of a failover that has no obstacle
};

struct ServerStatus {
  std::atomic<std::int64_t> started_at{0}; // epoch seconds
  std::atomic<std::int32_t> parent_pid{0};
  std::atomic<std::uint64_t> health_beat{0}; // health counts its seconds here
  std::atomic<std::uint64_t> pcp_beat{0};    // the same for PCP
  std::atomic<std::uint64_t> http_beat{0};
  std::atomic<std::uint64_t> budget_beat{0};
  std::atomic<std::uint64_t> instance_id{0};     // random, set by the parent at the start
  std::atomic<std::uint64_t> primary_changes{0}; // writer: the parent
  // The primary has the list of synchronous_mode, from whichever proxy. Writer: the parent.
  std::atomic<bool> has_managed_list{false};
  Published<FailoverStatus> failover;              // writer: the parent
  Published<PatroniStatus> patroni;                // writer: the parent
  Published<Warnings> warnings;                    // writer: the parent
  Published<ProblemList> problems;                 // writer: the parent
  std::atomic<DiskSpace> disk_space{};             // writer: the parent
  std::atomic<std::uint64_t> config_generation{0}; // grows with each reload that took effect
  // statements seen that may have changed what logins give: child/state/login_defaults.h
  std::atomic<std::uint64_t> login_changes{0};
  // Changes of pg_db_role_setting that the primary's health check has seen. No login waits for
  // them.
  std::atomic<std::uint64_t> role_settings_changes{0};
  std::atomic<std::int64_t> pooler_changed_at{0};  // PoolerState::changed_at, after it is published
  std::atomic<std::uint64_t> connection_serial{0}; // children number clients and server connections
  // Clients that children have disconnected for max_total_client_state_size.
  std::atomic<std::uint64_t> memory_disconnects{0};
  std::atomic<std::uint64_t> lookup_failures{0}; // on the connections of sessions
  // Statements that were refused by overload_wait_timeout, and by their own limit.
  std::atomic<std::uint64_t> overload_refusals{0};
  std::atomic<std::uint64_t> limit_refusals{0};
  FailedLogins failed_logins;
  ConnectionEvents events;
  // When RESET STATEMENTS last ran, in microseconds since the epoch. Older tables count as empty.
  std::atomic<std::int64_t> statements_reset_at{0};
  std::atomic<std::uint64_t> cache_generation{0}; // grows whenever all query caches must be emptied
  DatabaseCounters outside_ddl; // counts the checks that found a changed definition
  // By a hash of the database: until when code may have run DDL that no child has looked for. In
  // microseconds on the monotonic clock.
  std::array<std::atomic<std::int64_t>, 64> ddl_suspected_until{};
  // A check or a client has logged in to a node since the start. Health and the children set it.
  std::atomic<bool> has_logged_in{false};
  // When a child last had no file descriptor for a client, on the monotonic clock; 0: never.
  std::atomic<std::int64_t> lacked_descriptors_at_ms{0};
  std::atomic<std::int64_t> client_capacity{0}; // of each child, by its descriptors; the parent's
  std::atomic<std::int64_t> oldest_relay_since{0}; // 0: Head::relays is empty
  // By their hash: the functions that the log has named for keeping a session on the primary.
  std::array<std::atomic<std::uint64_t>, 256> logged_pin_causes{};
  // By node: a child has begun to serve clients there. It then wakes the parent, which clears this.
  std::array<std::atomic<bool>, kMaxNodes> newly_used{};
  // Children set these two.
  std::atomic<bool> warned_of_newer_server{false};
  std::atomic<bool> currval_called{false};    // or lastval(), on a shared connection
  std::atomic<bool> session_pool_used{false}; // a client has logged in to one
};

// Why no client's password can be looked up; empty if one can. The first running child writes it.
using LoginProblem = FixedText<512>;

// One counter a node that any child adds to and one or more readers compare with what they saw
// before. The child then wakes the readers.
using NodeCounters = SharedCounters<int, kMaxNodes>;

// The fixed part at the start of the segment.
struct Head {
  ServerStatus status;
  NodeTable nodes;
  Observations observations;
  // Hints of children to health that a node may be in trouble. A hint starts a check at once; it is
  // never a verdict.
  NodeCounters suspicions;
  NodeCounters looks; // the parent wants to know now what the node is, and not within a second
  // the node has no slot for a client that waits: every child closes what it has idle there
  NodeCounters idle_recalls;
  NodeRequestDesk node_requests;
  WatchdogBoard watchdog;
  std::atomic<std::uint64_t> wishes;    // made on desks: the number of the last one
  std::atomic<std::uint64_t> announced; // counts those that lie there
  LoginVerdicts login_verdicts;
  LoginFacts login_facts;
  WalPositions wal_positions;
  ServerReports server_reports;
  DatabaseRecalls database_recalls;
  Published<PoolerState> pooler;
  HostCursors host_cursors;
  EndpointTable endpoints;
  Published<BudgetBoard> budget;
  Published<LoginProblem> login_problem;
  PeerIdTable peer_ids;
  Published<RelayList> relays;
};

// A child's memory use in bytes, for max_total_client_state_size.
struct MemoryRow {
  std::atomic<std::uint64_t> client_state{0}; // estimated
  std::atomic<std::uint64_t> largest_client{0};
  std::atomic<std::uint64_t> resident{0}; // without shared pages
};

// The fixed part of a child; its rows follow behind.
struct ChildPart {
  ChildRow row;
  ServiceRow services;
  std::atomic<std::uint64_t> logins; // of all children that have had this slot
  MemoryRow memory;
  CacheRow cache;
  CancelMailbox cancels;
  NodeRequestDesk node_requests;            // of its console
  std::array<NodeCounts, kMaxNodes> counts; // only those of nodes in use are ever touched
  ReportHead report;
  DatabaseTable databases;
  ClientCounts clients;
  UsageTable usage;
};

using BackendSlot = Published<BackendRow>;

// Nothing in shared memory may need a destructor, and an idle client's row must stay small.
static_assert(std::is_trivially_destructible_v<Head> &&
              std::is_trivially_destructible_v<ChildPart>);
static_assert(sizeof(SessionSlot) < 512);
static_assert(std::atomic<ChildState>::is_always_lock_free &&
              std::atomic<bool>::is_always_lock_free &&
              std::atomic<std::int32_t>::is_always_lock_free);

} // namespace weir::shmem
