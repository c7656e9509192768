// The primary is lost: who shall take its place, or why nobody. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cluster/synchronous/change_losses.h"
#include "cluster/synchronous/commit_proof.h"
#include "cluster/synchronous/replica.h"
#include "common/shmem/observations.h"
#include "common/shmem/views/node_view.h"

namespace weir::cluster {

struct FailoverPolicy {
  std::uint64_t max_lag = 0; // promote_max_lag, bytes; 0: no limit
  // backend_promote_priorityN by node; who is not in it has 1. 0: never
  std::vector<std::int64_t> priorities = {};
  std::vector<int> discovered = {}; // for messages: backend_discovery_promote sets their priority
  std::optional<SynchronousSet> synchronous = {}; // with synchronous_mode
  bool is_strict = false;
  std::vector<std::string> sites = {}; // by node; empty if all are in one
  AcceptedLosses accepted = {};
  bool by_command = false; // which runs whenever Pgpool-II would run it, despite change_losses.h
};

// The primary as it was last seen, which the status file keeps over a restart.
struct LastPrimary {
  std::string server; // host:port
  std::uint32_t timeline = 0;
  std::uint64_t system = 0;
  bool synchronous = false;
  std::vector<std::string> standbys; // that were streaming
  std::int64_t started_at = 0;       // of its postmaster, in epoch microseconds; 0: unknown
  std::uint64_t confirmed_lsn = 0;   // see ReplicationFacts
  std::uint64_t replicated_lsn = 0;  // see RequiredWal
  std::string logical_slots = {};    // see ReplicationFacts
  bool operator==(const LastPrimary&) const = default;
};
std::string server_name(const shmem::Node& node);
// Of a view that has a primary.
LastPrimary last_primary(const shmem::NodeView& view,
                         const std::vector<shmem::Observation>& observations);

// What the one who decides remembers beside what is seen now.
struct FailoverFacts {
  int lost = -1; // who was the primary last; -1: none has been seen
  // positions that were asked for before this moment (monotonic) count for nothing
  std::int64_t fresh_since_ms = 0;
  // what the one who was to be promoted before had: commits may hang on that
  std::uint64_t floor = 0;
  std::vector<int> excluded = {}; // could not be promoted
  // to become the primary, before, and may still do so; the last one first
  std::vector<int> told = {};
  // Counts if `lost` has not answered since the start.
  std::optional<LastPrimary> stored = {};
  // The position that the status file has as confirmed on the timeline of `lost`.
  std::uint64_t stored_lsn = 0;
  // Those of `told` that were told in this attempt, after their positions had been read.
  std::vector<int> failed = {};
};

struct FailoverPlan {
  enum class Verdict {
    Nothing, // there is nothing to do, or nothing may be done: REASON
    Wait,    // it is not known enough yet: REASON
    Promote
  };
  Verdict verdict = Verdict::Nothing;
  int candidate = -1;
  std::string reason; // in words for the log; with Promote why this one, and what may be lost
};

// OBSERVATIONS: one for each node of VIEW.
//
// Who was told before is told again, as long as it is there: two that were promoted one after the
// other would both take writes. Else the best is the healthy standby with the highest timeline,
// then the most WAL, then the highest priority, then the most replayed, then the lowest id. If
// commits waited for standbys (synchronous_standby_names) one that lacks what another had is never
// taken: rows that a client was told of may be only there. Neither is one that had stopped
// receiving WAL before the loss, or a delayed one. With synchronous_mode, commit_proof.h decides
// which standbys qualify.
FailoverPlan plan_failover(const shmem::NodeView& view,
                           const std::vector<shmem::Observation>& observations,
                           const FailoverFacts& facts, const FailoverPolicy& policy);

// What the promotion of `target` would lose beside commits and against accept_loss, with the fix.
std::string failover_loss(const std::vector<shmem::Observation>& observations,
                          const FailoverFacts& facts, int target, const FailoverPolicy& policy);

// The proof on which that plan rests.
CommitProof proof_for(const std::vector<shmem::Observation>& observations,
                      const FailoverFacts& facts, const SynchronousSet& set);

// The nodes that were standbys when they last answered.
Replicas replicas_of(const shmem::NodeView& view,
                     const std::vector<shmem::Observation>& observations,
                     const FailoverPolicy& policy);

// The primary still answered when STANDBY had no WAL receiver. Pure.
bool was_disconnected(const shmem::Observation& standby, const shmem::Observation& primary);

// Its receiver was gone, or was connected and got nothing, while the primary went on. Pure.
bool had_stopped(const shmem::Observation& standby, const shmem::Observation& primary);
// The same for `facts.lost`, by the stored record if it has not answered since the start.
bool stopped_before_loss(const shmem::NodeView& view,
                         const std::vector<shmem::Observation>& observations,
                         const FailoverFacts& facts, int standby);

// Of the standbys that are well the one that a planned change makes the primary if nobody names
// one; -1: there is none. Pure.
int successor(const shmem::NodeView& view, const std::vector<shmem::Observation>& observations,
              const FailoverPolicy& policy);

// Writable servers that are not the primary, and have an older timeline than it: they were
// overtaken. Pure.
std::vector<int> false_primaries(const shmem::NodeView& view,
                                 const std::vector<shmem::Observation>& observations);

// Standbys that are there and have not come to the primary's timeline: they follow nobody, or the
// old one. Pure.
std::vector<int> left_behind(const shmem::NodeView& view,
                             const std::vector<shmem::Observation>& observations);

// Those of them that have WAL from beyond the primary's fork, and so can never follow. Pure.
std::vector<int> diverged(const shmem::NodeView& view,
                          const std::vector<shmem::Observation>& observations);

// A node that was detached since another took its place follows that one now: it may be used again.
// Pure.
bool may_rejoin(const shmem::NodeView& view, int node,
                const std::vector<shmem::Observation>& observations);

// There is no primary, and LAST, the last one, now streams from NODE, which is fenced and writable:
// an operator or another tool has chosen NODE. Pure.
bool was_chosen_outside(const shmem::NodeView& view, int node, int last,
                        const std::vector<shmem::Observation>& observations);

// CANDIDATE was to take the place of LOST, which is fenced for that; but LOST is well, and
// CANDIDATE still receives its WAL. Pure.
bool is_unchanged(const shmem::NodeView& view, const std::vector<shmem::Observation>& observations,
                  int candidate, int lost);

} // namespace weir::cluster
