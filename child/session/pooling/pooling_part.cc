#include "child/session/pooling/pooling_part.h"

#include "child/pool/leases.h"
#include "child/protocol/statement_identity.h"
#include "child/routing/tie_use.h"
#include "common/base/invariant.h"
#include "common/base/sqlstate.h"

namespace weir::child {

std::optional<Error> PoolingPart::choose_route(int fd) {
  client_.on_standby_port =
      client_.config().standby_port != 0 && is_on_port(fd, client_.config().standby_port);
  client_.standby_only = client_.wants_standby();
  if (!client_.standby_only) return std::nullopt;
  core_.connections.release_all(); // the login has used the primary
  return routing_.standby.login_refusal();
}

void PoolingPart::change_route() {
  if (!core_.transaction.idle() || client_.identity.is_replication() ||
      !routing_.standby.can_change_server())
    return;
  core_.connections.release_all();
  client_.standby_only = !client_.standby_only;
  core_.attempt.choose_again();
  core_.parameters.on_route_changed();
}

bool PoolingPart::follow_route() {
  if (!client_.is_rerouted() || !core_.connections.empty() || core_.connections.acquiring() ||
      core_.transaction.node() >= 0)
    return false;
  client_.servers = client_.login->servers;
  core_.parsing.refresh();
  core_.attempt.choose_again();
  return true;
}

Step PoolingPart::refuse_reset(std::string_view parameter) {
  return core_.reject_after_replies(make_error(
      sqlstate::kFeatureNotSupported,
      fmt::format("cannot reset startup parameter \"{}\" in the middle of a request", parameter),
      {}, "Send the RESET separately from the statements that follow it."));
}

// From now on the session uses connections that have its startup parameters in their own startup
// packet, so that RESET finds them.
Step PoolingPart::use_startup_packet(const Batch& batch) {
  const bool is_unopened =
      core_.transaction.idle() || (core_.transaction.deferred() && !core_.transaction.ties().any());
  const bool can_reconnect = is_unopened && core_.exchange.at_sync_point() &&
                             tracking_.effects.pins().survives_reconnect() &&
                             !tracking_.effects.used_sql_prepare();
  if (!can_reconnect) {
    const std::string_view lost = tracking_.sync.startup_lost_midway(batch);
    return lost.empty() ? Step::Next : refuse_reset(lost);
  }
  core_.state.startup_is_in_packets();
  auto& fixed = client_.identity.key.fixed;
  fixed.insert(fixed.end(), core_.state.startup_parameters().begin(),
               core_.state.startup_parameters().end());
  std::sort(fixed.begin(), fixed.end());
  core_.connections.release_all();
  return Step::Next;
}

// Call once for each request for a connection.
PoolStatement PoolingPart::pool_statement() {
  const FactsPtr& facts = main_facts(core_.reader.batch());
  const bool may_move = core_.connections.empty() && client_.has_other_nodes();
  return {digest_of(facts).fingerprint, does_work(facts),
          may_move && core_.attempt.may_route_again(), facts.get()};
}

BackendCache::Acquired PoolingPart::request(int node, bool is_own, BackendWaiter& waiter) {
  const bool shares = client_.shares_connections();
  const PoolStatement statement = shares && !is_own ? pool_statement() : PoolStatement{};
  BackendCache::Acquired got = core_.connections.request(
      node, core_.wait_deadline(), shares ? tracking_.sync.image() : nullptr, core_.attempt,
      statement, !core_.transaction.idle(), waiter);
  if (got.queued && core_.attempt.is_balanced() && shares) {
    client_.services.cluster.on_read_queued();
    client_.services.replay_queue.early_odds().on_crowded();
  }
  if (got.backend == nullptr && got.full) { // a read tries another node instead of waiting
    core_.connections.request_failed();
    client_.services.rows.counts(node).count(shmem::Diversion::NoConnection);
    core_.attempt.exclude(node);
  }
  return got;
}

void PoolingPart::on_unserved(bool is_queued) {
  if (is_queued && core_.attempt.is_lag_fallback()) routing_.replay_wait.watch_standbys();
  if (core_.connections.acquiring() && core_.connections.empty() && setup_.signal != nullptr &&
      setup_.signal->stage() == ClientSignal::Stage::Unchecked)
    setup_.signal->check_outside_pool(core_.state);
}

bool PoolingPart::hold(std::unique_ptr<Backend> backend, BackendUser& user) {
  client_.traffic.holds(client_.now(), core_.connections.empty());
  // A reload has come while it waited.
  if (client_.is_rerouted() && core_.connections.empty() &&
      backend->servers() == client_.login->servers) {
    client_.servers = backend->servers();
    core_.parsing.refresh();
  }
  const bool is_sound = WEIR_INVARIANT(core_.connections.at(backend->node()) == nullptr) &&
                        WEIR_INVARIANT(backend->status == 'I' && backend->input_adds_up());
  Backend& held = core_.connections.add(std::move(backend));
  if (!is_sound) return false;
  if (held.home->route->use_once) held.taint(CloseCause::Lifetime);
  held.set_user(&user);
  held.resume_reading();
  held.poke(); // earlier messages must not pass for replies to the next batch
  return true;
}

Step PoolingPart::reuse(Backend& backend) {
  if (core_.connections.is_busy(backend)) return Step::Wait;
  // The session still has it if the last transaction's ROLLBACK was under way until now.
  const bool has_old_defaults =
      !client_.is_home(backend) && backend.login_change < backend.home->oldest_change;
  if (has_old_defaults && client_.shares_connections() && is_replaceable(backend)) [[unlikely]] {
    close(backend, CloseCause::DefaultsChanged);
    return Step::Restart;
  }
  if (core_.connections.has_foreign_setting(backend)) [[unlikely]] {
    // It was chosen for an earlier batch of a pipeline, which needed no other.
    if (!core_.exchange.idle() && !core_.exchange.replies().unsynced())
      return core_.await_replies();
    if (is_replaceable(backend)) {
      close(backend, CloseCause::CustomSetting);
      return Step::Restart;
    }
    core_.connections.report_foreign_setting(backend);
  }
  return Step::Next;
}

Step PoolingPart::avoid_other_defaults(const Backend& backend, const Batch& batch) {
  const bool is_open_there = backend.node() == core_.transaction.node();
  const bool has_only_set_parameters = core_.transaction.on_standby() &&
                                       core_.transaction.can_move() &&
                                       core_.transaction.split().defaults() == 0;
  const bool has_no_choice =
      (is_open_there && !has_only_set_parameters) || !core_.exchange.at_sync_point();
  const bool only_ends = core_.transaction.status() == 'E' || begins_with_end(batch);
  if (has_no_choice || only_ends) return Step::Next;
  has_mixed_defaults_ = true;
  if (is_open_there) {
    core_.attempt.require_primary(lb::Reason::OtherDefaults);
    core_.attempt.choose_again();
    return Step::Restart;
  }
  if (!client_.is_home(backend) && !client_.is_primary(backend)) {
    core_.attempt.exclude(backend.node());
    core_.attempt.override_reason(lb::Reason::OtherDefaults);
    return Step::Restart;
  }
  // An anchor has the transaction's defaults, so this one has none. It can stay on its standby if
  // it only wanted to avoid a wait for replay or for a lookup. With BlockOnStandby, that cause has
  // ended during the wait for this connection.
  constexpr Milliseconds kLongestWait{10'000};
  constexpr std::int64_t kPollUs = 20'000;
  const bool can_wait = core_.transaction.on_standby() &&
                        is_one_of(core_.attempt.target().cause, lb::Reason::NotReplayed,
                                  lb::Reason::CatalogPending, lb::Reason::UnverifiedEffects,
                                  lb::Reason::UnverifiedWrites, lb::Reason::BlockOnStandby);
  if (can_wait && !core_.has_waited(kLongestWait)) {
    core_.attempt.note_arrival();
    core_.attempt.fix_writes(client_.services.resolver.epoch());
    core_.attempt.forget_exclusions();
    core_.attempt.choose_again();
    return routing_.replay_wait.sleep(client_.now_us() + kPollUs);
  }
  return Step::disconnect(make_fatal(
      sqlstate::kConnectionFailure, "the transaction cannot continue on another server",
      "It began on a standby, and meanwhile ALTER ROLE or ALTER DATABASE has changed its settings.",
      "Nothing was committed. Retry the transaction."));
}

void PoolingPart::replace_outdated() {
  has_mixed_defaults_ = false;
  const auto may_go = [this](Backend& one) {
    return BackendCache::is_out_of_date(one) && !core_.connections.is_busy(one) &&
           is_replaceable(one);
  };
  while (Backend* outdated = core_.connections.find(may_go))
    close(*outdated, CloseCause::DefaultsChanged);
}

// The session would lose nothing with this connection.
bool PoolingPart::is_replaceable(const Backend& backend) const {
  if (backend.status != 'I' || !core_.exchange.at_sync_point()) return false;
  const bool has_currval = backend.drawn_by != 0;
  return !client_.is_home(backend) || (!has_currval && pin() == Pin::None);
}

bool PoolingPart::is_evicted(const Backend& backend) {
  if (!core_.transaction.idle() || !client_.shares_connections() || !core_.exchange.at_sync_point())
    return false;
  client_.services.backends.notice_limits();
  return client_.services.backends.leases().is_evicted(backend);
}

void PoolingPart::close(Backend& backend, CloseCause cause) {
  const bool active = &backend == core_.connections.active();
  if (active) {
    tracking_.sync.drop_prelude();
    core_.exchange.drop_replies();
    core_.names.drop_pending();
  }
  if (&backend == core_.anchor())
    core_.transaction.split().set_idle_timeout(SplitState::IdleTimeout::Unseen);
  routing_.balancer.forget(backend.node());
  core_.connections.close(backend, cause);
  if (active) tracking_.writes.on_closed();
}

// Another client must get neither a reply nor any state of this one.
bool PoolingPart::may_release(Pin pin) const {
  return WEIR_INVARIANT(core_.exchange.at_sync_point() && !core_.output.mid_message()) &&
         WEIR_INVARIANT(core_.transaction.node() < 0) &&
         WEIR_INVARIANT(pin != Pin::None || tracking_.effects.idle());
}

// After RESET ALL, the baseline's statements restore all that connect_query has set.
bool PoolingPart::can_restore_baseline(const Backend& backend) {
  const Baseline& baseline = backend.baseline;
  if (baseline.kind != Baseline::Kind::Recorded || !baseline.privileged.empty()) return false;
  const Resolution& query =
      core_.parsing.resolve(client_.services.resolver.facts(backend.home->route->connect_query));
  const parser::CodeEffects& code = query.effects.code;
  const auto is_covered = [&](const std::string& name) { return baseline.covers(name); };
  return query.effects.unverified.empty() && !code.has(parser::Effect::UnknownParameters) &&
         std::ranges::all_of(code.parameters(), is_covered);
}

bool PoolingPart::release_unpinned(Pin pin) {
  if (!core_.connections.empty() && !may_release(pin)) return false;
  for (const auto& held : core_.connections.all()) {
    if (held->ran_code_for != 0 && held->baseline.kind != Baseline::Kind::Login) [[unlikely]]
      held->needs_reset |= !can_restore_baseline(*held);
  }
  if (core_.connections.release_unpinned(pin, core_.state.version(), tracking_.sync.image()))
    recorder_.on_pinned(pin);
  if (core_.connections.empty()) recorder_.on_released();
  return true;
}

} // namespace weir::child
