// Turns the samples of the primary and the standbys into what causal reads need to know about each
// standby (rules 13 and 39). It owns the samples, and does no I/O. Times are in microseconds.
#pragma once

#include <vector>

#include "common/shmem/views/wal_positions.h"
#include "health/outage_positions.h"
#include "health/replay_delay.h"
#include "health/sample_schedule.h"

namespace weir::health {

class Horizons {
public:
  shmem::PrimaryPosition on_primary(const PrimarySample& sample);
  void on_synchronous(SynchronousStandbys synchronous, std::int64_t now_us);
  void on_standby(int node, const ReplaySample& sample, ServerId server, bool promoted);
  // The standby is streaming under this application name. Call about once a second.
  void on_streaming(int node, std::string name, std::int64_t now_us);
  // Its connection has ended. A standby that restarts may accept reads before it has replayed as
  // far as it had.
  void forget(int node);
  // A standby has taken the read-only primary's place. The primary's samples prove nothing until
  // `until_us`, or until one comes from a new or writable primary.
  void on_replaced(std::int64_t until_us) { void_until_us_ = until_us; }
  // The node is the primary now.
  void remove(int node) { at(node) = {}; }

  // Call before replay(). `since_us`: when the primary stopped answering; 0 while it answers.
  void update(std::int64_t since_us);
  // `asked_until_us`: the present if a query to the standby is unanswered, otherwise 0.
  shmem::Replay replay(int node, std::int64_t asked_until_us) const;
  // The usual replay delay of the quickest standby.
  std::int64_t least_delay_us() const;
  StandbyProgress progress(int node, std::int64_t sent_at_us) const;

  std::int64_t sampled_at_us() const { return flushes_.latest().sent_at; }
  // The same without the samples that the standbys have supplied.
  std::int64_t last_primary_sample_us() const { return last_primary_sample_us_; }
  std::uint32_t timeline() const { return flushes_.latest().timeline; }
  // When a sample first showed the current timeline after another; 0 if that has not happened.
  std::int64_t timeline_changed_at_us() const { return timeline_changed_at_us_; }
  bool barrier_may_be_unreachable() const { return flushes_.may_be_unreachable(); }
  // A switchover makes the primary read-only before it promotes a standby, and it may be another
  // proxy's. A sample of such a primary counts only once every standby has been seen in recovery.
  bool primary_is_read_only() const { return read_only_; }
  // During an outage: empty if the standbys are known to have received every acknowledged commit.
  // If they are not: the reason, as a clause for the log.
  std::string_view unmet_outage_condition() const { return outage_.unmet_condition; }
  ServerId server(int node) const { return at(node).server; }

private:
  struct Standby {
    OutageStandby facts;
    std::int64_t streamed_at_us = 0;
    ServerId server = 0; // that the horizons are about
    std::int64_t running_since_us = 0;
    std::int64_t write_horizon_us = 0;
    std::int64_t flush_horizon_us = 0;
    ReplayDelay write_delay{};
    ReplayDelay flush_delay{};
  };

  std::int64_t lacks_write_since_us(const ReplaySample& standby) const {
    return inserts_.lacks_since(standby.replayed, standby.timeline);
  }
  void measure_delays(Standby& standby, const ReplaySample& next) const;
  std::int64_t unreplaced_at_us() const;
  void follow_outage(std::int64_t since_us);
  Standby& at(int node);
  const Standby& at(int node) const;

  WalHistory inserts_;
  shmem::CommitFinder commits_;
  shmem::FlushHistory flushes_;
  std::uint64_t flushed_ = 0; // as the primary last reported
  bool read_only_ = false;
  std::int64_t void_until_us_ = 0; // see on_replaced()
  std::int64_t last_primary_sample_us_ = 0;
  std::int64_t timeline_changed_at_us_ = 0;
  SynchronousStandbys synchronous_;
  OutagePositions outage_; // all zeros while the primary answers
  std::vector<Standby> standbys_;
};

} // namespace weir::health
