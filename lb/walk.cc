#include "lb/walk.h"

#include <algorithm>
#include <string_view>

#include "lb/objection.h"
#include "parser/names.h"

namespace weir::lb {
namespace {

using parser::SetAction;
using parser::SetChange;
using parser::Statement;
using parser::StatementKind;
using parser::TransactionModes;
using parser::Tristate;
using Isolation = TransactionModes::Isolation;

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

bool is_setting(const Statement& statement) {
  return statement.kind == StatementKind::Set || statement.kind == StatementKind::Reset ||
         (statement.kind == StatementKind::Select && !statement.sets.empty());
}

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

} // namespace

void Walk::look_ahead(std::span<const RouteItem> items) {
  for (const RouteItem& item : items) {
    has_read_ |=
        std::ranges::any_of(item.facts->statements, [&](auto& one) { return is_read(one, item); });
  }
}

std::optional<Reason> Walk::step(const Statement& statement, const RouteItem& item) {
  using enum StatementKind;
  if (statement.kind != Empty) only_empty_ = false;
  const bool tunes_read =
      has_read_ && !statement.sets.empty() && std::ranges::all_of(statement.sets, is_local_tuning);
  if (block_ == Block::Opening && statement.kind != SetTransaction && statement.kind != Empty) {
    if (const auto objection = open_with(tunes_read || is_read(statement, item))) return objection;
  }
  if (item.primary_pattern) return Reason::PrimaryPattern;
  const bool declares = statement.kind == DeclareCursor && may_tie();
  if (item.kept_by_write && statement.kind != Show && (declares || is_read(statement, item)))
    return item.kept_by_write;
  if (declares && !statement.with_hold) return read(statement, item.resolved);
  if (stands_in_for_primary() && (clears_session(statement) || sets_session_default(statement))) {
    state_changed_ = stands_in_ = true;
    return std::nullopt;
  }
  const bool may_set = block_ != Block::None || session_.no_primary || tunes_read;
  return may_set && is_setting(statement) ? set(statement) : by_kind(statement, item);
}

// A transaction that may write and does not begin with a read is likely to write next.
std::optional<Reason> Walk::open_with(bool begins_with_read) {
  if (modes_.read_only != Tristate::Yes && !session_.block_held && !begins_with_read)
    return Reason::BeginReadWrite;
  return open();
}

std::optional<Reason> Walk::by_kind(const Statement& statement, const RouteItem& item) {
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

std::optional<Reason> Walk::finish() {
  if (block_ != Block::Opening) return std::nullopt;
  if (modes_.read_only != Tristate::Yes) return Reason::BeginReadWrite;
  return open();
}

std::optional<Reason> Walk::open() {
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

Target Walk::with_modes(Target target) const {
  target.stands_in = stands_in_;
  if (!opened_) return target;
  target.read_only = session_.allows_ties && modes_.read_only == Tristate::Yes;
  target.repeatable = target.read_only && (repeatable_ || is_repeatable(modes_));
  return target;
}

// There is no primary, and the session has nothing on one.
bool Walk::stands_in_for_primary() const {
  const bool has_state = session_.may_have_temp || objection_of_session(session_).has_value();
  return session_.primary_is_missing && block_ == Block::None && !has_state;
}

// No write can follow, so the transaction may depend on its standby.
bool Walk::may_tie() const {
  return session_.allows_ties && block_ != Block::None && modes_.read_only == Tristate::Yes;
}

std::optional<Reason> Walk::begin(const Statement& statement) {
  // the server's warning is the primary's to give
  if (block_ != Block::None) return Reason::TransactionControl;
  if (set_before_begin_) return Reason::SessionChange; // a move could not repeat it
  if (statement.opaque_effects || !statement.sets.empty()) return Reason::BeginReadWrite;
  modes_ = with_defaults(statement.transaction, session_.default_modes);
  block_ = Block::Opening;
  return std::nullopt;
}

std::optional<Reason> Walk::set_transaction(const Statement& statement) {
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
std::optional<Reason> Walk::execute(const Statement& statement, const RouteItem& item) const {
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

std::optional<Reason> Walk::read(const Statement& statement, const Resolved* resolved,
                                 bool sets_locals) const {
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

std::optional<Reason> Walk::show(const Statement& statement) const {
  if (const auto objection = objection_of_session(session_)) return objection;
  const std::string_view name = statement.identifier;
  if (parser::same_everywhere(name)) return std::nullopt;
  const bool read_only = modes_.read_only == Tristate::Yes || name != "transaction_read_only";
  if (block_ != Block::None && read_only && parser::is_transaction_setting(name))
    return std::nullopt;
  const bool is_own = std::ranges::count(session_.session_parameters, name) > 0;
  // A client that checks for a writable server should wait for one.
  const bool shows_role = name == "transaction_read_only" || name == "in_hot_standby";
  if (!is_own && (!session_.no_primary || shows_role)) return Reason::NodeSetting;
  return state_changed_ ? std::optional(Reason::StateThenRead) : std::nullopt;
}

std::optional<Reason> Walk::in_block(const Statement& statement) {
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

std::optional<Reason> Walk::set(const Statement& statement) {
  if (statement.mentions_temp) return Reason::TempObjects;
  if (statement.opaque_effects || statement.sets.empty()) return Reason::SessionChange;
  if (!std::ranges::all_of(statement.sets, plain_set)) return Reason::SessionChange;
  if (block_ == Block::None && objection_of_session(session_)) return Reason::SessionChange;
  set_before_begin_ |= block_ == Block::None && !session_.no_primary;
  state_changed_ |= !std::ranges::all_of(
      statement.sets, [](auto& one) { return one.is_custom() || is_local_tuning(one); });
  return std::nullopt;
}

} // namespace weir::lb
