#include "lb/route.h"

#include <algorithm>
#include <optional>

#include "lb/objection.h"
#include "lb/walk.h"

namespace weir::lb {
namespace {

using parser::Hint;
using parser::Statement;
using parser::StatementKind;
using parser::TransactionModes;
using parser::Tristate;
using Isolation = TransactionModes::Isolation;

// The target of an exchange that `cause` keeps off the standbys. It arose in `item`.
Target on_primary(const RouteItem& item, Reason cause) {
  const Reason reason = item.facts->statements.size() > 1 ? Reason::MultiStatement : cause;
  return {.scope = Scope::Primary, .reason = reason, .cause = cause};
}

// Empty if a standby may run all of it.
std::optional<Target> walk_all(std::span<const RouteItem> items, Walk& walk, std::size_t skip = 0) {
  for (const RouteItem& item : items) {
    const auto& statements = item.facts->statements;
    if (statements.empty()) return on_primary(item, Reason::Unparsable);
    for (const Statement& statement : statements) {
      if (skip > 0) {
        --skip;
        continue;
      }
      if (const auto cause = walk.step(statement, item)) return on_primary(item, *cause);
    }
  }
  if (const auto cause = walk.finish()) return on_primary(items.back(), *cause);
  return std::nullopt;
}

// The hint that counts: one for the primary before all others.
Hint find_hint(std::span<const RouteItem> items, const SessionRouting& session) {
  if (objection_of_hint(session.block_hint)) return session.block_hint;
  Hint found;
  for (const RouteItem& item : items) {
    const Hint& hint = item.facts->hint;
    if (objection_of_hint(hint)) return hint;
    if (found.kind == Hint::Kind::None) found = hint;
  }
  return found.kind != Hint::Kind::None ? found : session.block_hint;
}

std::optional<Reason> objection_of_text_or_hint(const SessionRouting& session, const Hint& hint) {
  const auto objection = objection_of_text(session);
  return objection ? objection : objection_of_hint(hint);
}

Target block_moves(Reason cause) {
  return {.scope = Scope::Primary, .reason = Reason::BlockMoves, .cause = cause};
}

bool may_balance(const SessionRouting& session, const Policy& policy) {
  return policy.load_balance() && !session.primary_route;
}

bool is_pool_show(const RouteItem& item) {
  const auto is_one = [](const Statement& one) { return one.kind == StatementKind::PoolShow; };
  return !item.facts->statements.empty() && std::ranges::all_of(item.facts->statements, is_one);
}

// A failed block on a standby stays there. It moves first only if the exchange ends the failure
// and needs the primary.
Target route_aborted(std::span<const RouteItem> items, const SessionRouting& session) {
  const Target stays{Scope::SameNode, Reason::AbortedBlock};
  const auto& statements = items.front().facts->statements;
  if (statements.empty()) return stays;
  const Statement& first = statements.front();
  // PREPARE TRANSACTION rolls a failed transaction back, but a standby refuses even that.
  if (first.kind == StatementKind::TwoPhase && !first.no_transaction_block)
    return block_moves(Reason::TransactionControl);
  const bool ends = first.kind == StatementKind::Rollback || first.kind == StatementKind::Commit;
  if (!ends && first.kind != StatementKind::RollbackTo) return stays;
  if (statements.size() == 1 && items.size() == 1) return stays;
  // Of the modes of the failed block a chained one has those that it was chained with itself.
  Walk walk = !ends                     ? Walk(session, Walk::Block::Open)
              : first.transaction.chain ? Walk(session, Walk::Block::Open, session.chained_modes)
                                        : Walk(session, Walk::Block::None);
  walk.state_has_changed();
  const auto objection = walk_all(items, walk, 1);
  return objection ? block_moves(objection->cause) : stays;
}

Target route_in_standby_block(std::span<const RouteItem> items, const SessionRouting& session) {
  if (const auto objection = objection_of_text_or_hint(session, find_hint(items, session)))
    return block_moves(*objection);
  Walk walk(session, Walk::Block::Open);
  const auto objection = walk_all(items, walk);
  return objection ? block_moves(objection->cause)
                   : walk.with_modes({Scope::SameNode, Reason::BlockOnStandby});
}

// The exchange is a BEGIN whose transaction would start on a standby with route = split.
bool is_deferred_by_split(std::span<const RouteItem> items, SessionRouting session,
                          const Policy& policy) {
  session.primary_route = false;
  return items.size() == 1 && items[0].facts->statements.size() == 1 && !items[0].primary_pattern &&
         may_hold(items[0].facts->statements[0], session, policy);
}

Target route_idle(std::span<const RouteItem> items, const SessionRouting& session,
                  const Policy& policy) {
  const Hint hint = find_hint(items, session);
  if (const auto objection = objection_of_text_or_hint(session, hint))
    return {Scope::Primary, *objection};
  if (session.primary_route && is_deferred_by_split(items, session, policy))
    return primary_route_target();
  Walk walk(session, session.block_held ? Walk::Block::Opening : Walk::Block::None);
  walk.look_ahead(items);
  if (const auto objection = walk_all(items, walk)) return *objection;
  if (!policy.load_balance()) return {Scope::Primary, Reason::LoadBalanceOff};
  if (session.primary_route) return primary_route_target();
  if (hint.kind == Hint::Kind::Node && hint.node >= 0)
    return walk.with_modes({.scope = Scope::Node, .reason = Reason::HintNode, .node = hint.node});
  if (walk.only_empty()) return {Scope::AnyReadable, Reason::NothingToRun};
  const Reason cause = walk.opened() ? Reason::BeginBalanced : Reason::PlainRead;
  const bool standby = hint.kind == Hint::Kind::Standby;
  const Reason reason = standby ? Reason::HintStandby : cause;
  return walk.with_modes(
      {.scope = Scope::AnyReadable, .reason = reason, .prefer_standby = standby, .cause = cause});
}

bool only_reads(const RouteItem& item) {
  return std::ranges::all_of(item.facts->statements, [](const Statement& statement) {
    return (statement.kind == StatementKind::Select && statement.sets.empty()) ||
           statement.kind == StatementKind::CopyOut || statement.kind == StatementKind::Empty;
  });
}

// A block is open on the primary. What may run beside it must mean there what it means in the
// block.
Target route_in_primary_block(std::span<const RouteItem> items, const SessionRouting& session,
                              const Policy& policy) {
  const Target stays{Scope::SameNode, Reason::InTransaction};
  if (!session.reads_aside || items.empty() || !may_balance(session, policy) ||
      !std::ranges::all_of(items, only_reads))
    return stays;
  const auto stays_for = [](Reason cause) {
    return Target{.scope = Scope::SameNode, .reason = Reason::InTransaction, .cause = cause};
  };
  const Hint hint = find_hint(items, session);
  if (const auto objection = objection_of_text_or_hint(session, hint)) return stays_for(*objection);
  // Without modes, because the read runs outside the transaction.
  Walk walk(session, Walk::Block::Open, {});
  if (const auto objection = walk_all(items, walk)) return stays_for(objection->cause);
  if (walk.only_empty()) return stays;
  const bool to_node = hint.kind == Hint::Kind::Node && hint.node >= 0;
  Target target{to_node ? Scope::Node : Scope::AnyReadable, Reason::ReadAside};
  if (to_node) target.node = hint.node;
  target.prefer_standby = hint.kind == Hint::Kind::Standby;
  target.aside = true;
  return target;
}

} // namespace

Target route(std::span<const RouteItem> items, const SessionRouting& session,
             const Policy& policy) {
  const bool in_block = session.transaction_status != 'I';
  const bool aborted = session.transaction_status == 'E';
  if (!items.empty() && !aborted && std::ranges::all_of(items, is_pool_show))
    return {Scope::Local, Reason::LocalCommand};
  if (in_block && !session.block_on_standby && !session.block_held) {
    return aborted ? Target{Scope::SameNode, Reason::AbortedBlock}
                   : route_in_primary_block(items, session, policy);
  }
  if (items.empty()) return {in_block ? Scope::SameNode : Scope::Primary, Reason::NothingToRun};
  if (aborted) return route_aborted(items, session);
  return in_block && !session.block_held ? route_in_standby_block(items, session)
                                         : route_idle(items, session, policy);
}

bool may_hold(const Statement& begin, const SessionRouting& session, const Policy& policy) {
  if (begin.kind != StatementKind::Begin || begin.opaque_effects || !begin.sets.empty())
    return false;
  if (!may_balance(session, policy) || session.transaction_status != 'I' ||
      objection_of_text(session))
    return false;
  TransactionModes modes = with_defaults(begin.transaction, session.default_modes);
  // SET TRANSACTION READ ONLY may follow.
  const bool needs_read_only =
      modes.isolation == Isolation::RepeatableRead || session.transactions_on_primary;
  if (needs_read_only && modes.read_only == Tristate::Unset) modes.read_only = Tristate::Yes;
  return !Walk(session, Walk::Block::Opening, modes).open();
}

TransactionModes with_defaults(TransactionModes modes, const TransactionModes& defaults) {
  if (modes.read_only == Tristate::Unset) modes.read_only = defaults.read_only;
  if (modes.isolation == Isolation::Unset) modes.isolation = defaults.isolation;
  return modes;
}

} // namespace weir::lb
