// The processes of one pgweir inside the test's process: the children, health and budget as they
// are, and of the parent the ClusterController. Reloads and PCP need a real parent.
#pragma once

#include <list>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "cluster/cluster_controller.h"
#include "common/admin/statement_report.h"
#include "common/process/role.h"
#include "common/shmem/counters/connection_events.h"
#include "parent/listen_sockets.h"
#include "parent/shared_resources.h"
#include "test/session/link.h"

namespace weir::test {

class InProcessProxy {
public:
  // Throws if the configuration is not valid.
  explicit InProcessProxy(const std::string& config_file);
  ~InProcessProxy();
  InProcessProxy(const InProcessProxy&) = delete;
  InProcessProxy& operator=(const InProcessProxy&) = delete;

  const std::vector<EventLoop*>& loops(Opener opener) const { return loops_.at(opener); }
  // Every node is usable, and node 0 is the primary.
  bool is_healthy() const;
  // An operator's command, whose answer is ignored.
  void request(shmem::NodeAction action, int node) {
    cluster_->run({.action = action, .node = node, .asked_by = {}},
                  [](const shmem::NodeOutcome&) {});
    cluster_->update();
  }
  // The counts of SHOW EVENTS since the last call, as in "opened=1 retried.connection_lost=1".
  std::string take_events();
  admin::StatementReport statements() {
    return admin::read_statement_report(*context_.mapping, 100);
  }
  // Of invariants. Only a release build survives them.
  std::uint64_t violations() const { return context_.mapping->status().events.internal_errors; }

private:
  void load(const std::string& config_file);
  void start_parent();
  void start(std::unique_ptr<process::Role> role, Opener opener);
  void on_wake();

  parent::SharedResources shared_;
  parent::ListenSockets sockets_;
  process::RoleContext context_;
  security::ServiceCredentials credentials_;
  EventLoop parent_loop_;
  std::unique_ptr<cluster::ClusterController> cluster_;
  FdEvent on_wake_;
  Timer tick_;
  Timer update_soon_;
  std::list<process::RoleContext> child_contexts_;
  std::vector<std::unique_ptr<process::Role>> roles_;
  std::map<Opener, std::vector<EventLoop*>> loops_;
  shmem::EventTotals events_taken_;
};

} // namespace weir::test
