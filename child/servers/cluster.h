// A child's view of the backend nodes: roles, addresses, replication lag and load.
#pragma once

#include <algorithm>
#include <array>
#include <bitset>
#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "child/runtime/runtime.h"
#include "child/runtime/shared_rows.h"
#include "child/servers/endpoints.h"
#include "child/servers/isolation.h"
#include "child/servers/primary_history.h"
#include "common/shmem/observations.h"
#include "common/shmem/views/node_view.h"
#include "common/shmem/views/replication_delay.h"
#include "common/shmem/views/wal_positions.h"
#include "lb/choose.h"
#include "lb/cluster_load.h"

namespace weir::child {

using NodeMask = std::bitset<shmem::kMaxNodes>;

struct TopologyChange {
  NodeMask moved;                // has a different address, or has lost an earlier one
  NodeMask lost;                 // its connections must be closed
  NodeMask no_logins;            // keeps its connections but takes no new ones
  NodeMask recovered;            // takes new connections again
  bool grown = false;            // sessions have a new node to read from, or new weights
  bool primary_changed = false;  // includes losing or regaining the primary
  bool primary_replaced = false; // the primary is a different server than the last one
};

// The views are valid as long as their ServerAddress.
struct ServerAddress {
  std::string host;    // as configured
  std::string address; // numeric, or a socket directory
  int port = 0;
  bool operator==(const ServerAddress&) const = default;
};

class Cluster {
public:
  // `on_isolation` is called when the watchdog's state requires a refresh().
  Cluster(Runtime& runtime, SharedRows& rows, std::function<void()> on_isolation);

  bool is_outdated() const;
  // Reads the shared node table. The caller applies the result to connections and sessions.
  TopologyChange refresh();

  const shmem::NodeView& nodes() const { return nodes_; }
  // Clients wait for such a node instead of going elsewhere.
  bool is_primary(int node) const { return node == nodes_.primary || node == shmem::kDirectNode; }
  // The primary, while DRAIN NODE withholds it from nodes(); otherwise -1.
  int drained_primary() const { return drained_primary_; }
  // The primary, while a drain or a switchover of any member waits for it to be idle; otherwise -1.
  int withheld_primary() const;
  // Sessions with advisory locks may still use it, so that they can unlock. That ends with
  // hold_lock_holders(), until a primary takes new work again: see NodeWorkReporter.
  bool admits_lock_holders() const { return !holds_lock_holders_ && withheld_primary() >= 0; }
  void hold_lock_holders() { holds_lock_holders_ = true; }
  // When such a drain last ended, if none is active; on the monotonic clock.
  std::optional<std::int64_t> drain_ended_at_ms() const { return drain_ended_at_ms_; }
  // The parent may have terminated sessions on the standbys: see
  // cluster/failover/replay_unblocker.h.
  bool is_changing_primary() const;
  // See lb::blocked_standbys().
  const NodeMask& blocked_standbys() const { return blocked_standbys_; }
  // A hash of the host, address and port that new connections use, equal in all children.
  std::uint64_t place(int node) const { return places_.at(static_cast<std::size_t>(node)); }
  // Whether a connection that was made to `place` still leads to the node: it is the current place,
  // or an earlier one whose address the host name still lists.
  bool has_place(int node, std::uint64_t place) const {
    return place == this->place(node) ||
           std::ranges::count(earlier_places_.at(static_cast<std::size_t>(node)), place) > 0;
  }
  Endpoints& endpoints() { return endpoints_; }
  std::int64_t connect_timeout(int node) const; // ms
  bool node_accepts(int node) const {
    return node == shmem::kDirectNode || (nodes_.has(node) && nodes_.at(node).usable());
  }
  // Also true for a suspected node, which still serves its open connections.
  bool keeps_connections(int node) const {
    return node == shmem::kDirectNode || (nodes_.has(node) && nodes_.at(node).keeps_connections());
  }
  // Where to ask about roles and passwords: the primary, or while it is unusable a standby; -1 if
  // there is neither.
  int login_node() const;
  // Health checks or clients' connections report the roles of the nodes.
  bool knows_roles() const;
  // No node has been reachable for server_login_wait.
  bool nothing_reachable() const;
  // Starts that time again. After RESUME, health may not have seen the restarted servers yet.
  void restart_outage() {
    if (no_node_since_) no_node_since_ = runtime_.loop().now();
  }

  Isolation& isolation() { return isolation_; }
  // Judged by the clock, because a process that was frozen reads its clients before its timers.
  bool is_out_of_touch() const;

