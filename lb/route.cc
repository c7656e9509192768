#include "lb/route.h"

#include <algorithm>
#include <optional>
#include <string_view>

#include "lb/objection.h"
#include "parser/names.h"

namespace weir::lb {
namespace {

using parser::Hint;
using parser::SetAction;
using parser::SetChange;
using parser::Statement;
using parser::StatementKind;
using parser::TransactionModes;
using parser::Tristate;
using Isolation = TransactionModes::Isolation;

// A SET that a standby takes as the primary would, and that has no part in what a transaction may
// do.
bool plain_set(const SetChange& change) {
  if (change.action == SetAction::ResetAll) return true;
  const std::string_view name = change.parameter;
  if (name == "role" && change.scope == parser::SetScope::Local) return true;
  return !name.empty() && name != "role" && name != "session_authorization" &&
         name != "session_characteristics" && !name.starts_with("transaction_") &&
         !name.starts_with("default_transaction_");
}

// It ends with its transaction, and leaves the meaning of every name as it is.
bool is_local_tuning(const SetChange& change) {
  static constexpr std::string_view kOthers[] = {"jit",
                                                 "lock_timeout",
                                                 "max_parallel_workers_per_gather",
                                                 "plan_cache_mode",
                                                 "statement_timeout",
                                                 "work_mem"};
  const std::string_view name = change.parameter;
  const bool tunes_planner = name.starts_with("enable_") || name.ends_with("_cost");
  return change.scope == parser::SetScope::Local &&
         (change.is_custom() || tunes_planner || std::ranges::count(kOthers, name) > 0);
}

bool is_read(const Statement& statement, const RouteItem& item) {
  switch (statement.kind) {
  case StatementKind::Select: return statement.sets.empty();
  case StatementKind::CopyOut:
  case StatementKind::Show: return true;
  case StatementKind::Explain: return statement.body == StatementKind::Select;
  case StatementKind::Execute: return item.executed != nullptr;
  default: return false;
  }
}

// What client pools send to clear a session.
bool clears_session(const Statement& statement) {
  using enum StatementKind;
  if (statement.kind == Discard) return true;
  if (statement.kind == Unlisten || statement.kind == CloseCursor || statement.kind == Deallocate)
    return statement.all;
  const bool only_calls =
      statement.kind == Select && statement.relations.empty() && !objection_of_features(statement);
  return only_calls && statement.functions.size() == 1 &&
         statement.functions.front().name == "pg_advisory_unlock_all";
}

// A standby accepts these too, but they affect where later transactions may run.
bool sets_session_default(const Statement& statement) {
  const auto is_one = [](const SetChange& change) {
    const std::string_view name = change.parameter;
    return name == "session_characteristics" || name.starts_with("default_transaction_") ||
           name == "role" || name == "session_authorization";
  };
  return !statement.sets.empty() && !statement.opaque_effects &&
         std::ranges::all_of(statement.sets, is_one);
}

bool read_committed(Isolation isolation) {
  return isolation == Isolation::Unset || isolation == Isolation::ReadCommitted ||
         isolation == Isolation::ReadUncommitted;
}

bool is_repeatable(const TransactionModes& modes) {
  return modes.isolation == Isolation::RepeatableRead;
}

std::optional<Reason> objection_of_hint(const Hint& hint) {
  if (hint.kind == Hint::Kind::NoLoadBalance) return Reason::HintNoLoadBalance;
  if (hint.kind == Hint::Kind::Primary) return Reason::HintPrimary;
  return std::nullopt;
}

// Follows an exchange through the blocks that it opens and ends, and stops at the first statement
// that may not run on a standby.
class Walk {
public:
  enum class Block { None, Opening, Open };

  // BLOCK is what is open or held when the exchange begins, with these modes.
  Walk(const SessionRouting& session, Block block, const TransactionModes& modes)
      : session_(session), block_(block), modes_(modes), opened_(block == Block::Open) {}
  Walk(const SessionRouting& session, Block block) : Walk(session, block, session.block_modes) {}

  // A read from now on may mean something else than its facts were resolved for.
  void state_has_changed() { state_changed_ = true; }

  // The exchange has a read, which SET LOCAL may precede.
  void expect_read() { has_read_ = true; }

