#include "child/session/routing/routine_route.h"

#include "child/read/plain_read.h"

namespace weir::child {

bool RoutineRoute::is_transaction_usual() const {
  const Transaction& transaction = core_.transaction;
  if (transaction.phase() != TransactionPhase::OnPrimary || transaction.status() != 'T')
    return false;
  const SplitState& split = transaction.split();
  const bool depends_on_standby = transaction.ties().any() ||
                                  split.anchoring() == SplitState::Anchoring::Missing ||
                                  split.idle_timeout() == SplitState::IdleTimeout::Lifted;
  const bool is_first_try = !core_.attempt.resent() && !core_.attempt.overriding_reason();
  return !depends_on_standby && is_first_try && core_.exchange.at_sync_point();
}

bool RoutineRoute::is_session_usual() const {
  const bool has_usual_route = !client_.standby_only && !client_.identity.is_replication() &&
                               !client_.config().routing_dry_run;
  const bool is_all_known = tracking_.effects.is_quiet() && !tracking_.writes.has_suspects() &&
                            !core_.state.leaves_out() && !statements_.has_unread_settings();
  return has_usual_route && is_all_known && !tracking_.listen.applies();
}

bool RoutineRoute::route(Batch& batch, RoutePlan& plan) {
  if (!is_transaction_usual() || !is_session_usual()) return false;
  const Backend* backend = core_.connections.at(core_.transaction.node());
  if (backend == nullptr || !client_.is_primary(*backend)) return false;
  const FactsPtr* facts = statements_.resolve_single(batch);
  if (facts == nullptr) return false;
  client_.services.resolver.refresh();
  const Resolution& text = core_.parsing.resolve(*facts);
  if (text.action == Action::General) return false;
  if (text.action != Action::Control && router_.may_read_aside(batch)) return false;
  const PlainRead statement(batch, text);
  if (!statement.can_run_on(*backend)) return false;

  plan.entries.push_back({&text});
  if (tracking_.effects.sequences().must_discard(*backend, batch, plan)) {
    plan.entries.clear();
    return false;
  }
  plan.path = RoutePlan::Path::Routine;
  BatchItem& first = batch.items.front();
  if (statement.form() == PlainRead::Form::Prepared) first.naming = Naming::Shared;
  for (BatchItem& item : batch.items) {
    if (is_one_of(item.what, Sent::Bind, Sent::DescribePortal)) item.statement = first.statement;
  }
  core_.attempt.set_target({lb::Scope::SameNode, lb::Reason::InTransaction});
  core_.attempt.set_reads_tables(CausalReads::reads_tables(text));
  return true;
}

} // namespace weir::child
