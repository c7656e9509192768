// The state of pgweir at one moment, as the metrics and the status page show it.
#pragma once

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "common/admin/statement_limits.h"
#include "common/config/config.h"
#include "common/ledger/ledger.h"
#include "common/security/certificate_expiry.h"
#include "common/shmem/cache_row.h"
#include "common/shmem/mapping.h"
#include "monitor/database_labels.h"
#include "monitor/read_split.h"
#include "monitor/recent_queries.h"

namespace weir::monitor {

// By shmem::LoginFailure.
inline constexpr std::array<std::string_view, shmem::kLoginFailures> kLoginFailureNames = {
    "authentication", "database", "limit", "tls", "timeout", "unavailable", "other"};

struct NodeState {
  int id = 0;
  std::string address;     // host:port
  std::string_view status; // up, suspect, down, draining, drained, detached, unknown
  std::string reason;
  std::string site;
  bool primary = false;
  double weight = 0;
  shmem::ReplicationDelay lag;
  std::int64_t apply_delay_ms = 0;         // of a standby that is delayed on purpose
  std::int64_t oldest_transaction_ms = -1; // -1: unknown
  shmem::NodeTotals totals;
  std::uint64_t failed_checks = 0;
  std::int64_t failed_queries = 0; // optional queries of the health check
  bool not_following = false;
  bool replay_blocked = false;
  bool second_primary = false;  // it is writable, although another node is the primary
  bool flagged_standby = false; // it has the flag ALWAYS_PRIMARY, and is in recovery
  bool streams = false;         // it is a standby with a WAL receiver
  bool knows_receiver = false;
  bool in_use = false;           // it may get clients' statements
  int streaming_standbys = 0;    // from this node; counted only under Patroni
  std::string check_login_error; // empty unless the server refuses the check user
  bool replay_paused = false;    // by an operator
  bool fenced = false;
  bool needs_force = false;    // it is writable, and `reason` tells why it is not the primary
  bool former_primary = false; // its last known role
  bool unreachable = false;
  bool in_transition = false;
  bool saturated = false;
  bool tls_failed = false;     // at its last health check
  std::int64_t changed_at = 0; // its status or role, in seconds since the epoch
  shmem::Drain drain;
  shmem::LockWaits::Queue lock_queue; // may have invalid UTF-8
  std::uint64_t connections = 0;
  std::map<std::string, std::int64_t> inactive_slots; // bytes of retained WAL, by name
  // From History:
  RecentQueries recent;               // in the last kWindowSeconds
  RecentReads reads;                  // in the last kSplitSeconds
  std::vector<std::uint64_t> traffic; // statements in each second, oldest first

  bool up() const { return status == "up"; }
};

struct PoolState {
  std::uint64_t clients = 0;
  std::uint64_t waiting = 0; // of those, for a server connection
  std::uint64_t active = 0;  // server connections
  std::uint64_t idle = 0;
  std::int32_t size = config::kNoLimit; // on each node
  std::string_view route = "split";
};

// A statement that holds a large part of a pool while its further calls wait.
struct FillingStatement {
  std::string database;
  std::string user;
  std::string fingerprint;
  std::int32_t connections = 0; // on the node where it has most
  std::int32_t capacity = 0;

