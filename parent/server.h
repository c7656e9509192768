// The running parent: owns the configuration, shared memory, the listening sockets and all
// processes.
#pragma once

#include <csignal>
#include <memory>

#include "cluster/cluster_controller.h"
#include "common/base/io/event.h"
#include "common/base/result.h"
#include "common/config/config.h"
#include "common/process/role_context.h"
#include "parent/connection_report.h"
#include "parent/file_watcher.h"
#include "parent/listen_sockets.h"
#include "parent/log_rotation.h"
#include "parent/orphan_reaper.h"
#include "parent/pooler_control.h"
#include "parent/problem_publisher.h"
#include "parent/reloader.h"
#include "parent/request_inbox.h"
#include "parent/shared_resources.h"
#include "parent/stats_log.h"
#include "parent/supervisor.h"
#include "parent/systemd.h"
#include "parent/token_renewer.h"
#include "parent/warning_reporter.h"
#include "upgrade/takeover.h"
#include "upgrade/upgrader.h"

namespace weir::parent {

using upgrade::StartFlags;

class Server final : private upgrade::Host {
public:
  Server(Accepted accepted, int ready_pipe, const StartFlags& flags,
         std::vector<process::ListenSocket> activated);
  // In place of the program that has executed this one.
  Server(Accepted accepted, std::unique_ptr<upgrade::Takeover> takeover);
  // Everything that can go wrong at a start. INPUTS: what the configuration was loaded from.
  Status prepare(const security::Inputs& inputs);
  // Until it is stopped; the exit code.
  int run();

private:
  // `replaced`: the instance that still has the clients' sockets, with -R; otherwise 0.
  Status open_sockets(pid_t replaced);
  void prepare_cluster();
  void start_discovery();
  void follow_patroni();
  void watch_signals();
  void on_sigterm();
  void on_pgbouncer_signal(int number);
  void run_pooler_command(const shmem::PoolerRequest& request, std::string_view asked_by,
                          cluster::Answer answer);
  void await_shutdown();
  void restore_files();
  void on_wake();
  void tick();
  void stop(StopMode mode);
  void stop_processes(StopMode mode);
  void report_warnings();
  void adopt(Accepted accepted);
  void reloaded(Accepted accepted);
  void announce_ready();
  void update_cluster();
  void run_request(const shmem::NodeRequest& request, const cluster::Answer& answer);
  std::string pid_file() const;

  // server_upgrade.cc
  void close_upgrade_descriptors();
  std::vector<upgrade::Forked> processes() override;
  std::string obstacle() override;
  void describe(upgrade::Generation& generation) override;
  void kill_processes(bool all) override;
  bool has_children() override { return supervisor_->ready(); }
  const shmem::NodeView& nodes() override { return cluster_->nodes().view(); }
  bool is_changing_nodes() override;
  void start(upgrade::Member::Kind role, upgrade::Packet* state) override;
  void on_taken_over() override;

  std::shared_ptr<const config::Config> config_;
  security::ServiceCredentials credentials_;
  std::int64_t descriptor_limit_ = 0;
  int ready_pipe_;
  EventLoop loop_;
  SharedResources shared_;
  ListenSockets sockets_;
  ListenSockets pcp_sockets_;
  ListenSockets http_sockets_;
  process::RoleContext context_;
  std::unique_ptr<cluster::ClusterController> cluster_;
  RequestInbox inbox_{std::bind_front(&Server::run_request, this),
                      [this] { update_soon_.arm(Milliseconds::zero()); }};
  ConnectionReporter connection_reporter_;
  const StartFlags flags_;
  PoolerControl pooler_{context_};
  StatsLog stats_log_;
  FileWatcher files_;
  WarningReporter warnings_;
  std::optional<ProblemPublisher> problems_;
  OrphanReaper orphans_;
  std::unique_ptr<Supervisor> supervisor_;
  LogRotation log_rotation_{[this] {
    if (supervisor_ != nullptr) supervisor_->signal_all(SIGUSR1);
  }};
  std::unique_ptr<Reloader> reloader_;
  cluster::PatroniWatch patroni_{loop_, [this] { update_cluster(); }};
  std::unique_ptr<cluster::Discovery> discovery_;
  std::optional<TokenRenewer> token_renewer_;
  upgrade::RelayRoster relays_;
  upgrade::Upgrader upgrader_{loop_, context_, *this, relays_};
  std::unique_ptr<upgrade::Takeover> takeover_; // until the clients go on
  std::uint64_t primary_changes_ = 0;           // that the relays know of
  SignalEvent on_chld_, on_term_, on_int_, on_quit_, on_hup_, on_usr1_, on_usr2_;
  FdEvent on_wake_;
  SystemdWatchdog systemd_watchdog_;
  Timer tick_;
  Timer update_soon_;
  Timer shutdown_;
  bool ready_ = false;
  bool is_stopping_ = false;
  int exit_code_ = 0;
  int waits_ = 0; // seconds without a usable node
};

} // namespace weir::parent
