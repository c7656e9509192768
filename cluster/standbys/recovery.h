// Rebuilds a standby from the primary while everybody works on: pcp_recovery_node, RECOVER NODE.
// One at a time. The node is detached until it streams; then it is attached. If anything fails it
// stays detached, and its reason tells what: it can be recovered again, or attached when somebody
// has repaired it. Attaching it meanwhile gives the recovery up.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "cluster/nodes/node_table_writer.h"
#include "cluster/standbys/recovery_plan.h"
#include "common/base/io/event_loop.h"
#include "common/command/command.h"
#include "common/config/config.h"
#include "common/pgclient/server_query.h"
#include "common/shmem/mapping.h"
#include "common/shmem/node_request.h"

namespace weir::cluster {

class Recovery {
public:
  using Answer = std::function<void(const shmem::NodeOutcome&)>;
  // How to log in to a node for this.
  using Login = std::function<ServerLogin(int node)>;
  // CHANGED: the node table is to be published, and answers given, soon.
  Recovery(EventLoop& loop, shmem::Mapping& mapping, NodeTableWriter& nodes, Login login,
           std::function<void()> changed);

  // ANSWER is called when it is over, or at once if it cannot begin.
  void begin(const shmem::NodeRequest& request, std::shared_ptr<const config::Config> config,
             Answer answer);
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

  EventLoop& loop_;
  shmem::Mapping& mapping_;
  NodeTableWriter& nodes_;
  Login login_;
  std::function<void()> changed_;
  std::shared_ptr<const config::Config> config_;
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
