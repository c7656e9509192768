#include "child/session/admission/admission_part.h"

#include "child/backend/role_finder.h"
#include "child/protocol/statement_identity.h"
#include "child/session/routing/admission.h"
#include "child/session/routing/standby_plan.h"

namespace weir::child {

Step AdmissionPart::admit(const Batch& batch, const RoutePlan& plan) {
  if (Step step = routing_.limits.has_limits() ? apply_limits(batch) : Step::Next;
      step != Step::Next)
    return step;
  if (client_.standby_only) return admit_on_standby(batch, plan);
  if (!core_.exchange.at_sync_point()) return admit_pipelined(batch, plan);
  // The primary's connection comes before the choice of a node. Otherwise the wait for it would
  // count only against the reads that stay there, and the primary would seem slow.
  const bool needs_anchor = plan.is_general() && routing_.split.needs_primary_first(batch, plan);
  if (auto error = setup_.connection.anchor.take_lock_error())
    return core_.reject(std::move(*error));
  if (needs_anchor && core_.attempt.is_read() && client_.has_other_nodes() &&
      core_.connections.at(client_.nodes().primary) == nullptr)
    return open_anchor(batch, plan, core_.attempt.drawn());
  const Router::Choice choice = core_.attempt.node() >= 0 ? Router::Choice{{core_.attempt.node()}}
                                                          : routing_.router.choose_node();
  const int node = choice.node;
  const bool uses_standby = choice.waits() || (node >= 0 && node != core_.primary_node());
  if (core_.attempt.avoids_primary() && !uses_standby) return await_standby_after_crash();
  if (uses_standby && needs_anchor) return open_anchor(batch, plan, choice.drawn);
  if (Step step = choice.avoids_lag ? admit_lagging(choice, plan) : Step::Next; step != Step::Next)
    return step;
  if (!is_admitted(core_, node)) return await_admission(plan);
  on_admitted(choice);
  return Step::Next;
}

void AdmissionPart::on_admitted(const Router::Choice& choice) {
  core_.attempt.use(choice.node,
                    core_.attempt.target().aside && choice.node != core_.transaction.node());
  if (choice.node == core_.primary_node()) core_.attempt.set_early_read({});
  if (choice.drawn >= 0) routing_.balancer.placer().on_placed(choice.drawn, choice.node);
  routing_.load.start();
}

Step AdmissionPart::apply_limits(const Batch& batch) {
  std::optional<Error> error = routing_.limits.admit(batch);
  if (!error) return Step::Next;
  if (!core_.exchange.idle()) return core_.await_replies();
  // A Sync has no effect inside a transaction, or after messages that have only prepared.
  // Otherwise it would commit the earlier statements, and Step::refuse() disconnects the client.
  const bool is_in_transaction = !core_.transaction.idle() && !core_.state.block().empty();
  const bool may_sync = is_in_transaction || !core_.exchange.completed_any();
  if (!core_.exchange.at_sync_point() && may_sync) {
    routing_.limits.keep_refusal(std::move(*error)); // the Sync may close its portal
    return core_.add_sync();
  }
  if (!core_.exchange.at_sync_point())
    error->detail = "The earlier statements of the request were rolled back.";
  core_.attempt.on_shed();
  ++client_.shared_status().limit_refusals;
  return core_.reject(std::move(*error));
}

// What already runs counts against a new limit, and what waits for a connection is judged again.
bool AdmissionPart::on_limits_changed(bool is_queued) {
  meter_.each_running(
      [this](const FactsPtr& facts) { routing_.limits.on_running(digest_of(facts).fingerprint); });
  return is_queued && routing_.limits.needs_review(core_.reader.batch());
}

// A batch behind an unfinished exchange can only go to the same connection (rule 7).
Step AdmissionPart::admit_pipelined(const Batch& batch, const RoutePlan& plan) {
  Backend& backend = *core_.connections.active();
  // VisibilityWait needs queries of its own before the batch. A Sync has no effect in a
  // transaction.
  if (core_.transaction.on_primary() && core_.transaction.split().unconfirmed().any() &&
      client_.is_writable(backend))
    return core_.reach_sync_point();
  bool displaced = core_.attempt.is_read();
  if (core_.exchange.idle()) {
    displaced = routing_.router.choose_node().node != backend.node();
    if (!client_.is_writable(backend) &&
        (displaced || !prepared_.setup.has_statements(backend, batch, plan) ||
         routing_.split.needs_primary_first(batch, plan)))
      return core_.add_sync(); // the standby has only read
  } else {
    // On a standby or during a switchover, the batch may need another node.
    const bool stays =
        client_.is_primary(backend) && !client_.nodes().held && !core_.transaction.on_standby();
    if (!stays || !core_.exchange.allows_pipelining() ||
        !setup_.connection.can_pipeline(backend, batch, plan))
      return core_.await_replies();
  }
  core_.attempt.use(backend.node());
  if (displaced) core_.attempt.override_reason(lb::Reason::FollowsExchange);
  return Step::Next;
}

// The admit step of a read whose standby has not caught up.
Step AdmissionPart::admit_lagging(const Router::Choice& choice, const RoutePlan& plan) {
  const bool falls_back = choice.node == core_.primary_node();
  if (choice.waits()) return routing_.replay_wait.await(choice, choice.drawn);
  if (is_admitted(core_, choice.node)) {
    if (falls_back) core_.attempt.override_reason(lb::Reason::NotReplayed);
    return Step::Next;
  }
  // A standby may catch up before there is a primary.
  routing_.replay_wait.watch_samples(choice.drawn);
  return await_admission(plan);
}

bool AdmissionPart::review_lag_fallback() {
  if (!core_.attempt.is_lag_fallback()) return false;
  const bool has_standby = routing_.causal.standby_has_caught_up();
  has_standby ? core_.attempt.cancel_lag_fallback() : routing_.replay_wait.watch_standbys();
  return has_standby;
}

// The batch is routed again afterwards.
Step AdmissionPart::open_anchor(const Batch& batch, const RoutePlan& plan, int drawn) {
  core_.attempt.on_awaits_anchor(drawn);
  const Backend* anchor = core_.anchor();
  const int node = core_.transaction.on_primary() ? core_.transaction.node()
                   : anchor != nullptr            ? anchor->node()
                                                  : client_.nodes().primary;
  if (!is_admitted(core_, node)) return await_admission(plan);
  Backend* primary = core_.connections.at(node);
  if (primary == nullptr) return Step::acquire(node);
  if (core_.connections.is_busy(*primary)) return Step::Wait;
  const bool has_old_transaction =
      primary->status != 'I' && !core_.transaction.on_primary() && anchor == nullptr;
  return Step::run(has_old_transaction ? setup_.connection.roll_back_abandoned()
                                       : setup_.connection.open_anchor(*primary, batch, plan));
}

// The crashed standby itself will do, once it has recovered.
Step AdmissionPart::await_standby_after_crash() {
  Attempt& attempt = core_.attempt;
  const bool awaits_lookup = attempt.target().cause == lb::Reason::CatalogPending;
  const bool needs_primary = (!attempt.is_read() && !awaits_lookup) || attempt.primary_only();
  attempt.forget_exclusions();
  attempt.choose_again();
  return hold_after_crash(core_, needs_primary && attempt.repetition() == Repetition::OnStandby);
}

Step AdmissionPart::await_admission(const RoutePlan& plan) {
  // A retry may have left its anchor open, and a switchover would wait for that.
  if (auto rollback = setup_.connection.roll_back_abandoned()) {
    core_.attempt.choose_again();
    return Step::run(std::move(rollback));
  }
  if (!awaits_lookup_in_isolation(client_, core_.attempt.target(), plan) ||
      client_.now() >= core_.wait_deadline())
    return Step::AwaitPrimary;
  core_.attempt.use(-1);
  return Step::park(ClientState::AwaitCatalog);
}

Step AdmissionPart::await_primary() {
  client_.services.roles.offer(client_.identity.key, client_.secret);
  std::optional<Error> error = admission_error(client_, core_.wait_deadline());
  if (error && core_.read_without_anchor()) return Step::Restart;
  core_.attempt.use(-1);
  if (error) return Step::refuse(std::move(*error));
  const bool is_held_with_locks = core_.lock_holder() != nullptr &&
                                  core_.awaited_primary() == nullptr &&
                                  core_.exchange.at_sync_point();
  return is_held_with_locks ? look_for_lock_waiters() : Step::park(ClientState::AwaitPrimary);
}

Step AdmissionPart::hold_chained_transaction() {
  const int node = core_.transaction.node();
  const bool is_withheld =
      client_.servers->replicates() && client_.services.cluster.withheld_primary() == node;
  if (!is_withheld || !core_.exchange.at_sync_point()) return Step::Next;
  // The batch may already have taken its locks there.
  if (core_.anchor() != nullptr || core_.connections.is_busy(*core_.connections.at(node)))
    return Step::Next;
  core_.transaction.detach();
  core_.attempt.choose_again();
  SetupQueryPtr rollback = setup_.connection.roll_back_abandoned();
  return WEIR_INVARIANT(rollback != nullptr) ? Step::run(std::move(rollback)) : Step::Next;
}

// The pauses grow, because a drain also waits for this query.
Step AdmissionPart::look_for_lock_waiters() {
  constexpr std::string_view kWaiters =
      "SELECT 1 FROM pg_catalog.pg_locks l WHERE NOT l.granted AND pg_catalog.pg_backend_pid() "
      "OPERATOR(pg_catalog.=) ANY (pg_catalog.pg_blocking_pids(l.pid)) LIMIT 1";
  static constexpr Milliseconds kShortestPause{50};
  static constexpr Milliseconds kLongestPause{1000};
  Backend& holder = *core_.connections.primary();
  if (client_.now() < next_look_ || core_.connections.is_busy(holder)) {
    client_.services.waiters.wake_within(kShortestPause);
    return Step::park(ClientState::AwaitPrimary);
  }
  return Step::run(setup_check(holder, {kWaiters}, [this](InternalResult& result) {
    if (result.error || !result.rows.empty()) {
      core_.attempt.on_lock_wanted();
    } else {
      next_look_ = client_.now() + std::clamp<Monotonic::duration>(core_.timers.query_age() / 2,
                                                                   kShortestPause, kLongestPause);
    }
    return SetupOutcome::Continue;
  }));
}

Step AdmissionPart::admit_on_standby(const Batch& batch, const RoutePlan& plan) {
  // A newer node table may announce a promotion.
  if (client_.services.cluster.is_outdated() && core_.exchange.at_sync_point()) {
    // The parent does not wake the children for every change.
    client_.services.runtime.wake_child(client_.services.runtime.context().slot);
    return Step::park(ClientState::AwaitPrimary);
  }
  const Router::Choice choice = routing_.standby.choose();
  if (!core_.exchange.idle()) {
    const bool stays = choice.node >= 0 && !client_.nodes().held &&
                       client_.services.cluster.node_accepts(choice.node);
    if (!stays || !core_.exchange.allows_pipelining() ||
        !setup_.connection.can_pipeline(*core_.connections.active(), batch, plan))
      return core_.await_replies();
  }
  const bool is_barred = core_.attempt.avoids_primary() && choice.node == client_.nodes().primary;
  if (is_barred && !choice.waits()) return await_standby_after_crash();
  if (choice.node < 0) return await_standby(choice);
  if (!core_.exchange.at_sync_point()) {
    core_.attempt.use(choice.node);
    return Step::Next;
  }
  if (!is_admitted(core_, choice.node)) return Step::AwaitPrimary;
  if (takes_unchecked_snapshot(core_, routing_.causal)) {
    const bool has_locks = core_.transaction.progress() == Transaction::Progress::Locks;
    if (has_locks || !core_.state.block_is_repeatable())
      return core_.reject(StandbyRoute::snapshot_error());
    core_.transaction.detach(); // it opens again after the check
    return Step::Restart;
  }
  if (core_.connections.at(choice.node) == nullptr) core_.connections.release_all();
  on_admitted(choice);
  return Step::Next;
}

Step AdmissionPart::await_standby(const Router::Choice& choice) {
  constexpr Milliseconds kLagPoll{20};
  const bool lags = choice.waits() || core_.attempt.rejected_lagging();
  // On a direct connection, a wait for replay would be part of the statement.
  const Milliseconds limit = statement_timeout(core_.state, client_.login->timeouts);
  const bool times_out = lags && limit > Milliseconds::zero() && core_.has_waited(limit);
  if (times_out || client_.now() >= core_.wait_deadline()) {
    Error error =
        times_out ? StandbyRoute::statement_timeout_error() : StandbyRoute::timeout_error(lags);
    return core_.exchange.at_sync_point() ? core_.reject(std::move(error))
                                          : Step::refuse(std::move(error));
  }
  core_.attempt.choose_again();
  if (choice.waits()) return routing_.replay_wait.await(choice, choice.drawn);
  core_.attempt.forget_exclusions();
  client_.services.roles.offer(client_.identity.key, client_.secret);
  if (lags) client_.services.waiters.wake_within(kLagPoll);
  return Step::park(lags ? ClientState::AwaitReplay : ClientState::AwaitPrimary);
}

} // namespace weir::child
