// What happens when several servers are writable (rule 42). A rival is a writable server that is
// not on an earlier timeline than the primary. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "common/shmem/observations.h"
#include "common/shmem/views/node_view.h"

namespace weir::cluster {

// What is known of the primary, beside the node table.
struct Incumbent {
  int node = -1;               // the last primary, in this run or by the status file; -1: none
  std::int64_t started_at = 0; // of its postmaster at that time; 0: unknown
  bool watched = false;        // it is known from this run
  bool awaits_checks = false;  // pgweir has just started, and some nodes have not been checked
  bool shared = false;         // other members of a watchdog use the same servers
  bool was_writable = false;   // a client's connection has found a primary writable in this run
  int first = -1;              // the first primary of this run; -1: none yet
  // With this system identifier, `node` outvotes all other nodes. 0: none.
  std::uint64_t system = 0;
  bool may_be_upgraded = false;  // its drain has just ended, so any identifier is accepted
  std::uint64_t last_system = 0; // of the last primary that was in use; 0: unknown
  // The writable nodes that may not take its place yet (primary_gate.h), with the reasons.
  std::map<int, std::string> withheld = {};
};

// Why a writable node is not the primary.
inline constexpr std::string_view kAwaitsChecksReason =
    "it is writable, but another node may be the primary: waiting for the health checks";
std::string overtaken_reason(int node);

// Both nodes lead to one server, as a writer endpoint and a reader endpoint without standbys do.
bool is_same_server(const shmem::Observation& a, const shmem::Observation& b);

// Of the `writable` nodes that lead to one server, keeps the last primary, or else the first.
std::vector<int> without_aliases(std::vector<int> writable,
                                 const std::vector<shmem::Observation>& seen, int last_primary);

// Of the `writable` nodes that lead to the server of `primary`, the one most likely to keep doing
// so: the first primary of this run, or else the lowest number. After a failover, a reader endpoint
// can show the new primary before the writer endpoint does, but it also leads to standbys.
int writer_endpoint(int primary, const std::vector<int>& writable,
                    const std::vector<shmem::Observation>& seen, const Incumbent& incumbent);

// Which of the `writable` nodes is the primary. -1: none, or the operator has to choose.
//
// A last primary that has run without a restart stays. Otherwise pgweir may have missed a failover,
// and the standbys show which server is in use. The highest timeline alone decides only if the last
// primary is not among the writable nodes. Without a last primary, none is chosen before the first
// checks, or if the standbys follow the earlier timeline.
int choose_primary(const shmem::NodeView& view, const std::vector<int>& writable,
                   const std::vector<shmem::Observation>& seen, const Incumbent& incumbent);

// A standby streams on the timeline of `node`.
bool has_follower(const shmem::NodeView& view, const std::vector<shmem::Observation>& seen,
                  int node);

// An attached rival of a primary that is in use; -1: there is none.
int find_rival(const shmem::NodeView& view, const std::vector<shmem::Observation>& seen);

// The rival has a later timeline, and had replayed all of the primary's WAL at its promotion.
bool has_all_commits(const shmem::Observation& rival, const shmem::Observation& primary);

} // namespace weir::cluster