  std::int32_t suggested_limit() const { return std::max(capacity / 4, 1); }
};

// A pool whose logins standbys refuse.
struct RefusedPool {
  std::set<int> nodes;
  std::string error;
};

struct DatabaseState {
  shmem::TrafficSums traffic{};
  shmem::PinSums pins{};
  shmem::BucketCounts query_times{};
  shmem::BucketCounts wait_times{};
  shmem::BucketCounts replay_waits{};
  std::uint64_t replay_wait_us = 0;
};

struct TenantState {
  std::int64_t demand = 0;
  std::int64_t granted = 0;
  std::int64_t used = 0;
};

struct MemberState {
  int id = 0;
  std::string host;
  std::string_view state;
  bool present = false;
  bool leader = false;
};

struct Event {
  std::int64_t time = 0; // seconds since the epoch
  std::string text;
  bool operator==(const Event&) const = default;
};

struct Snapshot {
  std::int64_t time = 0; // seconds since the epoch
  std::int64_t started_at = 0;
  std::vector<NodeState> nodes;
  std::map<std::pair<std::string, std::string>, PoolState> pools; // by database and user
  std::map<std::string, DatabaseState> databases;
  std::vector<FillingStatement> filling_statements;
  std::map<std::pair<std::string, std::string>, RefusedPool> refused_pools; // by database and user
  std::vector<shmem::NodeBudget> budgets;
  std::map<std::pair<std::string, int>, TenantState> tenants; // by name and node
  std::string coordination;
  std::string budget_shortage; // see BudgetBoard
  bool has_budget = false;     // other than the default
  bool has_tenants = false;
  bool discovers_nodes = false;
  bool needs_node_list = false;      // discovery cannot run beside the watchdog or a shared budget
  bool reads_await_primary = false;  // by causal_reads and causal_reads_outage_timeout
  bool primary_is_read_only = false; // outside a switchover
  std::string unwritable_work_dir;   // usually empty
  std::vector<MemberState> members;  // empty without use_watchdog
  bool quorum = false;
  bool holds_vip = false;
  std::string_view failover_mode;
  shmem::FailoverStatus failover; // these three may have invalid UTF-8
  shmem::PatroniStatus patroni;
  shmem::Warnings warnings{};
  std::uint64_t primary_changes = 0;
  std::uint64_t reloads = 0;
  std::uint64_t client_state_bytes = 0;
  std::uint64_t memory_disconnects = 0;
  std::uint64_t lookup_failures = 0;
  std::uint64_t overload_refusals = 0;
  std::uint64_t limit_refusals = 0;
  std::vector<admin::EffectiveLimit> statement_limits;
  ReplayWaits replay_waits;
  std::optional<shmem::CacheTotals> cache; // if the query cache is on
  std::uint64_t children = 0;              // that accept clients
  std::uint64_t clients = 0;
  std::int64_t max_clients = 0;
  std::uint64_t waiting_clients = 0; // for a server connection
  std::array<std::uint64_t, shmem::kLoginFailures> login_failures{};
  shmem::EventTotals connection_events;
  std::vector<security::CertificateExpiry> certificates;
  std::vector<std::string> paused_databases; // an empty name stands for all
  std::vector<std::string> disabled_databases;
  std::int64_t slot_warning_bytes = 0;
  std::int64_t lag_limit_bytes = 0; // delay_threshold
  std::int64_t lag_limit_us = 0;    // delay_threshold_by_time
  bool shutting_down = false;       // the children still run, but accept no clients
  bool at_client_limit = false;
  std::int64_t client_capacity = 0; // of each child, by the limit of open files
  std::uint64_t full_children = 0;  // of `children`, those that have reached it
  bool lacks_descriptors = false;   // a client was turned away for that in the last kWindowSeconds
  bool has_logged_in = true;        // to some node, since the start
  bool requires_login = false;      // readiness_requires_login
  bool isolated = false;            // a watchdog member that refuses clients
  bool needs_nodes = true;          // false if only [databases] entries with host= are served
  std::string login_problem;        // see shmem::LoginProblem
  std::string not_ready;            // see why_not_ready()
  // From History:
  std::uint64_t recent_login_failures = 0; // in the last kWindowSeconds
  std::int64_t waiting_seconds = 0;        // for how long there have always been waiting clients
  std::vector<Event> events;               // newest first
  ReplayWaits recent_replay_waits;         // in the last kSplitSeconds

  std::uint64_t recent_reads() const;
  // The part of those that standbys have served; nothing if there were none.
  std::optional<double> standby_read_ratio() const;
  // A node can lose some reads and take over others, so this also compares its share with its
  // weight.
  std::optional<Shortfall> shortfall(const NodeState& node) const;
};

// Clients choose database and user names. The first names that are seen become label values, and
// all later ones share one, so a series never moves between labels while its name is in use.
class NameLimit {
public:
  static constexpr std::size_t kMaxNames = 100;
  static constexpr std::string_view kOther = "(other)";
  std::pair<std::string, std::string> admit(std::string_view database, std::string_view user = {});
  // Frees the labels of the names that admit() has not got since the last call.
  void release_unused() { names_ = std::exchange(in_use_, {}); }

private:
  std::set<std::pair<std::string, std::string>> names_;
  std::set<std::pair<std::string, std::string>> in_use_; // of those
};

class SnapshotReader {
public:
  SnapshotReader(shmem::Mapping& mapping, ledger::Ledger& ledger)
      : mapping_(mapping), ledger_(ledger) {}
  // Everything but the pools, databases and waiting clients, whose cost grows with the number of
  // clients. None of these functions fills in the certificates or the history.
  Snapshot read_cluster(const config::Config& config);
  std::uint64_t count_waiting_clients();
  Snapshot read_all(const config::Config& config);

private:
  void add_nodes(const config::Config& config, Snapshot& snapshot);
  void add_budget(Snapshot& snapshot);
  void add_child(int slot, Snapshot& snapshot, DatabaseLabels::Uses& uses);
  void add_databases(int slot, Snapshot& snapshot);

  shmem::Mapping& mapping_;
  ledger::Ledger& ledger_;
  std::vector<ledger::Override> overrides_;
  shmem::NodeView view_;
  shmem::WatchdogWord watchdog_;
  shmem::LoginProblem login_problem_;
  NameLimit pool_names_;
  DatabaseLabels database_labels_;
  NameLimit tenant_names_;
};

} // namespace weir::monitor