  std::optional<Reason> step(const Statement& statement, const RouteItem& item) {
    if (statement.kind != StatementKind::Empty) only_empty_ = false;
    const bool tunes_read = has_read_ && !statement.sets.empty() &&
                            std::ranges::all_of(statement.sets, is_local_tuning);
    if (block_ == Block::Opening && statement.kind != StatementKind::SetTransaction &&
        statement.kind != StatementKind::Empty) {
      // One that may write and does not begin with a read is likely to write next.
      if (modes_.read_only != Tristate::Yes && !session_.block_held && !is_read(statement, item) &&
          !tunes_read)
        return Reason::BeginReadWrite;
      if (const auto objection = open()) return objection;
    }
    if (item.primary_pattern) return Reason::PrimaryPattern;
    const bool declares = statement.kind == StatementKind::DeclareCursor && may_tie();
    if (item.kept_by_write && statement.kind != StatementKind::Show &&
        (declares || is_read(statement, item)))
      return item.kept_by_write;
    if (declares && !statement.with_hold) return read(statement, item.resolved);
    if (stands_in_for_primary() && (clears_session(statement) || sets_session_default(statement))) {
      state_changed_ = stands_in_ = true;
      return std::nullopt;
    }
    const bool sets = statement.kind == StatementKind::Set ||
                      statement.kind == StatementKind::Reset ||
                      (statement.kind == StatementKind::Select && !statement.sets.empty());
    if (sets && (block_ != Block::None || session_.no_primary || tunes_read)) return set(statement);
    switch (statement.kind) {
    case StatementKind::Empty: return std::nullopt;
    case StatementKind::Select: {
      const bool sets_locals = session_.reads_back_locals && item.resolved != nullptr &&
                               !item.resolved->only_locals.empty();
      stands_in_ |= sets_locals;
      return read(statement, item.resolved, sets_locals);
    }
    case StatementKind::CopyOut: return read(statement, item.resolved);
    case StatementKind::Explain:
      return statement.body == StatementKind::Select ? read(statement, item.resolved)
                                                     : objection_of_kind(statement.kind);
    case StatementKind::Execute: return execute(statement, item);
    case StatementKind::Show: return show(statement);
    case StatementKind::Begin: return begin(statement);
    case StatementKind::SetTransaction: return set_transaction(statement);
    default: return block_ == Block::None ? objection_of_kind(statement.kind) : in_block(statement);
    }
  }

  // At the end of the exchange: a BEGIN that stands last must be judged too.
  std::optional<Reason> finish() {
    if (block_ != Block::Opening) return std::nullopt;
    if (modes_.read_only != Tristate::Yes) return Reason::BeginReadWrite;
    return open();
  }

  // The modes of the BEGIN are all known: may its block be on a standby?
  std::optional<Reason> open() {
    const bool explicit_level =
        modes_.isolation != Isolation::Unset && read_committed(modes_.isolation);
    const bool usual =
        explicit_level || (read_committed(modes_.isolation) && !session_.unusual_isolation);
    const bool repeatable = is_repeatable(modes_) && session_.repeatable_reads && may_tie();
    // A standby refuses to be told READ WRITE.
    if (modes_.read_only == Tristate::No || !(usual || repeatable)) return Reason::BeginReadWrite;
    if (modes_.read_only == Tristate::Unset && session_.transactions_kept)
      return Reason::TransactionsKept;
    if (modes_.read_only == Tristate::Unset && session_.transactions_on_primary)
      return Reason::TransactionRouting;
    if (const auto objection = objection_of_session(session_)) return objection;
    if (session_.may_have_temp) return Reason::TempObjects;
    block_ = Block::Open;
    opened_ = true;
    repeatable_ |= repeatable;
    return std::nullopt;
  }

  bool opened() const { return opened_; }
  bool only_empty() const { return only_empty_; }
  // Adds the modes of the transaction in which the exchange runs.
  Target with_modes(Target target) const {
    target.stands_in = stands_in_;
    if (!opened_) return target;
    target.read_only = session_.allows_ties && modes_.read_only == Tristate::Yes;
    target.repeatable = target.read_only && (repeatable_ || is_repeatable(modes_));
    return target;
  }

private:
  // There is no primary, and the session has nothing on one.
  bool stands_in_for_primary() const {
    const bool has_state = session_.may_have_temp || objection_of_session(session_).has_value();
    return session_.primary_is_missing && block_ == Block::None && !has_state;
  }

  // No write can follow, so the transaction may depend on its standby.
  bool may_tie() const {
    return session_.allows_ties && block_ != Block::None && modes_.read_only == Tristate::Yes;
  }

  std::optional<Reason> begin(const Statement& statement) {
    // the server's warning is the primary's to give
    if (block_ != Block::None) return Reason::TransactionControl;
    if (set_before_begin_) return Reason::SessionChange; // a move could not repeat it
    if (statement.opaque_effects || !statement.sets.empty()) return Reason::BeginReadWrite;
    modes_ = with_defaults(statement.transaction, session_.default_modes);
    block_ = Block::Opening;
    return std::nullopt;
  }

  std::optional<Reason> set_transaction(const Statement& statement) {
    if (block_ == Block::None) return Reason::TransactionControl;
    const TransactionModes& modes = statement.transaction;
    const bool says_nothing = modes.read_only == Tristate::Unset &&
                              modes.deferrable == Tristate::Unset &&
                              modes.isolation == Isolation::Unset;
    // SET TRANSACTION SNAPSHOT, or a mode given as a setting: SET transaction_read_only = ...
    if (says_nothing) return Reason::TransactionControl;
    if (block_ == Block::Opening) {
      modes_ = with_defaults(modes, modes_);
      return std::nullopt;
    }
    const bool harmless = modes.read_only != Tristate::No && read_committed(modes.isolation);
    if (harmless && modes.read_only == Tristate::Yes) modes_.read_only = Tristate::Yes;
    return harmless ? std::nullopt : std::optional(Reason::TransactionControl);
  }

