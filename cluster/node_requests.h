// What operators ask to be done with nodes: takes each request off its desk, decides, has it done,
// answers. PCP has a desk, and so has each child, for its console.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "cluster/node_decision.h"
#include "cluster/node_table_writer.h"
#include "common/base/clock.h"
#include "common/base/wake.h"
#include "common/config/config.h"
#include "common/shmem/node_request.h"

namespace weir::cluster {

class NodeRequests {
public:
  using Answer = std::function<void(const shmem::NodeOutcome&)>;
  struct Doers {
    // How many connections pgweir has to a node.
    std::function<int(int node)> left;
    // Begins online recovery, and answers when it is over.
    std::function<void(const shmem::NodeRequest&, Answer)> recover;
    // Begins a switchover, a promotion, or the detach of the primary, and answers when it is over.
    std::function<void(const shmem::NodeRequest&, Answer)> change_primary;
    // Carries out a request that names no node.
    std::function<void(const shmem::NodeRequest&, Answer)> control;
    // Patroni decides which server is the primary.
    std::function<bool()> managed;
    // A request has been answered: call answer() soon.
    std::function<void()> answered;
    // A change of the primary is under way: until it is over nobody may take a node away from it.
    // False if this pgweir decides itself. Only the leader's choice of a primary reaches all
    // members.
    std::function<bool(const shmem::NodeRequest&, Answer)> send_to_leader;
    std::function<bool()> changing;
  };
  NodeRequests(NodeTableWriter& nodes, Doers doers) : nodes_(nodes), doers_(std::move(doers)) {}

  // Decides all that lie on DESK; call it whenever the parent was woken. ASKER is woken by answers.
  void handle(shmem::NodeRequestDesk& desk, const Wake& asker, const config::Config& config);
  // Graceful detaches that wait until nobody uses the node; often.
  void finish(Monotonic now);
  // Answers: once what was decided is in effect.
  void answer();
  bool waiting() const { return !draining_.empty(); }

private:
  struct Asked {
    shmem::NodeRequestDesk* desk;
    const Wake* asker;
    shmem::NodeRequestDesk::Ticket ticket;
  };
  struct Draining {
    Asked asked;
    int node;
    Monotonic until;
  };
  struct Decided {
    Asked asked;
    shmem::NodeOutcome outcome;
  };
  NodeDecision judge(const shmem::NodeRequest& request, bool streaming) const;

  NodeTableWriter& nodes_;
  Doers doers_;
  std::vector<Draining> draining_;
  std::vector<Decided> decided_;
};

} // namespace weir::cluster
