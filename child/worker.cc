#include "child/worker.h"

#include <algorithm>
#include <csignal>
#include <utility>

#include "child/census.h"
#include "child/peer_cancels.h"
#include "child/pool/hand_over.h"
#include "child/pool/leases.h"
#include "child/reload_plan.h"
#include "common/base/log.h"
#include "common/process/stop_signals.h"
#include "common/security/reload.h"
#include "common/security/reload_channel.h"
#include "common/shmem/mapping.h"

namespace weir::child {
namespace {

constexpr std::chrono::seconds kTick{1};
constexpr std::chrono::seconds kEnding{2};

bool has_pause(const shmem::PoolerState& state) {
  const auto is_paused = [](const auto& one) { return one.paused != shmem::PauseCause::None; };
  return state.suspended || is_paused(state.all) ||
         std::ranges::any_of(state.databases(), is_paused);
}

} // namespace

Worker::Worker(process::RoleContext& context)
    : context_(context), survey_(runtime_, [this](std::uint32_t wanted, admin::Census& into) {
        report(wanted, into);
      }) {
  siblings_.take(Siblings::Kind::Client, [this](Bytes bytes, UniqueFd socket) {
    sessions_.adopt(bytes, std::move(socket));
  });
  idle_timer_.set(loop(), [this] {
    idle_check_started();
    balancer_.look(loop().now());
    sessions_.suspend_idle();
  });
  recall_timer_.set(loop(), [this] { close_recalled(); });
  backends_.leases().limits_changed();
  update_statement_limits();
}

Worker::~Worker() {
  defaults_refresh_.stop();
  backends_.leases().forget_groups();
}

Status Worker::start() {
  if (const Status opened = runtime_.config().use_io_uring ? loop().use_io_uring() : Status();
      !opened && context_.slot == 0) {
    log::info("io_uring cannot be used, so each read and write takes a system call: {}",
              opened.error().message);
  }
  next_file_reload_ = context_.reloads->next_attempt();
  if (next_file_reload_ > 1 && !context_.reloads->outcome_of(next_file_reload_ - 1))
    --next_file_reload_; // it is still running
  rows_.own_row().config_generation = config_generation_;
  reload();
  hba_hosts_.refresh();
  cluster_.isolation().look();
  refresh_nodes();
  on_wake_.watch_read(loop(), context_.child_wake(context_.slot).fd(), [this] { on_wake(); });
  tick_.set(loop(), [this] { tick(); });
  tick_.arm(kTick);
  siblings_.start(loop());
  vip_clients_.look();
  listener_.start();
  if (control_.state().shutdown != shmem::PoolerAction::None) begin_shutdown();
  rows_.started();
  context_.wake_parent();
  return {};
}

void Worker::hold(ClientSession::Gate gate) {
  is_held_ = true;
  listener_.hold(true);
  sessions_.hold(gate);
}

void Worker::release_hold() {
  is_held_ = false;
  listener_.hold(false);
  shared_listener_.resume();
  sessions_.release_hold();
}

void Worker::watch_signals() {
  on_term_.watch(loop(), process::smart_stop_signal(), [this] { stop(Runtime::Phase::SmartStop); });
  on_int_.watch(loop(), process::fast_stop_signal(), [this] { stop(Runtime::Phase::FastStop); });
  on_hup_.watch(loop(), SIGHUP, [this] { reload(); });
}

void Worker::reload() {
  const std::uint64_t generation = context_.mapping->status().config_generation.load();
  if (std::exchange(config_generation_, generation) == generation) return;
  Result<security::Reloaded> next =
      security::reload(*context_.reloads, runtime_.config(), runtime_.security());
  if (!next) return log::error("reload failed in this process: {}", next.error().one_line());
  const bool reconnect = security::server_tls_differs(runtime_.security(), *next->security);
  const std::uint64_t attempt = context_.reloads->next_attempt();
  const ReloadPlan plan = plan_reload(runtime_.config(), *next->config,
                                      std::exchange(next_file_reload_, attempt) != attempt);
  // Snapshots refer to the old password file.
  const bool new_passwords =
      !runtime_.security().passwords.has_same_lines(next->security->passwords);
  config::RouteTable routes(next->config);
  sessions_.resume_if([&](const Sleepers::Asleep& client) {
    const config::Route& route = *client.login->route;
    return new_passwords || config::compare(route, *routes.find(route.database, route.user)) !=
                                config::RouteChange::Nothing;
  });
  runtime_.configure(std::move(next->config), std::move(next->security));
  credentials_.reload();
  hosts_.config_changed();
  if (plan.checks_logins) access_.expire();
  if (plan.forgets_logins || reconnect) {
    service_client_.disconnect_entries();
    access_.invalidate();
  }
  if (plan.discards_catalog) resolver_.catalog_changed();
  if (plan.discards_results) query_cache_.clear();
  resolver_.forget();
  logins_.config_changed();
  backends_.leases().limits_changed();
  backends_.config_changed(reconnect);
  on_idle();
  sessions_.for_each([](ClientSession& session) { session.config_changed(); });
  update_statement_limits();
  sessions_.set_deadline(loop().now());
  refresh_nodes();
  hba_hosts_.config_changed();
  rows_.own_row().config_generation = generation;
}

void Worker::apply_control() {
  const bool was_paused = has_pause(control_.state());
  const std::int64_t seen = control_.state().changed_at;
  const std::optional<Kills> kills = control_.refresh();
  if (!kills) return;
  const shmem::PoolerState& state = control_.state();
  if (was_paused || state.count > 0) cluster_.restart_outage();
  const auto reconnects = [seen](const shmem::DatabaseControl& one) {
    return one.reconnect_at > seen;
  };
  if (reconnects(state.all) || std::ranges::any_of(state.databases(), reconnects)) {
    service_client_.disconnect_entries();
    access_.invalidate();
    logins_.invalidate(); // the same address may lead to another server now
    query_cache_.clear();
  }
  if (was_paused || has_pause(state)) query_cache_.clear(); // likewise
  backends_.control_changed();
  shared_listener_.nodes_changed();
  service_client_.on_wake();
  if (kills->any()) disconnect(*kills);
  enforce_pauses(seen);
  update_statement_limits();
  for (const shmem::PoolerState::Cancel& cancel : kills->cancels) cancel_statements(cancel);
  if (state.shutdown != shmem::PoolerAction::None) begin_shutdown();
  if (state.shutdown == shmem::PoolerAction::WaitForServers) {
    sessions_.for_each([](ClientSession& session) {
      session.publish_phase(); // the parent waits for a deferred BEGIN too
      if (session.waits() && session.held().empty()) session.kill("server shutting down");
    });
  }
  sessions_.set_deadline(loop().now()); // for server_fast_close and idle pins
}

void Worker::begin_shutdown() {
  if (!config::listens_while_draining(runtime_.config())) listener_.stop_tcp();
  drain_.start();
}

void Worker::enforce_pauses(std::int64_t since) {
  const shmem::PoolerState& state = control_.state();
  sessions_.for_each([&](ClientSession& session) {
    if (session.held().empty() && session.state() != ClientState::Sharing) return;
    if (state.wait_close_at(session.identity().database) > since) session.on_wait_close();
    if (state.pause_enforced_at(session.identity().database) > since)
      session.kill("terminating connection because the TIMEOUT of PAUSE has expired");
  });
}

void Worker::disconnect(const Kills& kills) {
  sessions_.resume_if([&kills](const Sleepers::Asleep& client) {
    return kills.all || kills.clients.contains(client.serial) ||
           kills.databases.contains(client.login->target.database);
  });
  on_idle();
  sessions_.for_each([&kills](ClientSession& session) {
    const ClientIdentity& client = session.identity();
    if (kills.clients.contains(client.serial)) return session.kill("admin forced disconnect");
    if (!client.database.empty() && !admin::is_console(client.database) &&
        (kills.all || kills.databases.contains(client.database)))
      session.kill("database removed");
  });
}

void Worker::cancel_statements(const shmem::PoolerState::Cancel& cancel) {
  sessions_.for_each([&cancel](ClientSession& session) {
    const bool is_meant = cancel.fingerprint != 0
                              ? session.report().has_statement(cancel.fingerprint)
                              : session.identity().serial == cancel.client;
    if (is_meant) session.cancel_for_administrator();
  });
}

void Worker::update_statement_limits() {
  if (statement_limits_.update(runtime_.config(), control_.state()))
    sessions_.for_each([](ClientSession& session) { session.limits_changed(); });
}

void Worker::report(std::uint32_t wanted, admin::Census& into) {
  if ((wanted & static_cast<std::uint32_t>(admin::Asked::Current)) != 0) {
    reload();
    apply_control();
  }
  take_census(login_services_, sessions_, wanted, into);
  if ((wanted & static_cast<std::uint32_t>(admin::Asked::Network)) != 0)
    cancels_.peers().count(into);
}

void Worker::on_wake() {
  const bool has_other_news = context_.child_wake(context_.slot).drain();
  replay_queue_.on_published();
  client_sampler_.serve_requests();
  if (!has_other_news) return;
  apply_control();
  cancels_.look();
  memory_.on_wake();
  const NodeMask recalled = cluster_.take_recalls();
  for (int node = 0; node < shmem::kMaxNodes; ++node) {
    if (recalled[static_cast<std::size_t>(node)]) backends_.evict_on_node(node);
  }
  if (recalled.any()) service_client_.budget().revoke_idle();
  close_recalled();
  addresses_.on_wake();
  service_client_.on_wake();
  backends_.hand_over().check();
  follow_lock_waits();
  backends_.obey_ledger();
  survey_.on_wake();
  node_asker_.look();
  vip_clients_.look();
  cluster_.isolation().look();
  if (cluster_.is_outdated()) refresh_nodes();
}

void Worker::follow_lock_waits() {
  if (!backends_.lock_queues().is_outdated()) return;
  std::vector<LockQueues::InUse> connections;
  sessions_.for_each([&](ClientSession& session) {
    for (const auto& backend : session.held())
      connections.push_back({backend.get(), session.report().current_statement().get()});
  });
  backends_.lock_queues().update(connections);
}

// Connections that are busy now may become idle while the server still waits.
void Worker::close_recalled() {
  constexpr Milliseconds kPeriod{50};
  const shmem::DatabaseRecalls& recalls = context_.mapping->database_recalls();
  const std::int64_t now = monotonic_milliseconds(loop().now());
  if (!recalls.any(now)) return;
  const auto recalled = [&](std::string_view database) { return recalls.contains(database, now); };
  backends_.drop_idle(recalled);
  service_client_.close_idle(recalled);
  recall_timer_.arm(kPeriod);
}

void Worker::on_session_removed() {
  last_activity_ = loop().now();
  listener_.reconsider();
  maybe_exit();
}

void Worker::keep_reported_parameters(const LoginInfo& info) {
  sessions_.resume_if([&](const Sleepers::Asleep& client) { return client.login == &info; });
  on_idle();
  sessions_.for_each([&](ClientSession& session) { session.keep_told(info); });
}

void Worker::refresh_nodes() {
  const TopologyChange change = cluster_.refresh();
  for (int node = 0; node < shmem::kMaxNodes; ++node) {
    const auto index = static_cast<std::size_t>(node);
    if (change.moved[index]) backends_.node_has_moved(node);
    if (change.moved[index]) backend_rows_.probe_connections(node);
    if (change.lost[index]) backends_.drop_node(node);
    if (change.no_logins[index]) backends_.give_up_logins(node);
    if (change.recovered[index]) backends_.node_is_back(node);
  }
  addresses_.refresh_sightings();
  backends_.check_addresses();
  if (change.primary_changed) catalog_lookup_.primary_changed();
  // The new primary may not have replayed the last catalog changes of the old one.
  if (change.primary_replaced) resolver_.catalog_changed();
  // Logins may have been refused because they had found that primary first.
  if (change.primary_replaced) backends_.node_is_back(cluster_.nodes().primary);
  shared_listener_.nodes_changed();
  sessions_.for_each([&](ClientSession& session) { session.nodes_changed(change.grown); });
  waiters_.wake();
  node_work_.update();
}

void Worker::on_address_moved(bool replaced) {
  backends_.check_addresses();
  if (replaced) forget_replaced_server();
  shared_listener_.nodes_changed();
  sessions_.for_each([](ClientSession& session) { session.nodes_changed(false); });
}

// The new server may lack the last commits of the old one, including DDL. Discarded facts send the
// next reads to the primary, and without a check user those sessions stay there until a standby's
// control file shows the new timeline. The check for outside DDL finds lost DDL without that cost.
void Worker::forget_replaced_server() {
  const bool would_end_split = cluster_.lacks_check_login() && cluster_.nodes().count > 1;
  const bool checks_definitions = runtime_.config().catalog_check_period != 0;
  if (would_end_split && checks_definitions) {
    query_cache_.clear_in_all_children();
  } else {
    resolver_.catalog_changed();
  }
}

void Worker::stop(Runtime::Phase how) {
  runtime_.enter(how);
  listener_.stop();
  rows_.own_row().state = shmem::ChildState::Draining;
  if (how == Runtime::Phase::FastStop) {
    sessions_.resume_all();
    sessions_.for_each([](ClientSession& session) { session.shut_down(); });
  }
  maybe_exit();
}

void Worker::maybe_exit() {
  if (runtime_.draining() && sessions_.size() == 0 && detached_cancels_.empty()) {
    defaults_refresh_.stop();
    backends_.drop_idle();
    // What the servers have not ended when this process goes, health has to find out.
    if (may_exit_at_ == Monotonic{}) may_exit_at_ = loop().now() + kEnding;
    const bool closing = backends_.leases().ending() > 0 && !runtime_.stopping();
    const bool client_arrives = rows_.own_row().arriving > 0;
    if ((closing || client_arrives) && loop().now() < may_exit_at_) return;
    loop().stop();
  }
}

void Worker::tick() {
  tick_.arm(kTick);
  const Monotonic now = loop().now();
  backend_rows_.publish_old_rows();
  sessions_.for_each([now](ClientSession& session) {
    session.publish_phase();
    if (session.tls() != nullptr && session.idle_for(now, kTick)) session.trim_buffers();
  });
  // The children count their running calls one after the other when a limit is set, so this one
  // may have admitted a waiting call too early.
  if (statement_limits_.any_is_exceeded())
    sessions_.for_each([](ClientSession& session) { session.limits_changed(); });
  read_channels_.sweep(now);
  query_cache_.sweep();
  follow_lock_waits();
  backends_.sweep(now);
  backends_.leases().sweep();
  logins_.expire(now,
                 [this](const DatabaseTarget& target) { return backends_.forget_pair(target); });
  groups_.forget_unused();
  cluster_.endpoints().forget_unused(monotonic_milliseconds(now));
  credentials_.forget_unless([this](const std::string& user) { return logins_.has_user(user); });
  hba_hosts_.refresh();
  probes_.sweep();
  defaults_refresh_.sweep();
  survey_.sweep();
  cancels_.sweep(now);
  memory_.check();
  context_.mapping->databases(context_.slot)
      .turn(monotonic_milliseconds(now), runtime_.config().stats_period * 1000);
  catalog_lookup_.sweep(now);
  shared_listener_.sweep(now);
  if (cluster_.is_outdated()) refresh_nodes();
  // Who was busy on a node when that was detached leaves it now. The wait for a frozen primary
  // ends here too, and so does that for a lock on a blocked standby.
  const auto nodes =
      std::span(cluster_.nodes().nodes).first(static_cast<std::size_t>(cluster_.nodes().count));
  if (std::any_of(nodes.begin(), nodes.end(),
                  [](const shmem::Node& node) { return node.port != 0 && !node.usable(); }) ||
      cluster_.blocked_standbys().any()) {
    sessions_.for_each([](ClientSession& session) { session.nodes_changed(false); });
  }
  if (is_held_) return;
  balancer_.look(now);
  if (runtime_.draining()) {
    sessions_.migrate_idle();
    return maybe_exit();
  }
  // Both drain this child and never cut a client; the parent puts another in its place.
  const bool many =
      runtime_.config().child_max_connections > 0 &&
      sessions_.served() >= static_cast<std::uint64_t>(runtime_.config().child_max_connections);
  const bool old = runtime_.config().child_life_time > 0 && sessions_.served() > 0 &&
                   sessions_.size() == 0 &&
                   now - last_activity_ >= std::chrono::seconds(runtime_.config().child_life_time);
  // Without a successor, nobody might be left to accept clients.
  if (many && sessions_.size() > 0 && !rows_.has_spare_slot()) {
    if (postponed_retirements_.happened(now)) {
      log::info("child_max_connections is reached, but this process cannot be replaced yet, "
                "because too many replaced ones are still waiting for their clients to leave");
    }
    return;
  }
  if (many) log::info("child exiting, {} connections reached", sessions_.served());
  if (many || old) {
    stop(Runtime::Phase::Draining);
    context_.wake_parent();
  }
}

} // namespace weir::child
