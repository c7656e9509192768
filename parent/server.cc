#include "parent/server.h"

#include <fmt/format.h>
#include <unistd.h>

#include <csignal>
#include <cstring>

#include "common/admin/event_report.h"
#include "common/admin/show_version.h"
#include "common/base/invariant.h"
#include "common/base/io/inet_address.h"
#include "common/base/log.h"
#include "common/base/random.h"
#include "common/base/sqlstate.h"
#include "common/base/version.h"
#include "common/config/log_settings.h"
#include "common/config/modes.h"
#include "common/config/topology.h"
#include "common/process/descriptors.h"
#include "parent/pid_file.h"
#include "parent/replacement.h"
#include "parent/start_failure.h"
#include "upgrade/program.h"
#include "upgrade/shared_state.h"

namespace weir::parent {
namespace {

constexpr std::chrono::seconds kTick{1};
constexpr std::chrono::milliseconds kDrainingLook{50};
constexpr std::chrono::seconds kVipRelease{3};

std::string descriptor_shortage(std::int64_t limit, const config::Config& config) {
  return process::descriptor_warning(limit, config.num_init_children, config.max_client_conn,
                                     process::connections_per_client(config));
}

void warn_of_few_descriptors(std::int64_t limit, const config::Config& config) {
  const std::string text = descriptor_shortage(limit, config);
  if (!text.empty()) log::warning("{}", text);
}

void log_start(const config::Config& config, std::int64_t descriptor_limit, bool activated) {
  if (activated)
    log::info(
        "listening on the sockets from systemd instead of the configured addresses and socket directories");
  if (config.log_format != "pgbouncer")
    return log::info("pgweir successfully started. version {}", release_version());
  log::info("kernel file descriptor limit: {0} (hard: {0}); max_client_conn: {1}", descriptor_limit,
            config.max_client_conn);
  if (!activated) {
    for (const std::string& host : config.listen_addresses)
      log::info("listening on {}:{}", host == "*" ? "0.0.0.0" : host, config.port);
    for (const std::string& directory : config.unix_socket_directories)
      log::info("listening on unix:{}/.s.PGSQL.{}", directory, config.port);
  }
  log::info("process up: {}, {} child processes", admin::pgbouncer_version(),
            config.num_init_children);
}

} // namespace

Server::Server(Accepted accepted, int ready_pipe, const StartFlags& flags,
               std::vector<process::ListenSocket> activated)
    : ready_pipe_(ready_pipe), flags_(flags) {
  adopt(std::move(accepted));
  sockets_.inherit(std::move(activated));
  systemd_watchdog_.start(loop_, std::chrono::microseconds(flags.watchdog_us));
  descriptor_limit_ = process::raise_descriptor_limit();
  context_.client_capacity = process::client_capacity(descriptor_limit_, config_->num_init_children,
                                                      process::connections_per_client(*config_));
  context_.salt_seed = std::to_string(secure_random_u64()) + std::to_string(secure_random_u64());
}

std::string Server::pid_file() const {
  return config_->resolve_path(config_->pid_file_name);
}

Status Server::open_sockets(pid_t replaced) {
  if (config::nothing_to_serve(*config_))
    return fail(make_fatal(
        sqlstate::kInvalidParameterValue,
        fmt::format("{}: there is no backend node: set backend_hostname0 and backend_port0",
                    config_->file)));
  if (const pid_t pid = running_pid(pid_file(), true); pid != 0 && pid != replaced) {
    return cannot_start(
        fmt::format("pid file \"{}\" found, is another pgweir ({}) running?", pid_file(), pid));
  }
  WEIR_TRY(pid_file_possible(pid_file()));
  warn_of_few_descriptors(descriptor_limit_, *config_);
  if (replaced == 0) WEIR_TRY(sockets_.open(*config_));
  WEIR_TRY(pcp_sockets_.open_pcp(*config_));
  if (const Status http = http_sockets_.open_http(*config_); !http)
    log::warning("http_port: {}; no metrics or status page are served there until a restart",
                 http.error().message);
  return {};
}

Status Server::prepare(const security::Inputs& inputs) {
  const bool is_first_start = takeover_ == nullptr;
  const Result<pid_t> replaced = flags_.replaces && is_first_start ? find_replaceable(*config_) : 0;
  if (!replaced) return fail(replaced.error());
  if (context_.client_capacity == 0)
    return cannot_start(descriptor_shortage(descriptor_limit_, *config_));
  if (is_first_start) WEIR_TRY(open_sockets(*replaced));
  WEIR_TRY(log_rotation_.start(*config_));
  if (config_->use_watchdog) {
    const Result<int> id = config::read_own_id(*config_);
    if (!id) return fail(id.error());
    context_.pgweir_id = *id;
  }
  WEIR_TRY(shared_.create(context_, inputs));
  count_violations_in(&context_.mapping->status().events.internal_errors);
  context_.mapping->status().started_at = epoch_seconds(wall_now());
  context_.mapping->status().client_capacity = context_.client_capacity;
  context_.mapping->status().parent_pid = getpid();
  // After a crash, the VIP stays on this machine for a moment. Its new clients would be stranded.
  if (is_first_start && config_->use_watchdog && has_address(config_->delegate_ip))
    context_.mapping->watchdog().vip_closes_at_ms = monotonic_milliseconds(monotonic_now());
  context_.mapping->status().instance_id = secure_random_u64();
  problems_.emplace(context_);
  token_renewer_.emplace(loop_, *context_.server_tokens, config_);
  context_.sockets = &sockets_.sockets();
  context_.pcp_sockets = &pcp_sockets_.sockets();
  context_.http_sockets = &http_sockets_.sockets();
  credentials_.tokens = security::TokenSource::of(context_);
  prepare_cluster();
  supervisor_ = std::make_unique<Supervisor>(
      loop_, context_, [this] { cluster_->coordinator().watchdog_exited(); },
      [this] { close_upgrade_descriptors(); });
  if (config_->use_watchdog)
    supervisor_->set_last_act(
        [this](const std::function<void()>& done) { cluster_->coordinator().leave(done); });
  if (*replaced != 0) {
    WEIR_TRY(replace_instance(*replaced, *config_));
    WEIR_TRY(sockets_.open(*config_));
  }
  if (flags_.replaces && is_first_start) sockets_.protect_files();
  return {};
}

void Server::prepare_cluster() {
  cluster_ = std::make_unique<cluster::ClusterController>(cluster::ClusterHost{
      .loop = loop_,
      .mapping = *context_.mapping,
      .ledger = *context_.ledger,
      .health = context_.wakes->at(process::RoleContext::kHealthWake),
      .watchdog = context_.wakes->at(process::RoleContext::kWatchdogWake),
      .config = config_,
      .credentials = credentials_,
      .member = context_.pgweir_id,
      .wake_children = [this] { context_.wake_children(); },
      .holds_failover = [this] { return pooler_.holds_failover(monotonic_now()); },
      .update_soon = [this] { update_soon_.arm(Milliseconds::zero()); }});
  update_soon_.set(loop_, [this] { update_cluster(); });
}

int Server::run() {
  log::set_process_name("main");
  reloader_ = std::make_unique<Reloader>(
      loop_, context_, [this](Accepted accepted) { reloaded(std::move(accepted)); });
  start_discovery();
  patroni_.configure(*config_, context_.security->patroni_tls, reloader_->discovered());
  follow_patroni();
  watch_signals();
  if (takeover_ != nullptr)
    pooler_.restore(upgrade::restore_shared_state(takeover_->generation().shared, context_));
  cluster_->start(flags_.discard_status);
  upgrader_.listen();
  supervisor_->start();
  if (takeover_ != nullptr) {
    takeover_->start(loop_, *this, relays_);
    supervisor_->reap(); // those that the old program has killed
  }
  on_wake_.watch_read(loop_, context_.wakes->at(process::RoleContext::kParentWake).fd(),
                      [this] { on_wake(); });
  tick_.set(loop_, [this] { tick(); });
  tick_.arm(kTick);
  shutdown_.set(loop_, [this] { await_shutdown(); });
  loop_.run();
  // The handlers end with the Server. A signal after that would replace the exit status.
  upgrade::block_control_signals();
  sockets_.unlink_files();
  pcp_sockets_.unlink_files(); // until now, so that a smart stop can be made a fast one
  // After -R the files belong to the successor.
  if (!pid_file().empty() && running_pid(pid_file(), false) == 0) {
    ::unlink(reload_file_path(*config_).c_str());
    if (ready_) ::unlink(pid_file().c_str());
  }
  const std::string events =
      admin::summarize_events(shmem::totals_of(context_.mapping->status().events));
  if (!events.empty()) log::info("events since the start: {}", events);
  log::info("pgweir has stopped");
  return exit_code_;
}

// The stored nodes must be part of the configuration before the status file is read.
void Server::start_discovery() {
  discovery_ = std::make_unique<cluster::Discovery>(loop_, *reloader_, patroni_);
  if (config::discovery_mode(*config_) == config::DiscoveryMode::Off) return;
  Result<Accepted> accepted = reloader_->load_again(
      flags_.discard_status ? config::Discovered{} : cluster::read_discovered(*config_));
  if (!accepted) return log::error("discovery: {}", accepted.error().one_line());
  adopt(*std::move(accepted));
  cluster_->nodes().expect_system(reloader_->discovered().system);
}

void Server::follow_patroni() {
  cluster::NodeTableWriter& nodes = cluster_->nodes();
  const bool was_followed = nodes.patroni().api != cluster::PatroniOrders::Api::Unused;
  if (!was_followed && !config::follows_patroni(*config_)) return;
  const auto node_of = [&](const config::ServerAddress& server) {
    // After a reload, the node table is behind the configuration for a moment.
    const int listed = config::node_number(*config_, server);
    return listed >= 0 ? listed : discovery_->node_of(server, nodes);
  };
  nodes.follow(patroni_.orders(node_of));
  context_.mapping->status().patroni.publish(patroni_.status(node_of));
  patroni_.set_urgent(nodes.view().primary < 0);
}

void Server::watch_signals() {
  std::signal(SIGPIPE, SIG_IGN);
  on_chld_.watch(loop_, SIGCHLD, [this] { supervisor_->reap(); });
  on_quit_.watch(loop_, SIGQUIT, [this] { stop(StopMode::Immediate); });
  on_hup_.watch(loop_, SIGHUP, [this] { reloader_->request(); });
  if (flags_.pgbouncer_signals) {
    on_term_.watch(loop_, SIGTERM, [this] { on_pgbouncer_signal(SIGTERM); });
    on_int_.watch(loop_, SIGINT, [this] { on_pgbouncer_signal(SIGINT); });
    on_usr1_.watch(loop_, SIGUSR1, [this] { on_pgbouncer_signal(SIGUSR1); });
    on_usr2_.watch(loop_, SIGUSR2, [this] { on_pgbouncer_signal(SIGUSR2); });
    return;
  }
  on_term_.watch(loop_, SIGTERM, [this] { on_sigterm(); });
  on_int_.watch(loop_, SIGINT, [this] { stop(StopMode::Fast); });
  on_usr1_.watch(loop_, SIGUSR1, [this] { log_rotation_.rotate(*config_); });
  on_usr2_.watch(loop_, SIGUSR2, [] {
    log::warning("ignoring SIGUSR2, which has an effect only with a PgBouncer configuration");
  });
}

void Server::on_sigterm() {
  using enum shmem::PoolerAction;
  const bool is_gradual = config_->shutdown_drain_time > 0;
  // Unlike a smart stop, a shutdown command leaves the Unix sockets open for the console.
  if (!flags_.drains && !is_gradual && !config_->so_reuseport) return stop(StopMode::Smart);
  shmem::PoolerRequest request;
  request.action = flags_.drains && !is_gradual ? WaitForServers : WaitForClients;
  if (!pooler_.shutting_down())
    run_pooler_command(request, "SIGTERM", [](const shmem::NodeOutcome&) {});
}

void Server::on_pgbouncer_signal(int number) {
  using enum shmem::PoolerAction;
  shmem::PoolerRequest request;
  const std::string name = fmt::format("SIG{}", sigabbrev_np(number));
  if (number == SIGUSR1 || number == SIGUSR2) {
    if (pooler_.shutting_down()) return log::info("got {} while shutting down, ignoring", name);
    request.action = number == SIGUSR1 ? Pause : Resume;
  } else {
    request.action = number == SIGTERM ? WaitForClients : WaitForServers;
    if (pooler_.shutting_down()) request.action = Shutdown;
  }
  run_pooler_command(request, name, [name](const shmem::NodeOutcome& outcome) {
    if (!outcome.accepted) log::info("got {}, but {}", name, outcome.reason.view());
  });
}

void Server::run_pooler_command(const shmem::PoolerRequest& request, std::string_view asked_by,
                                cluster::Answer answer) {
  using enum shmem::PoolerAction;
  if (request.action == Set) {
    const auto notice =
        reloader_->set(std::string(request.name.view()), std::string(request.value.view()));
    shmem::NodeOutcome outcome = shmem::refusal(notice ? *notice : notice.error().one_line());
    outcome.accepted = notice.has_value();
    return answer(outcome);
  }
  const auto report = [answer](const Status& done) {
    answer(done ? shmem::NodeOutcome{true, {}} : shmem::refusal(done.error().one_line()));
  };
  const bool was_shutting_down = pooler_.shutting_down();
  const Status applied = pooler_.apply(request, asked_by);
  if (applied && request.action == Reload) {
    return reloader_->request([this, answer, report](const Status& done) {
      if (!done || reloader_->pending_restart().empty()) return report(done);
      shmem::NodeOutcome outcome{true, {}};
      outcome.reason.assign(restart_notice(reloader_->pending_restart()));
      answer(outcome);
    });
  }
  if (applied && request.action == Shutdown) return stop(StopMode::Immediate);
  if (pooler_.shutting_down() && !was_shutting_down) {
    notify_systemd("STOPPING=1");
    if (!config::listens_while_draining(*config_)) sockets_.close_tcp();
    cluster_->coordinator().hand_over();
    await_shutdown();
  }
  report(applied);
}

void Server::restore_files() {
  sockets_.restore_files();
  if (pid_file().empty() || ::access(pid_file().c_str(), F_OK) == 0) return;
  if (const Status written = write_pid_file(pid_file(), getpid()); !written)
    log::warning("{}", written.error().one_line());
}

void Server::await_shutdown() {
  pooler_.may_exit() ? stop(StopMode::Fast) : shutdown_.arm(kDrainingLook);
}

void Server::on_wake() {
  context_.wakes->at(process::RoleContext::kParentWake).drain();
  token_renewer_->update();
  for (int node = 0; node < shmem::kMaxNodes; ++node) {
    auto& is_used = context_.mapping->status().newly_used[static_cast<std::size_t>(node)];
    if (is_used.exchange(false)) cluster_->nodes().seen(node);
  }
  for (int slot = 0; slot < context_.mapping->children(); ++slot)
    inbox_.take(context_.mapping->node_requests(slot), context_.child_wake(slot));
  inbox_.take(context_.mapping->node_requests(),
              context_.wakes->at(process::RoleContext::kPcpWake));
  inbox_.take(context_.mapping->watchdog().from_peers,
              context_.wakes->at(process::RoleContext::kWatchdogWake));
  update_cluster();
  supervisor_->replace_draining();
  announce_ready();
}

void Server::run_request(const shmem::NodeRequest& request, const cluster::Answer& answer) {
  if (request.action == shmem::NodeAction::Pooler)
    return run_pooler_command(request.pooler, request.asked_by.view(), answer);
  cluster_->run(request, answer);
}

void Server::update_cluster() {
  follow_patroni();
  cluster_->update();
  problems_->follow_cluster(cluster_->nodes().view().epoch);
  inbox_.deliver();
  const std::uint64_t changes = context_.mapping->status().primary_changes;
  if (std::exchange(primary_changes_, changes) != changes) relays_.end_streams();
}

void Server::tick() {
  tick_.arm(kTick);
  log_rotation_.check(*config_);
  if (flags_.replaces && ready_ && !pooler_.shutting_down()) restore_files();
  stats_log_.tick(*config_, *context_.mapping);
  orphans_.tick();
  relays_.update(context_);
  files_.tick(*config_, context_.config_generation, *reloader_);
  report_warnings();
  cluster_->tick();
  update_cluster();
  problems_->tick();
  discovery_->tick(*config_, cluster_->nodes().view(), cluster_->nodes().observations(),
                   credentials_);
  connection_reporter_.look(*config_, *context_.mapping, cluster_->nodes().view());
  supervisor_->replace_draining();
  supervisor_->watch_beats();
  supervisor_->watch_ledger();
  announce_ready();
  if (ready_ && cluster_->nodes().view().count > 0 && !cluster_->nodes().any_serves() &&
      ++waits_ == 3)
    log::warning("no node is usable; clients wait until one becomes available");
  if (cluster_->nodes().any_serves()) waits_ = 0;
}

void Server::report_warnings() {
  warnings_.look(*config_, *context_.mapping, reloader_->pending_restart(), files_.refusal());
}

void Server::announce_ready() {
  if (ready_ || takeover_ != nullptr || !supervisor_->ready()) return;
  problems_->publish();
  if (const Status written = write_pid_file(pid_file(), getpid()); !written) {
    log::error("{}", written.error().one_line());
    if (ready_pipe_ >= 0) {
      const std::string text = written.error().one_line();
      [[maybe_unused]] auto n = ::write(ready_pipe_, text.data(), text.size());
    }
    exit_code_ = 1;
    return stop(StopMode::Immediate);
  }
  ready_ = true;
  notify_systemd("READY=1");
  log_start(*config_, descriptor_limit_, sockets_.inherited());
  if (ready_pipe_ >= 0) {
    [[maybe_unused]] auto n = ::write(ready_pipe_, "", 1);
    ::close(ready_pipe_);
    ready_pipe_ = -1;
  }
}

void Server::stop(StopMode mode) {
  is_stopping_ = true;
  notify_systemd("STOPPING=1");
  log::info("stopping ({})", mode == StopMode::Smart  ? "smart: waiting for clients to disconnect"
                             : mode == StopMode::Fast ? "fast"
                                                      : "immediate");
  cluster_->coordinator().hand_over();
  if (mode == StopMode::Immediate || config_->delegate_ip.empty()) return stop_processes(mode);
  cluster_->coordinator().await_handover(Milliseconds(config_->wd_handover_timeout) + kVipRelease,
                                         [this, mode] { stop_processes(mode); });
}

void Server::stop_processes(StopMode mode) {
  sockets_.unlink_files();
  for (auto& socket : sockets_.sockets()) socket.fd.reset();
  supervisor_->stop(mode);
}

void Server::adopt(Accepted accepted) {
  context_.config = config_ = std::move(accepted.config);
  context_.security = std::move(accepted.security);
  credentials_ = {context_.security, std::move(accepted.libpq_tls), credentials_.tokens};
  security::export_libpq_environment(*context_.security);
  log::configure(config::log_settings(*config_));
}

void Server::reloaded(Accepted accepted) {
  adopt(std::move(accepted));
  token_renewer_->configure(config_);
  log_rotation_.reloaded(*config_);
  sockets_.apply_tcp_parameters(*config_);
  warn_of_few_descriptors(descriptor_limit_, *config_);
  context_.config_generation = context_.mapping->status().config_generation.fetch_add(1) + 1;
  supervisor_->signal_all(SIGHUP);
  cluster_->nodes().expect_system(reloader_->discovered().system);
  patroni_.configure(*config_, context_.security->patroni_tls, reloader_->discovered());
  follow_patroni();
  cluster_->reloaded();
  report_warnings();
  problems_->reloaded();
}

} // namespace weir::parent
