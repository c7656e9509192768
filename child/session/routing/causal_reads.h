// What a session's reads must see by causal_reads and pgweir.min_lsn, which standbys have not
// replayed that yet, and how long they will need (rules 13, 38 and 39). It owns the record of
// the session's previous read.
#pragma once

#include "child/routing/route_plan.h"
#include "child/session/core/session_core.h"
#include "child/session/tracking/write_tracker.h"
#include "lb/scheduler.h"

namespace weir::child {

class CausalReads {
public:
  static constexpr std::string_view kMinLsn = "pgweir.min_lsn";
  static constexpr std::string_view kLastLsn = "pgweir.last_lsn";

  CausalReads(const SessionCore& core, const WriteTracker& writes)
      : core_(core), client_(core.client), writes_(writes) {}

  // The mode that takes effect for this session now.
  config::CausalMode mode() const { return client_.effective_causal_mode(); }
  // The later of pgweir.min_lsn and the positions of WAIT FOR LSN. 0 if there is neither.
  std::uint64_t min_lsn() const;
  // WAIT FOR LSN: all later reads see this position.
  void require_lsn(std::uint64_t lsn) { awaited_lsn_ = std::max(awaited_lsn_, lsn); }
  // The end of the primary's WAL after the current batch arrived. 0 until it has been sampled.
  std::uint64_t primary_lsn() const;
  // What the read must see, and what a snapshot of the whole database must see.
  lb::Visibility wanted(const Resolution& text) const;
  lb::Visibility wanted_by_snapshot() const;
  // For a strict read that may run twice, before behind(). If it is worth sending early, a standby
  // needs only the latest sample for now.
  void plan_early_read(Attempt& attempt, const Batch& batch) const;
  // The standbys that must not serve such a read.
  lb::NodeSet behind(const lb::Visibility& wanted) const {
    return wanted.none() ? lb::NodeSet{} : standbys_behind(wanted);
  }
  // Those, and the nodes whose connection to this session is not known to have it. For a batch that
  // ReplayCheck does not cover.
  lb::NodeSet behind_or_unchecked(const lb::Visibility& wanted) const;
  // A standby that was behind when the current batch chose its node could serve it now.
  bool standby_has_caught_up() const;
  // Whether the current batch may read on this connection, by its server's position and the delay
  // thresholds. That can be another server than the node's sampled one.
  bool admits(const Backend& backend) const;
  // `wanted` without the previous read, if this connection's server has served it.
  lb::Visibility wanted_of(const Backend& backend, const lb::Visibility& wanted) const;
  // For lb::place_read(). The standby is one of behind(), and its cost is left at 0.
  lb::StandbyOption lagging_option(int standby, const lb::Visibility& wanted) const;
  bool primary_is_silent(const lb::Visibility& wanted) const;
  std::int64_t return_wait(const lb::Visibility& wanted) const;
  // The current batch needs a sample of the primary that is sent after this time.
  std::int64_t needed_sample_us(int standby) const;
  // Reads may avoid all standbys after a sample with a client's login has failed.
  void retry_failed_sampling() const;
  // False if a change of node could show the session an older state, against its mode.
  bool allows_move() const {
    return mode() == config::CausalMode::Off || client_.services.cluster.has_positions();
  }

  // The batch is sent on this connection, and may read tables there.
  void on_read_sent(const Backend& backend);
  // The session has got a cached result that includes the writes until `written_at`.
  void on_cached_read(std::int64_t written_at);
  // All replies have arrived. `own_node`: the one that the session's next read prefers, or -1.
  void on_answered(int own_node) {
    if (read_is_running_) finish_read(own_node);
  }
  static bool reads_tables(const Resolution& text) {
    return !text.reads.empty() || !text.resolved.missing.empty();
  }

  // The error for a batch that sets pgweir.min_lsn to an invalid value. For a valid one, starts
  // sampling, so that the next read finds current positions.
  std::optional<Error> check_settings(const RoutePlan& plan) const;
  // A position that includes the session's writes and its min_lsn. Nothing until the primary has
  // been sampled after the last write.
  std::optional<std::uint64_t> last_lsn() const;

  void save(SessionSnapshot& snapshot) const;
  void restore(const SessionSnapshot& snapshot);

private:
  std::int64_t arrival_us() const;
  std::int64_t end_of_write_us(std::int64_t written_at) const;
  void add_writes(lb::Visibility& wanted, const TableKeys& tables) const;
  void add_previous_read(lb::Visibility& wanted) const;
  lb::Visibility needed_now(lb::Visibility wanted) const;
  bool may_have_restarted(int node) const;
  lb::PrimaryOutage outage() const;
  lb::Lack lack_of(int node, const shmem::Replay& standby, const lb::Visibility& wanted) const;
  lb::NodeSet standbys_behind(const lb::Visibility& wanted) const;
  bool is_behind(const Backend& backend, const lb::Visibility& wanted) const;
  void report_if_stale(int node) const;
  void finish_read(int own_node);

  const SessionCore& core_;
  const ClientContext& client_;
  const WriteTracker& writes_;
  std::int64_t read_at_us_ = 0; // when the previous read ended; 0 if there was none
  int read_node_ = -1;          // -1 if no single node has all that the session has seen
  ServerId read_server_ = 0;
  std::int64_t cached_write_ = 0; // the last write that a cached result has shown, in milliseconds
  std::uint64_t awaited_lsn_ = 0;
  bool read_is_running_ = false;
};

} // namespace weir::child