  // The arguments are expressions, and count like the statement that they are for.
  std::optional<Reason> execute(const Statement& statement, const RouteItem& item) const {
    if (item.executed == nullptr || item.executed->statements.size() != 1) return item.not_executed;
    const Statement& executed = item.executed->statements.front();
    const bool by_sql = executed.kind == StatementKind::Prepare;
    const StatementKind kind = by_sql ? executed.body : executed.kind;
    if (const auto objection = objection_of_hint(item.executed->hint)) return objection;
    if (kind == StatementKind::Unknown) return item.not_executed;
    if (kind != StatementKind::Select) return objection_of_kind(kind).value_or(item.not_executed);
    // Words such as 'now' mean the moment of its Parse, which is another one on every node.
    if (!by_sql && executed.now_like) return item.not_executed;
    if (const auto objection = read(statement, item.resolved)) return objection;
    return read(executed, item.executed_resolved);
  }

  std::optional<Reason> read(const Statement& statement, const Resolved* resolved,
                             bool sets_locals = false) const {
    const auto feature = objection_of_features(statement);
    if (feature && !(sets_locals && feature == Reason::OpaqueStatement)) return feature;
    if (const auto objection = objection_of_session(session_)) return objection;
    if (session_.may_have_temp && may_name_temp(statement, session_)) return Reason::TempObjects;
    if (resolved == nullptr) return Reason::CatalogPending;
    if (resolved->verdict != Verdict::Plain && !sets_locals) return resolved->reason;
    if (session_.may_have_temp && resolved->late_names) return Reason::TempObjects;
    const bool may_tie_time = may_tie() && !session_.looks_up_late;
    if (block_ != Block::None && !may_tie_time && (statement.now_like || resolved->tells_time))
      return Reason::NowInBlock;
    if (state_changed_) return Reason::StateThenRead;
    return std::nullopt;
  }

  std::optional<Reason> show(const Statement& statement) const {
    if (const auto objection = objection_of_session(session_)) return objection;
    const std::string_view name = statement.identifier;
    if (same_everywhere(name)) return std::nullopt;
    const bool read_only = modes_.read_only == Tristate::Yes || name != "transaction_read_only";
    if (block_ != Block::None && read_only && parser::is_transaction_setting(name))
      return std::nullopt;
    const bool is_own = std::ranges::count(session_.session_parameters, name) > 0;
    // A client that checks for a writable server should wait for one.
    const bool shows_role = name == "transaction_read_only" || name == "in_hot_standby";
    if (!is_own && (!session_.no_primary || shows_role)) return Reason::NodeSetting;
    return state_changed_ ? std::optional(Reason::StateThenRead) : std::nullopt;
  }

  std::optional<Reason> in_block(const Statement& statement) {
    switch (statement.kind) {
    case StatementKind::Commit:
    case StatementKind::Rollback:
      if (!statement.transaction.chain) block_ = Block::None;
      state_changed_ = true; // SET LOCAL ends; a rollback also undoes SETs
      return std::nullopt;
    case StatementKind::Savepoint:
    case StatementKind::Release: return std::nullopt;
    case StatementKind::RollbackTo: state_changed_ = true; return std::nullopt;
    case StatementKind::Fetch:
    case StatementKind::CloseCursor:
      return may_tie() ? std::nullopt : objection_of_kind(statement.kind);
    default: return objection_of_kind(statement.kind);
    }
  }

  std::optional<Reason> set(const Statement& statement) {
    if (statement.mentions_temp) return Reason::TempObjects;
    if (statement.opaque_effects || statement.sets.empty()) return Reason::SessionChange;
    if (!std::ranges::all_of(statement.sets, plain_set)) return Reason::SessionChange;
    if (block_ == Block::None && objection_of_session(session_)) return Reason::SessionChange;
    set_before_begin_ |= block_ == Block::None && !session_.no_primary;
    state_changed_ |= !std::ranges::all_of(
        statement.sets, [](auto& one) { return one.is_custom() || is_local_tuning(one); });
    return std::nullopt;
  }

  const SessionRouting& session_;
  Block block_;
  TransactionModes modes_;
  bool opened_;             // a transaction is open, or was during the exchange
  bool repeatable_ = false; // it has opened a REPEATABLE READ transaction
  bool state_changed_ = false;
  bool stands_in_ = false;
  bool only_empty_ = true;
  bool has_read_ = false;
  bool set_before_begin_ = false;
};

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
  for (const RouteItem& item : items) {
    if (std::ranges::any_of(item.facts->statements, [&](auto& one) { return is_read(one, item); }))
      walk.expect_read();
  }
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
  const bool needs_read_only = is_repeatable(modes) || session.transactions_on_primary;
  if (needs_read_only && modes.read_only == Tristate::Unset) modes.read_only = Tristate::Yes;
  return !Walk(session, Walk::Block::Opening, modes).open();
}

TransactionModes with_defaults(TransactionModes modes, const TransactionModes& defaults) {
  if (modes.read_only == Tristate::Unset) modes.read_only = defaults.read_only;
  if (modes.isolation == Isolation::Unset) modes.isolation = defaults.isolation;
  return modes;
}

} // namespace weir::lb
