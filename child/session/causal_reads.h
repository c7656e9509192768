// What a session's reads must see by causal_reads and pgweir.min_lsn, which standbys have not
// replayed that yet, and whether a read waits for them (rules 13, 38 and 39). It owns the record of
// the session's previous read.
#pragma once

#include "child/routing/attempt.h"
#include "child/routing/route_plan.h"
#include "child/session/connection_set.h"
#include "child/session/write_tracker.h"
#include "child/state/session_state.h"
#include "lb/visibility.h"

namespace weir::child {

class CausalReads {
public:
  static constexpr std::string_view kMinLsn = "pgweir.min_lsn";
  static constexpr std::string_view kLastLsn = "pgweir.last_lsn";

  CausalReads(const ClientContext& client, const SessionState& state, const WriteTracker& writes,
              const ConnectionSet& connections, const Attempt& attempt)
      : client_(client), state_(state), writes_(writes), connections_(connections),
        attempt_(attempt) {}

  // The mode that takes effect for this session now.
  config::CausalMode mode() const {
    return client_.services.runtime.checks_replay() && !client_.direct ? client_.causal_mode()
                                                                       : config::CausalMode::Off;
  }
  std::uint64_t min_lsn() const; // 0 if it is not set
  // What the read must see, and what a snapshot of the whole database must see.
  lb::Visibility wanted(const Resolution& text) const;
  lb::Visibility wanted_by_snapshot() const;
  // The standbys that must not serve such a read.
  lb::NodeSet behind(const lb::Visibility& wanted) const {
    return wanted.none() ? lb::NodeSet{} : standbys_behind(wanted);
  }
  // The same without those that the read would wait for, for SHOW ROUTE.
  lb::NodeSet out_of_reach(const lb::Visibility& wanted) const;
  // The same for one connection, which may lead to another server than its node's sampled one.
  bool is_behind(const Backend& backend, const lb::Visibility& wanted) const;
  // Whether the current batch should wait for one of these standbys. `falls_back`: it would
  // otherwise run on the primary.
  bool should_wait(const lb::NodeSet& standbys, bool falls_back) const;
  // The same for the standby of the open transaction.
  bool should_wait_in_transaction(int standby) const;
  // Whether statement_level_load_balance may choose another node than the previous read's.
  bool may_draw_again() const;

  // The batch is sent to `node`, and may read tables there.
  void on_read_sent(int node);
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
  std::int64_t last_write_us(config::CausalMode mode, const TableKeys& tables) const;
  void add_previous_read(lb::Visibility& wanted) const;
  bool may_have_restarted(int node) const;
  lb::PrimaryOutage outage() const;
  lb::Lack lack_of(int node, const shmem::Replay& standby, const lb::Visibility& wanted) const;
  lb::NodeSet standbys_behind(const lb::Visibility& wanted) const;
  lb::ReplayWait wait_for(int standby, const lb::Visibility& wanted, bool falls_back) const;
  void report_if_stale(int node) const;
  void finish_read(int own_node);

  const ClientContext& client_;
  const SessionState& state_;
  const WriteTracker& writes_;
  const ConnectionSet& connections_;
  const Attempt& attempt_;
  std::int64_t read_at_us_ = 0;   // when the previous read ended; 0 if there was none
  std::int64_t moved_at_us_ = 0;  // when the first read on its node ended
  int read_node_ = -1;            // -1 if no single node has all that the session has seen
  std::int64_t cached_write_ = 0; // the last write that a cached result has shown, in milliseconds
  bool read_is_running_ = false;
};

} // namespace weir::child
