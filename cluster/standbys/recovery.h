// Rebuilds a standby from the primary while everybody works on: pcp_recovery_node, RECOVER NODE.
// One at a time. The node is detached until it streams; then it is attached. If anything fails it
// stays detached, and its reason tells what: it can be recovered again, or attached when somebody
// has repaired it. Attaching it meanwhile gives the recovery up.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "cluster/cluster_context.h"
#include "cluster/standbys/recovery_plan.h"
#include "common/command/command.h"
#include "common/config/config.h"
#include "common/pgclient/server_query.h"
#include "common/shmem/node_request.h"

namespace weir::cluster {

class Recovery {
public:
  explicit Recovery(ClusterContext& cluster) : cluster_(cluster) {}

  // ANSWER is called when it is over, or at once if it cannot begin.
  void begin(const shmem::NodeRequest& request, Answer answer);
  // Whenever something may have changed, and once a second.
  void look();
  // The node that is being recovered; -1: none.
  int node() const { return state_ == RecoveryState::Idle ? -1 : order_.target.id; }

private:
  void enter(RecoveryState state);
  void ask();
  void asked(const Result<SqlRows>& rows);
  void stage(const std::string& script);
  void start();
  void run_there(const std::string& sql);
  void run_here(std::string line);
  void step_ended(const std::string& problem);
  void end(const std::string& problem);

  ClusterContext& cluster_;
  std::shared_ptr<const config::Config> config_; // as it was at the beginning
  RecoveryState state_ = RecoveryState::Idle;
  RecoveryOrder order_;
  RecoveryExtension extension_;
  std::string asked_by_;
  Answer answer_;
  std::int64_t since_ms_ = 0; // in this state
  bool asked_template_ = false;
  std::uint64_t commands_ = 0; // begun: the end of one that was given up is no news
  std::unique_ptr<ServerQuery> query_;
  std::unique_ptr<command::Command> command_;
};

} // namespace weir::cluster
