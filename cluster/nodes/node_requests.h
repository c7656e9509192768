// Carries out operators' requests from PCP, the console and other members.
#pragma once

#include <vector>

#include "cluster/cluster_context.h"
#include "cluster/failover/primary_change.h"
#include "cluster/nodes/node_decision.h"
#include "cluster/standbys/recovery.h"

namespace weir::cluster {

class NodeRequests {
public:
  NodeRequests(ClusterContext& cluster, PrimaryChange& change, Followers& followers,
               Recovery& recovery)
      : cluster_(cluster), change_(change), followers_(followers), recovery_(recovery) {}

  // `answer` is called once, at once or when the request has been carried out.
  void run(const shmem::NodeRequest& request, const Answer& answer);
  // Continues the requests that wait. Call it often while waiting().
  void update();
  bool waiting() const { return !draining_.empty() || !attaching_.empty(); }

private:
  struct Draining {
    int node;
    Monotonic until;
    Answer answer;
  };
  // A script may have just made that server a standby, so only a later check can refuse it.
  struct Attaching {
    shmem::NodeRequest request;
    Monotonic since;
    Answer answer;
  };
  void attach(const shmem::NodeRequest& request, const Answer& answer);
  std::string lone_objection(const shmem::NodeRequest& request) const;
  std::string attach_objection(int node) const;
  void finish_attaching();
  NodeDecision judge(const shmem::NodeRequest& request) const;
  void change_primary(const shmem::NodeRequest& request, const Answer& answer);
  void detach_primary(shmem::NodeRequest request, const Answer& answer);
  void choose_primary(const shmem::NodeRequest& request, const Answer& answer);

  ClusterContext& cluster_;
  PrimaryChange& change_;
  Followers& followers_;
  Recovery& recovery_;
  std::vector<Draining> draining_;
  std::vector<Attaching> attaching_;
  std::unique_ptr<ServerQuery> detach_mark_;
};

} // namespace weir::cluster
