// The running parent: owns configuration, shared memory, listening sockets, node table and all
// processes.
#pragma once

#include <array>
#include <csignal>
#include <memory>

#include "common/base/event.h"
#include "common/base/result.h"
#include "common/config/config.h"
#include "common/ledger/ledger.h"
#include "common/process/role_context.h"
#include "common/security/reload_channel.h"
#include "common/shmem/mapping.h"
#include "parent/connection_report.h"
#include "parent/consent.h"
#include "parent/failover.h"
#include "parent/listen_sockets.h"
#include "parent/log_rotation.h"
#include "parent/node_commands.h"
#include "parent/node_events.h"
#include "parent/node_requests.h"
#include "parent/node_table_writer.h"
#include "parent/options.h"
#include "parent/orphan_reaper.h"
#include "parent/peer_fence.h"
#include "parent/pooler_control.h"
#include "parent/primary_commands.h"
#include "parent/recovery.h"
#include "parent/reloader.h"
#include "parent/stats_log.h"
#include "parent/stored_state.h"
#include "parent/supervisor.h"
#include "parent/systemd.h"
#include "parent/token_renewer.h"

namespace weir::parent {

class Server {
public:
  Server(Accepted accepted, int ready_pipe, const Options& options, Activation activation);
  // Everything that can go wrong at a start. INPUTS: what the configuration was loaded from.
  Status prepare(const security::Inputs& inputs);
  // Until it is stopped; the exit code.
  int run();

private:
  // `replaced`: the instance that still has the clients' sockets, with -R; otherwise 0.
  Status open_sockets(pid_t replaced);
  void prepare_failover();
  void watch_signals();
  void drain();
  void on_pgbouncer_signal(int number);
  void run_pooler_command(const shmem::PoolerRequest& request, std::string_view asked_by,
                          NodeRequests::Answer answer);
  void await_shutdown();
  void restore_files();
  void on_wake();
  void tick();
  void stop(StopMode mode);
  void adopt(Accepted accepted);
  void reloaded(Accepted accepted);
  void publish_nodes();
  FailoverHooks failover_hooks();
  void announce_ready();
  void handle_requests();
  void control(const shmem::NodeRequest& request, NodeRequests::Answer answer);
  void fail_back();
  std::string pid_file() const;

  std::shared_ptr<const config::Config> config_;
  ServiceCredentials credentials_;
  std::int64_t descriptor_limit_ = 0;
  int ready_pipe_;
  EventLoop loop_;
  std::unique_ptr<shmem::Mapping> mapping_;
  std::unique_ptr<ledger::Ledger> ledger_;
  ListenSockets sockets_;
  ListenSockets pcp_sockets_;
  ListenSockets http_sockets_;
  std::vector<Wake> wakes_;
  std::vector<process::ParcelChannel> parcels_;
  process::RoleContext context_;
  std::unique_ptr<NodeTableWriter> nodes_;
  std::unique_ptr<Consent> consent_;
  std::unique_ptr<NodeRequests> node_requests_;
  std::unique_ptr<Recovery> recovery_;
  std::unique_ptr<NodeCommands> node_commands_;
  NodeEvents node_events_;
  NodeChange primary_lost_; // the last time
  FailoverPause pause_;
  std::unique_ptr<StoredState> stored_;
  std::unique_ptr<ConnectionReporter> connection_reporter_;
  std::unique_ptr<Failover> failover_;
  PeerFence fence_{loop_};
  std::unique_ptr<PeerCommands> peers_;
  std::unique_ptr<PrimaryCommands> primary_commands_;
  std::array<Monotonic, shmem::kMaxNodes> failed_back_{}; // when that was last done, by node
  bool discard_status_;
  bool pgbouncer_signals_;
  bool drains_;   // started with --drain
  bool replaces_; // started with -R
  PoolerControl pooler_{context_};
  StatsLog stats_log_;
  OrphanReaper orphans_;
  std::unique_ptr<Supervisor> supervisor_;
  LogRotation log_rotation_{[this] {
    if (supervisor_ != nullptr) supervisor_->signal_all(SIGUSR1);
  }};
  std::unique_ptr<security::ReloadChannel> reloads_;
  std::unique_ptr<Reloader> reloader_;
  std::optional<TokenRenewer> token_renewer_;
  SignalEvent on_chld_, on_term_, on_int_, on_quit_, on_hup_, on_usr1_, on_usr2_;
  FdEvent on_wake_;
  SystemdWatchdog systemd_watchdog_;
  Timer tick_;
  Timer draining_;
  Timer shutdown_;
  bool ready_ = false;
  int exit_code_ = 0;
  int last_primary_ = -1;
  int waits_ = 0; // seconds without a usable node
};

} // namespace weir::parent
