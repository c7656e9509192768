#include "parent/server.h"

#include <fmt/format.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstring>

#include "cluster/node_decision.h"
#include "common/admin/show_version.h"
#include "common/base/log.h"
#include "common/base/random.h"
#include "common/base/sqlstate.h"
#include "common/base/version.h"
#include "common/config/log_settings.h"
#include "common/process/descriptors.h"
#include "parent/pid_file.h"
#include "parent/replacement.h"
#include "watchdog/watchdog_main.h"

namespace weir::parent {
namespace {

constexpr std::chrono::seconds kTick{1};
constexpr std::chrono::milliseconds kDrainingLook{50};
constexpr int kMaxSessions = 65536;
constexpr int kMaxBackends = 4096; // of a child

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

Server::Server(Accepted accepted, int ready_pipe, const StartFlags& flags, Activation activation)
    : ready_pipe_(ready_pipe), flags_(flags) {
  adopt(std::move(accepted));
  sockets_.inherit(std::move(activation.sockets));
  systemd_watchdog_.start(loop_, activation.watchdog);
  descriptor_limit_ = process::raise_descriptor_limit();
  context_.client_capacity = process::client_capacity(descriptor_limit_, config_->num_init_children,
                                                      process::connections_per_client(*config_));
  context_.password_key = context_.security->password_key;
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
    return fail(make_fatal(
        sqlstate::kInternalError,
        fmt::format("pid file \"{}\" found, is another pgweir ({}) running?", pid_file(), pid)));
  }
  WEIR_TRY(pid_file_possible(pid_file()));
  if (context_.client_capacity == 0)
    return fail(
        make_fatal(sqlstate::kInternalError, descriptor_shortage(descriptor_limit_, *config_)));
  warn_of_few_descriptors(descriptor_limit_, *config_);
  if (replaced == 0) WEIR_TRY(sockets_.open(*config_));
  WEIR_TRY(pcp_sockets_.open_pcp(*config_));
  if (const Status http = http_sockets_.open_http(*config_); !http)
    log::warning("http_port: {}; no metrics or status page are served there until a restart",
                 http.error().message);
  return {};
}

Status Server::prepare(const security::Inputs& inputs) {
  const Result<pid_t> replaced = flags_.replaces ? find_replaceable(*config_) : 0;
  if (!replaced) return fail(replaced.error());
  WEIR_TRY(open_sockets(*replaced));
  WEIR_TRY(log_rotation_.start(*config_));
  if (config_->use_watchdog) {
    const Result<int> id = watchdog::read_own_id(*config_);
    if (!id) return fail(id.error());
    context_.pgweir_id = *id;
  }
  shmem::MappingPlan plan;
  // a child that drains has its successor beside it
  plan.children = 2 * static_cast<int>(config_->num_init_children);
  plan.sessions_per_child = static_cast<int>(std::min<std::int64_t>(
      config_->max_client_conn > 0 ? config_->max_client_conn + config_->max_pending_logins + 64
                                   : kMaxSessions,
      kMaxSessions));
  plan.backends_per_child = kMaxBackends;
  const ledger::LedgerPlan leases{plan.children, kMaxBackends};
  plan.ledger_bytes = ledger::Ledger::bytes(leases);
  plan.recent_writes = static_cast<std::size_t>(config_->track_table_mutation_table_size);
  auto mapping = shmem::Mapping::create(plan);
  if (!mapping) return fail(mapping.error());
  mapping_ = std::move(*mapping);
  ledger_ =
      std::make_unique<ledger::Ledger>(ledger::Ledger::create(mapping_->ledger_region(), leases));
  mapping_->status().started_at = epoch_seconds(wall_now());
  mapping_->status().parent_pid = getpid();
  mapping_->status().instance_id = secure_random_u64();
  wakes_ = std::vector<Wake>(process::RoleContext::kFirstChildWake +
                             static_cast<std::size_t>(plan.children));
  for (int slot = 0; slot < plan.children; ++slot) {
    int pair[2] = {-1, -1};
    if (::socketpair(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair) != 0) {
      return fail(make_fatal(
          sqlstate::kInternalError,
          fmt::format("could not create a socket for child processes: {}", std::strerror(errno))));
    }
    parcels_.push_back({UniqueFd(pair[0]), UniqueFd(pair[1])});
  }
  auto reloads = security::ReloadChannel::create();
  if (!reloads) return fail(reloads.error());
  reloads_ = std::move(*reloads);
  WEIR_TRY(reloads_->publish(inputs));
  context_.reloads = reloads_.get();
  context_.mapping = mapping_.get();
  auto tokens = shmem::ServerTokens::create();
  if (!tokens) return fail(tokens.error());
  context_.server_tokens = *std::move(tokens);
  token_renewer_.emplace(loop_, *context_.server_tokens, config_);
  context_.ledger = ledger_.get();
  context_.sockets = &sockets_.sockets();
  context_.pcp_sockets = &pcp_sockets_.sockets();
  context_.http_sockets = &http_sockets_.sockets();
  context_.wakes = &wakes_;
  credentials_.tokens = security::TokenSource::of(context_);
  context_.parcels = &parcels_;
  prepare_failover();
  connection_reporter_ = std::make_unique<ConnectionReporter>(*mapping_);
  supervisor_ = std::make_unique<Supervisor>(loop_, context_, [this] { peers_->abandon(); });
  if (consent_->used())
    supervisor_->set_last_act(
        [this](std::function<void()> done) { consent_->leave(std::move(done)); });
  if (*replaced != 0) {
    WEIR_TRY(replace_instance(*replaced, *config_));
    WEIR_TRY(sockets_.open(*config_));
  }
  if (flags_.replaces) sockets_.protect_files();
  return {};
}

// The node table, and everything that changes it.
void Server::prepare_failover() {
  using shmem::NodeRequest;
  const Wake& watchdog = wakes_[process::RoleContext::kWatchdogWake];
  const Wake& health = wakes_[process::RoleContext::kHealthWake];
  const auto login = [this](int node) {
    return cluster::node_address(*config_, nodes_->view(), node, credentials_).login;
  };
  const auto publish = [this] { publish_nodes(); };
  const auto look_soon = [this] { draining_.arm(Milliseconds::zero()); };
  const auto look_at = [this, &health](int node) {
    mapping_->looks().add(node);
    health.notify();
  };
  nodes_ = std::make_unique<cluster::NodeTableWriter>(*mapping_);
  if (watchdog::is_pair(*config_)) nodes_->heed_standbys_at_start();
  stored_ = std::make_unique<cluster::StoredState>(*config_, *nodes_, pause_);
  consent_ = std::make_unique<cluster::Consent>(loop_, *mapping_, watchdog, *nodes_,
                                                config_->use_watchdog);
  peers_ = std::make_unique<cluster::PeerCommands>(mapping_->watchdog(), watchdog);
  recovery_ = std::make_unique<cluster::Recovery>(loop_, *mapping_, *nodes_, login, look_soon);
  node_commands_ = std::make_unique<cluster::NodeCommands>(loop_);
  failover_ =
      std::make_unique<cluster::Failover>(loop_, *mapping_, health, *nodes_, publish, credentials_);
  failover_->set_hooks(failover_hooks());
  primary_commands_ = std::make_unique<cluster::PrimaryCommands>(
      loop_, *mapping_, *nodes_, *failover_, *consent_, *peers_,
      cluster::Switchover::Owner{login, publish, look_at});
  cluster::NodeRequests::Doers doers;
  doers.left = [this](int node) { return ledger_->leased_on(node); };
  doers.recover = [this](const NodeRequest& request, cluster::NodeRequests::Answer answer) {
    recovery_->begin(request, config_, std::move(answer));
  };
  doers.change_primary = [this](const NodeRequest& request, cluster::NodeRequests::Answer answer) {
    primary_commands_->run(request, config_, std::move(answer));
  };
  doers.control = std::bind_front(&Server::control, this);
  doers.managed = [this] { return failover_->managed_by_patroni(); };
  doers.send_to_leader = [this](const NodeRequest& request, cluster::NodeRequests::Answer answer) {
    if (consent_->may_lead() || consent_->alone() || !consent_->has_quorum()) return false;
    peers_->send(request, std::move(answer));
    return true;
  };
  doers.answered = look_soon;
  doers.changing = [this] { return primary_commands_->active(); };
  node_requests_ = std::make_unique<cluster::NodeRequests>(*nodes_, std::move(doers));
}

int Server::run() {
  log::set_process_name("main");
  reloader_ = std::make_unique<Reloader>(
      loop_, context_, [this](Accepted accepted) { reloaded(std::move(accepted)); });
  watch_signals();
  nodes_->update(*config_);
  stored_->restore(*config_, flags_.discard_status);
  failover_->remember(stored_->primary());
  supervisor_->start();
  on_wake_.watch_read(loop_, wakes_[process::RoleContext::kParentWake].fd(), [this] { on_wake(); });
  tick_.set(loop_, [this] { tick(); });
  tick_.arm(kTick);
  shutdown_.set(loop_, [this] { await_shutdown(); });
  draining_.set(loop_, [this] { handle_requests(); });
  loop_.run();
  sockets_.unlink_files();
  pcp_sockets_.unlink_files(); // until now, so that a smart stop can be made a fast one
  // After -R the files belong to the successor.
  if (!pid_file().empty() && running_pid(pid_file(), false) == 0) {
    ::unlink(reload_file_path(*config_).c_str());
    if (ready_) ::unlink(pid_file().c_str());
  }
  log::info("pgweir has stopped");
  return exit_code_;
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
  on_term_.watch(loop_, SIGTERM, [this] { flags_.drains ? drain() : stop(StopMode::Smart); });
  on_int_.watch(loop_, SIGINT, [this] { stop(StopMode::Fast); });
  on_usr1_.watch(loop_, SIGUSR1, [this] { log_rotation_.rotate(*config_); });
  on_usr2_.watch(loop_, SIGUSR2,
                 [] { log::warning("SIGUSR2: an upgrade without a stop comes later"); });
}

void Server::drain() {
  shmem::PoolerRequest request;
  request.action = shmem::PoolerAction::WaitForServers;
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
                                cluster::NodeRequests::Answer answer) {
  using enum shmem::PoolerAction;
  if (request.action == Set) {
    const auto notice =
        reloader_->set(std::string(request.name.view()), std::string(request.value.view()));
    shmem::NodeOutcome outcome = shmem::refusal(notice ? *notice : notice.error().one_line());
    outcome.accepted = notice.has_value();
    return answer(outcome);
  }
  const auto report = [answer = std::move(answer)](const Status& done) {
    answer(done ? shmem::NodeOutcome{true, {}} : shmem::refusal(done.error().one_line()));
  };
  const bool was_shutting_down = pooler_.shutting_down();
  const Status applied = pooler_.apply(request, asked_by);
  if (applied && request.action == Reload) return reloader_->request(report);
  if (applied && request.action == Shutdown) return stop(StopMode::Immediate);
  if (pooler_.shutting_down() && !was_shutting_down) {
    notify_systemd("STOPPING=1");
    sockets_.close_tcp();
    consent_->hand_over();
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
  wakes_[process::RoleContext::kParentWake].drain();
  token_renewer_->update();
  for (int slot = 0; slot < mapping_->children(); ++slot) {
    while (const auto request = mapping_->requests(slot).pop()) {
      if (request->kind == shmem::Request::Kind::NodeSeen) nodes_->seen(request->node);
      if (request->kind == shmem::Request::Kind::NodeAsked) {
        node_requests_->handle(
            mapping_->node_requests(slot),
            wakes_[process::RoleContext::kFirstChildWake + static_cast<std::size_t>(slot)],
            *config_);
      }
    }
  }
  node_requests_->handle(mapping_->node_requests(), wakes_[process::RoleContext::kPcpWake],
                         *config_);
  node_requests_->handle(mapping_->watchdog().from_peers,
                         wakes_[process::RoleContext::kWatchdogWake], *config_);
  handle_requests();
  supervisor_->replace_draining();
  announce_ready();
}

// What was decided takes effect; and who drains is looked after until nobody uses it.
void Server::handle_requests() {
  consent_->look();
  pause_.merge(consent_->pause_stamp());
  consent_->share_pause(pause_.stamp());
  failover_->pause(pooler_.holds_failover(monotonic_now()) || pause_.paused());
  peers_->look();
  node_requests_->finish(monotonic_now());
  if (node_requests_->waiting()) draining_.arm(kDrainingLook);
  recovery_->look(); // who is told that a node is used again shall find it so
  publish_nodes();
  primary_commands_->look();
  failover_->look(config_);
  pause_.confirm(consent_->used() ? consent_->pause_stamp() : pause_.stamp(), monotonic_now());
  node_requests_->answer();
}

void Server::publish_nodes() {
  const bool changed = nodes_->update(*config_);
  if (changed) context_.wake_children();
  // A fence must be on disk before the other members learn that it is in effect here.
  stored_->save();
  consent_->published();
  if (!changed) return;
  if (const int primary = nodes_->view().primary; primary >= 0) {
    const int previous = std::exchange(last_primary_, primary);
    if (previous >= 0 && previous != primary) ++mapping_->status().primary_changes;
  }
  // The primary is a matter of failover, which runs the commands for it when their time has come;
  // but it needs to see roles.
  const bool sees_roles = security::knows_roles(*config_);
  for (const cluster::NodeEvents::Seen& seen : node_events_.look(nodes_->view())) {
    if (seen.event == cluster::NodeEvent::PrimaryLost) primary_lost_ = seen.change;
    const bool of_failover = sees_roles && (seen.event == cluster::NodeEvent::PrimaryLost ||
                                            seen.event == cluster::NodeEvent::Follow);
    if (!of_failover && consent_->may_lead())
      node_commands_->run(seen.event, seen.change, *config_);
  }
}

cluster::FailoverHooks Server::failover_hooks() {
  cluster::FailoverHooks hooks;
  if (consent_->used()) {
    hooks.may_lead = [this] { return consent_->may_lead(); };
    hooks.may_fence = [this] { return consent_->alone() && !config_->wd_fence_command.empty(); };
    hooks.alone = [this] { return consent_->alone(); };
    hooks.has_quorum = [this] { return consent_->has_quorum(); };
    hooks.begun = [this] { return std::pair(consent_->candidate(), consent_->lost()); };
    hooks.agree = [this](int candidate, int lost, std::function<void(Status)> agreed) {
      if (consent_->alone() && !config_->wd_fence_command.empty() && watchdog::is_pair(*config_))
        return fence_.run(*config_, 1 - context_.pgweir_id, std::move(agreed));
      consent_->promote(candidate, lost, std::move(agreed));
    };
  }
  hooks.has_promote = [](const config::Config& config) {
    return cluster::NodeCommands::has(config, cluster::NodeEvent::PrimaryLost);
  };
  hooks.run_promote = [this](int lost, int candidate, std::function<void(Status)> ended) {
    const int old_main = primary_lost_.node == lost ? primary_lost_.old_main : lost;
    node_commands_->run(cluster::NodeEvent::PrimaryLost, {lost, candidate, old_main, lost},
                        *config_, std::move(ended));
  };
  hooks.has_follow = [](const config::Config& config) {
    return cluster::NodeCommands::has(config, cluster::NodeEvent::Follow);
  };
  // By then nobody is lost any more: the last one that was is meant.
  hooks.run_follow = [this](int primary, int lost, const std::vector<int>& standbys,
                            std::function<void()> ended) {
    node_commands_->follow(primary, lost != primary ? lost : primary_lost_.node, standbys, *config_,
                           std::move(ended));
  };
  return hooks;
}

void Server::control(const shmem::NodeRequest& request, cluster::NodeRequests::Answer answer) {
  if (request.action == shmem::NodeAction::Pooler)
    return run_pooler_command(request.pooler, request.asked_by.view(), std::move(answer));
  if (request.action != shmem::NodeAction::SignalPeers) {
    const bool pause = request.action == shmem::NodeAction::PauseFailover;
    log::info("{} FAILOVER, asked by {}", pause ? "PAUSE" : "RESUME", request.asked_by.view());
    return pause_.set(pause, std::move(answer));
  }
  if (!consent_->has_quorum()) return answer(shmem::refusal("etcd has no quorum"));
  peers_->send(request, std::move(answer));
}

void Server::fail_back() {
  if (!config_->auto_failback || !consent_->may_lead()) return;
  const Monotonic now = monotonic_now();
  for (int id = 0; id < nodes_->view().count; ++id) {
    Monotonic& last = failed_back_[static_cast<std::size_t>(id)];
    shmem::Observation seen;
    const bool streams = mapping_->observations().read(id, seen) &&
                         (seen.streams || seen.replication_state.view() == "streaming");
    if (id == recovery_->node()) continue;
    const bool due =
        last == Monotonic{} || now - last >= std::chrono::seconds(config_->auto_failback_interval);
    if (!due || !cluster::may_fail_back(nodes_->view(), id, streams)) continue;
    last = now;
    nodes_->set_admin(id, shmem::NodeAdmin::Ready, "auto_failback");
  }
}

void Server::tick() {
  tick_.arm(kTick);
  log_rotation_.check(*config_);
  if (flags_.replaces && ready_ && !pooler_.shutting_down()) restore_files();
  stats_log_.tick(*config_, *mapping_);
  orphans_.tick();
  fail_back();
  handle_requests();
  connection_reporter_->look(*config_, nodes_->view());
  supervisor_->replace_draining();
  supervisor_->watch_beats();
  supervisor_->watch_ledger();
  announce_ready();
  if (ready_ && nodes_->view().count > 0 && !nodes_->any_serves() && ++waits_ == 3)
    log::warning("no node can be used: clients wait for the first one");
  if (nodes_->any_serves()) waits_ = 0;
}

void Server::announce_ready() {
  if (ready_ || !supervisor_->ready()) return;
  ready_ = true;
  if (const Status written = write_pid_file(pid_file(), getpid()); !written) {
    log::error("{}", written.error().one_line());
    if (ready_pipe_ >= 0) {
      const std::string text = written.error().one_line();
      [[maybe_unused]] auto n = ::write(ready_pipe_, text.data(), text.size());
    }
    ready_ = false;
    exit_code_ = 1;
    return stop(StopMode::Immediate);
  }
  notify_systemd("READY=1");
  log_start(*config_, descriptor_limit_, sockets_.inherited());
  if (ready_pipe_ >= 0) {
    [[maybe_unused]] auto n = ::write(ready_pipe_, "", 1);
    ::close(ready_pipe_);
    ready_pipe_ = -1;
  }
}

void Server::stop(StopMode mode) {
  notify_systemd("STOPPING=1");
  log::info("stopping ({})", mode == StopMode::Smart  ? "smart: waiting for clients to leave"
                             : mode == StopMode::Fast ? "fast"
                                                      : "immediate");
  sockets_.unlink_files();
  for (auto& socket : sockets_.sockets()) socket.fd.reset();
  consent_->hand_over();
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
  context_.config_generation = mapping_->status().config_generation.fetch_add(1) + 1;
  supervisor_->signal_all(SIGHUP);
  publish_nodes();
}

} // namespace weir::parent