  // Sessions that chose their read node before this time choose again.
  Monotonic nodes_grown_at() const { return nodes_grown_at_; }
  void draw_readers_anew();
  // The same for the time at which a read last had to queue for a connection.
  Monotonic read_queued_at() const { return read_queued_at_; }
  void on_read_queued() { read_queued_at_ = runtime_.loop().now(); }
  // Replication lag by node; unknown unless a setting needs it.
  std::span<const shmem::ReplicationDelay> delays();
  // Load by node over all children.
  const lb::NodeLoads& loads();
  // What this child has measured.
  lb::ClusterLoad& load() { return *load_; }
  // NodeLoad::on_start() and on_end(), with the counts of the other children.
  int on_statement_start(int node);
  void on_statement_end(int node);

  // For causal reads; times are as in WalPositions.
  const shmem::WalPositions& positions() const { return positions_; }
  // No health check can log in.
  bool lacks_check_login() const { return lacks_check_login_; }
  // ClientSampler and ReplayCheck take its place.
  bool has_client_positions() const {
    return lacks_check_login_ && positions_.primary_samples().retry_at_us == 0 &&
           node_accepts(nodes_.primary);
  }
  // Also true during a failure of client samples that have worked before.
  bool has_positions() const {
    if (!lacks_check_login_) return !positions_.unavailable();
    return has_client_positions() ||
           (positions_.primary_samples().child_has_sampled && node_accepts(nodes_.primary));
  }
  PrimaryHistory& primary_history() {
    primary_history_.update(positions_.primary_samples());
    return primary_history_;
  }
  // Asks health for a sample at once, unless it has sent one after this time.
  void request_barrier(std::int64_t after_us);
  std::uint64_t primary_lsn_after(std::int64_t written_at); // 0 if there is no sample yet
  void request_sample(std::int64_t written_at);
  void request_sample_after_read(std::int64_t read_at);
  // The same as request_sample() for a read that has found a standby behind.
  void await_sample(std::int64_t written_at);
  // When a server last ended a connection of this child; 0 if never.
  std::int64_t connection_lost_at_us(int node) const {
    return connection_lost_at_us_.at(static_cast<std::size_t>(node));
  }
  void on_connection_lost(int node);

  // Requests an early health check.
  void suspect(int node);
  // The same without a suspicion, over the check's open connection. Rate limited.
  void request_check(int node);
  // Empty if the row cannot be read now.
  shmem::Observation observation(int node) const;
  // The node is out of slots: asks each child to close one idle connection to it. Rate limited.
  void recall_idle(int node);
  // A statement needs the database to be unused: all children close their idle connections to it,
  // for as long as the server waits or until end_recall().
  void recall_database(std::string_view database);
  void end_recall(std::string_view database);
  // The nodes for which any child called recall_idle() since the last call.
  NodeMask take_recalls();

private:
  void wake_sampler() const;
  void read_delay(int node);

  void compare_node(int id, const shmem::NodeView& old, TopologyChange& change);

  Runtime& runtime_;
  SharedRows& rows_;
  shmem::WalPositions& positions_;
  Isolation isolation_;
  shmem::NodeView nodes_;
  Endpoints endpoints_;
  Monotonic nodes_grown_at_{};
  Monotonic read_queued_at_{};
  std::optional<Monotonic> no_node_since_;
  bool lacks_check_login_ = false;
  bool holds_lock_holders_ = false;
  PrimaryHistory primary_history_;
  NodeMask blocked_standbys_;
  std::optional<Monotonic> promotion_ended_at_;
  int last_primary_ = -1;
  int drained_primary_ = -1;
  std::optional<std::int64_t> drain_ended_at_ms_;
  std::array<std::uint64_t, shmem::kMaxNodes> places_{};
  std::array<std::vector<std::uint64_t>, shmem::kMaxNodes> earlier_places_;
  std::uint64_t dropped_addresses_seen_ = 0;
  std::array<shmem::ReplicationDelay, shmem::kMaxNodes> delays_{};
  std::unique_ptr<lb::ClusterLoad> load_;
  lb::NodeLoads loads_;
  Monotonic loads_at_{};
  Monotonic statements_read_at_{};
  std::array<std::int64_t, shmem::kMaxNodes> connection_lost_at_us_{};
  std::array<Monotonic, shmem::kMaxNodes> check_requested_at_{};
  std::array<Monotonic, shmem::kMaxNodes> recalled_{};
  std::array<std::uint64_t, shmem::kMaxNodes> recalls_seen_{};
};

} // namespace weir::child
