// The part of Router for a transaction that is tied to a standby. See child/state/standby_ties.h.
#include "child/routing/tie_use.h"
#include "child/session/routing/router.h"
#include "common/base/sqlstate.h"

namespace weir::child {
namespace {

using lb::Reason;

lb::Target on_tied_standby() {
  return {.scope = lb::Scope::SameNode,
          .reason = Reason::BlockOnStandby,
          .cause = Reason::BlockOnStandby,
          .read_only = true};
}

bool awaits_lookup(const RoutePlan& plan) {
  return plan.any([](auto& one) { return !one.text->resolved.missing.empty(); });
}

Error lost_standby() {
  return make_fatal(sqlstate::kConnectionFailure,
                    "the transaction lost the connection to its standby",
                    "The statement needs a cursor, timestamp or snapshot that existed only there.",
                    "Retry the transaction.");
}

Error needs_two_nodes(Reason cause) {
  return make_error(
      sqlstate::kFeatureNotSupported,
      "cannot use a cursor on a standby and the primary in one request",
      fmt::format("The request needs the primary: {}.", lb::reason_text(cause)),
      "Send the statements separately, or put the hint /*pgweir: primary*/ on the cursor's query.");
}

// The primary's transaction began later, so its now() is another.
Error needs_standby_time(Reason cause) {
  const bool is_temporary = cause == Reason::NotReplayed;
  return make_error(
      is_temporary ? sqlstate::kSerializationFailure : sqlstate::kFeatureNotSupported,
      "cannot use the transaction's time on a standby and the primary",
      fmt::format(
          "An earlier statement used now() on a standby, and this one needs the primary: {}.",
          lb::reason_text(cause)),
      is_temporary ? "Retry the transaction." : "Put the hint /*pgweir: primary*/ on BEGIN.");
}

} // namespace

Router::TieVerdict Router::follow_ties(const Batch& batch, const RoutePlan& plan,
                                       std::span<const lb::RouteItem> items) {
  const StandbyTies& ties = core_.transaction.ties();
  core_.attempt.set_tied(false);
  if (core_.transaction.lost()) return {};
  const bool stays =
      core_.transaction.on_standby() && core_.attempt.target().scope == lb::Scope::SameNode;
  if (begins_with_end(batch)) return {.unties = !stays};
  if (ties.has_snapshot()) return follow_snapshot(batch, plan, stays);
  if (core_.transaction.status() == 'E') return {};

  const CursorUse cursors = cursors_used(batch, ties);
  // Only the catalog shows whether a view or function calls now().
  if (!cursors.tied && !(ties.has_time() && uses_transaction_time(batch, plan)))
    return {.waits = ties.has_time() && !stays && awaits_lookup(plan)};
  core_.attempt.set_tied(stays);
  return stays ? TieVerdict{} : read_on_tied_standby(batch, plan, items, cursors);
}

// The batch uses a tie, but its target is the primary. It fails if the standby cannot take it.
Router::TieVerdict Router::read_on_tied_standby(const Batch& batch, const RoutePlan& plan,
                                                std::span<const lb::RouteItem> items,
                                                const CursorUse& cursors) {
  const StandbyTies& ties = core_.transaction.ties();
  const Backend* standby = core_.connections.at(ties.node());
  if (standby == nullptr || client_.is_writable(*standby) || standby->status != 'T')
    return {.error = lost_standby()};

  std::optional<Reason> cause = core_.attempt.target().cause;
  if (core_.transaction.on_primary())
    cause = cursors.other ? Reason::Cursor : objection_of_tied_standby(batch, plan, items);
  if (cause) {
    return {.waits = is_one_of(*cause, Reason::NotReplayed, Reason::CatalogPending,
                               Reason::UnverifiedEffects),
            .error = cursors.tied ? needs_two_nodes(*cause) : needs_standby_time(*cause)};
  }
  lb::Target target = on_tied_standby();
  target.scope = lb::Scope::Node;
  target.node = ties.node();
  target.aside = true;
  core_.attempt.set_target(target);
  core_.attempt.set_tied(true);
  return {};
}

// No other node has the snapshot, so the standby gets every statement and refuses what it cannot
// do.
Router::TieVerdict Router::follow_snapshot(const Batch& batch, const RoutePlan& plan, bool stays) {
  if (!core_.transaction.on_standby()) return {.error = lost_standby()};
  lb::Target target = on_tied_standby();
  target.stands_in = stays && core_.attempt.target().stands_in;
  core_.attempt.set_target(target);
  core_.attempt.set_tied(true);
  if (stays) return {};
  return {.waits = awaits_lookup(plan), .error = objection_of_snapshot(batch, plan)};
}

// Why the batch may not run in the transaction that was left open on the standby.
std::optional<Reason>
Router::objection_of_tied_standby(const Batch& batch, const RoutePlan& plan,
                                  std::span<const lb::RouteItem> items) const {
  using enum parser::StatementKind;
  const StandbyTies& ties = core_.transaction.ties();
  if (!batch.complete() || core_.attempt.primary_only()) return Reason::Unfinished;
  if (!plan.any_statement([](auto& one) { return !is_one_of(one.kind, Fetch, CloseCursor); }))
    return std::nullopt;
  if (plan.any_statement(std::not_fn(is_query))) return Reason::MultiStatement;
  if (ties.is_outdated() || ties.is_full()) return Reason::InTransaction;
  if (statements_.names_sql_statement(batch)) return Reason::SqlPrepare;
  lb::SessionRouting session = session_facts(false);
  session.block_on_standby = true;
  session.open_cursor = false;
  if (const lb::Target target = lb::route(items, session, client_.policy());
      target.scope != lb::Scope::SameNode)
    return target.cause;
  const bool stale = plan.any([&](auto& entry) {
    return causal_.behind_or_unchecked(wanted_by(entry))
        .test(static_cast<std::size_t>(ties.node()));
  });
  return stale ? std::optional(Reason::NotReplayed) : std::nullopt;
}

} // namespace weir::child
