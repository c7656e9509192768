// Records on the servers which of them the cluster has chosen, for `pgweir rejoin`.
//
// A mark is a physical replication slot that retains no WAL. A slot survives a crash, needs no
// commit, is visible to every role, and is copied by neither replication nor a backup.
//
//   pgweir_primary_N    this server was chosen over all others up to timeline N
//   pgweir_rejected_N   this server began timeline N, but pgweir kept another primary
//   pgweir_detached_N   an operator has detached this primary of timeline N: no automatic rejoin
//
// While one of the first two cannot be created, a connection with that application_name takes its
// place.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "cluster/cluster_context.h"

namespace weir::cluster {

struct PrimaryMark {
  int node = -1;
  bool chosen = false; // otherwise rejected
  std::uint32_t timeline = 0;

  bool operator==(const PrimaryMark&) const = default;
};

// The marks that the servers should have now. `latest_chosen` is the latest timeline of any earlier
// primary. A cluster that has never left timeline 1 needs none. Pure.
std::vector<PrimaryMark> wanted_marks(const shmem::NodeView& view,
                                      const std::vector<shmem::Observation>& seen,
                                      std::uint32_t latest_chosen);

// A query for why `role`, an SQL expression, could not create a mark there; NULL if it could. A
// mark never takes a slot that one of the `standbys` may need.
std::string mark_obstacle_sql(const std::string& role, int standbys);

// Logs a failure.
void mark_detached(ServerQuery& server, int node, std::uint32_t timeline);

class PrimaryMarker {
public:
  explicit PrimaryMarker(ClusterContext& cluster) : cluster_(cluster) {}

  // Call it when the node table or the observations may have changed. Marks are written only while
  // this member `decides`. A failure is logged once, and retried.
  void update(bool decides, const std::vector<shmem::Observation>& seen);

private:
  struct Task {
    PrimaryMark mark;
    std::unique_ptr<ServerQuery> query;
    Timer retry;
    Milliseconds pause{500};
    std::string logged;
  };
  void write(Task& task);
  void finish(Task& task, const Result<SqlRows>& rows);
  static void hold_by_session(Task& task);

  ClusterContext& cluster_;
  std::map<int, Task> tasks_;                            // by node; finished ones stay
  std::map<std::uint64_t, std::uint32_t> latest_chosen_; // by system identifier
};

} // namespace weir::cluster
