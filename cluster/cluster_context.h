// The state that the parts of one ClusterController share: the node table with its stored copy, the
// configuration, and the ways to reach servers, scripts and other members.
#pragma once

#include <functional>
#include <memory>

#include "cluster/coordinator.h"
#include "cluster/nodes/node_drains.h"
#include "cluster/scripts/node_commands.h"
#include "cluster/scripts/script_calls.h"
#include "cluster/standbys/repoint.h"
#include "cluster/stored_state.h"
#include "cluster/synchronous/replication_risks.h"
#include "cluster/synchronous/synchronous_store.h"
#include "common/ledger/ledger.h"
#include "common/pgclient/server_query.h"
#include "common/pgclient/service_login.h"

namespace weir::cluster {

// What the parent provides. It keeps `config` and `credentials` current.
struct ClusterHost {
  EventLoop& loop;
  shmem::Mapping& mapping;
  ledger::Ledger& ledger;
  const Wake& health;
  const Wake& watchdog;
  const std::shared_ptr<const config::Config>& config;
  const security::ServiceCredentials& credentials;
  int member; // this pgweir's number, with use_watchdog
  std::function<void()> wake_children;
  std::function<bool()> holds_failover; // PAUSE does
  // Calls ClusterController::update() from the loop, at once.
  std::function<void()> update_soon;
};

class ClusterContext {
public:
  explicit ClusterContext(ClusterHost from);

  const config::Config& config() const { return *host.config; }
  const shmem::NodeView& view() const { return nodes.view(); }
  // Admin is recovery_user, or else the user of the checks.
  ServerLogin login(int node, security::ServiceRole role = security::ServiceRole::Admin) const;
  std::unique_ptr<ServerQuery>
  new_query(int node, security::ServiceRole role = security::ServiceRole::Admin) const;
  NodeAddress address(int node) const;

  // Makes changes of `nodes` take effect, stores them, and runs the scripts for them.
  void publish();
  // Starts a health check of one node, or of all.
  void check(int node);
  void check_all();

  // patroni_urls is set, or some check has seen Patroni. The latter holds until pgweir restarts,
  // because Patroni may be stopped for maintenance.
  bool managed_by_patroni() const { return saw_patroni_ || !config().patroni_urls.empty(); }
  void note_patroni();
  bool has_script(NodeEvent event) const { return NodeCommands::has(config(), event); }
  // This member is alone, and may still promote after it has stopped the other one.
  bool can_fence_peer() const { return coordinator->alone() && !config().wd_fence_command.empty(); }
  // Off, Paused, Patroni, PatroniPaused, Command or Armed.
  shmem::FailoverMode failover_mode() const;
  FailoverPolicy failover_policy() const;
  // Off under Patroni, and until every member has the mode.
  SynchronousMode synchronous_mode() const;
  ReplicationLayout layout() const;
  // The stored set, if it is about the current primary.
  StandbyNames proven_standbys() const;

  const ClusterHost host;
  NodeTableWriter nodes;
  FailoverPause pause;
  NodeDrains drains{host.mapping, host.health, nodes};
  StoredState stored;
  const std::unique_ptr<Coordinator> coordinator;
  SynchronousStore synchronous{stored, *coordinator};
  NodeCommands scripts{host.loop};
  ScriptCalls script_calls{scripts, nodes.view()};

private:
  int last_primary_ = -1;
  bool saw_patroni_ = false;
};

} // namespace weir::cluster
