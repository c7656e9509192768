#include "child/routing/tie_use.h"

#include "child/protocol/small_map.h"
#include "common/base/sqlstate.h"
#include "common/wire/frontend.h"
#include "parser/names.h"

namespace weir::child {
namespace {

using parser::Statement;
using enum parser::StatementKind;

enum class CursorEvent : std::uint8_t { Opened, Used, Closed, AllClosed };

template <typename Visit> void visit_cursors(const Statement& statement, Visit& visit) {
  using enum CursorEvent;
  if (statement.kind == CloseCursor && statement.all) return visit(AllClosed, {});
  if (statement.kind == DeclareCursor) visit(Opened, statement.identifier);
  if (is_one_of(statement.kind, Fetch, CloseCursor)) visit(Used, statement.identifier);
  if (statement.kind == CloseCursor) visit(Closed, statement.identifier);
}

// The columns of a FETCH are those of its cursor, and the server finds them at Parse.
const Statement* described_fetch(const BatchItem& item) {
  const Statement* only = only_statement(item.text_facts());
  const bool describes = item.parses() || item.what == Sent::DescribeStatement;
  return describes && only != nullptr && only->kind == Fetch ? only : nullptr;
}

// Calls visit(event, name) in the order in which the server would see the events.
template <typename Visit> void visit_cursors(const Batch& batch, Visit visit) {
  using enum CursorEvent;
  for (const BatchItem& item : batch.items) {
    if (item.what == Sent::Bind) visit(Opened, item.name);
    if (is_one_of(item.what, Sent::Execute, Sent::DescribePortal)) visit(Used, item.name);
    if (item.what == Sent::Close && !item.of_statement) visit(Closed, item.name);
    const bool ends_unnamed = item.what == Sent::Query ||
                              (item.what == Sent::Execute && item.name.empty() && !item.limited);
    if (ends_unnamed) visit(Closed, {});
    if (const Statement* fetch = described_fetch(item)) visit(Used, fetch->identifier);
    if (!item.executes() || item.text_facts() == nullptr) continue;
    for (const Statement& statement : item.text_facts()->facts.statements)
      visit_cursors(statement, visit);
  }
}

bool commits_or_rolls_back(const Statement& statement) {
  return is_one_of(statement.kind, Commit, Rollback);
}

bool takes_snapshot(const Statement& statement) {
  return is_one_of(statement.kind, Select, CopyOut, Explain, Execute, DeclareCursor);
}

bool is_pg_cursor_name(std::string_view name) {
  return name.starts_with("C_") && name.find_first_not_of("0123456789", 2) == name.npos;
}

// Its effect would be on the wrong server.
bool needs_primary_session(const Statement& statement) {
  return statement.with_hold || is_one_of(statement.kind, Listen, Unlisten) ||
         std::ranges::count(statement.functions, "pg_export_snapshot", &parser::Name::name) > 0;
}

// A read that follows must see a setting or a lock that the standby's transaction lacks.
bool outdates_standby(const RoutePlan& plan) {
  return plan.any([](auto& one) { return one.text->resolved.transaction_locks; }) ||
         plan.any_statement([](const Statement& statement) {
           return !statement.sets.empty() || is_one_of(statement.kind, Lock, RollbackTo);
         });
}

} // namespace

CursorUse cursors_used(const Batch& batch, const StandbyTies& ties) {
  CursorUse use;
  SmallMap<std::string_view, bool> opened;
  visit_cursors(batch, [&](CursorEvent event, std::string_view name) {
    if (event == CursorEvent::Opened) opened[name] = true;
    if (event == CursorEvent::Used && !opened[name])
      (ties.has_cursor(name) ? use.tied : use.other) = true;
  });
  return use;
}

bool continues_portal(const Batch& batch, const BatchItem& item) {
  return is_one_of(item.what, Sent::Execute, Sent::DescribePortal) &&
         std::none_of(batch.items.data(), &item, [&](const BatchItem& earlier) {
           return earlier.what == Sent::Bind && earlier.name == item.name;
         });
}

bool binds_date_word(const Batch& batch) {
  return batch.end != Batch::End::Oversize && batch.any([&](const BatchItem& item) {
    return item.what == Sent::Bind &&
           wire::any_value(*wire::parse_bind(batch.body(item)),
                           [](std::string_view value) { return parser::has_date_word(value); });
  });
}

bool uses_transaction_time(const Batch& batch, const RoutePlan& plan) {
  const auto uses = [](const Resolution& text) {
    return text.resolved.tells_time ||
           std::ranges::any_of(text.facts->facts.statements, &Statement::now_like);
  };
  return plan.any_text(uses) || binds_date_word(batch);
}

bool is_query(const Statement& statement) {
  return statement.sets.empty() &&
         (takes_snapshot(statement) || is_one_of(statement.kind, Fetch, CloseCursor));
}

bool begins_with_end(const Batch& batch) {
  const auto first = std::ranges::find_if(batch.items, &BatchItem::executes);
  if (first == batch.items.end() || first->text_facts() == nullptr) return false;
  const auto& statements = first->text_facts()->facts.statements;
  return !statements.empty() && commits_or_rolls_back(statements.front());
}

bool is_driver_cursor(const Batch& batch) {
  const bool reads_in_steps = !batch.leaves_portal() && !batch.any([](const BatchItem& item) {
    return item.what == Sent::Execute && !item.limited;
  });
  return !batch.any([&](const BatchItem& item) {
    return item.what == Sent::Bind &&
           !(item.name.empty() ? reads_in_steps : is_pg_cursor_name(item.name));
  });
}

std::optional<Error> objection_of_snapshot(const Batch& batch, const RoutePlan& plan) {
  // A standby's locks exclude nothing, and its connections are not probed for settings.
  const auto leaves_state = [](const Resolution& text) {
    using enum parser::Effect;
    const parser::CodeEffects& code = text.effects.code;
    // Unknown code counts as changing the session, even if it shows only SET LOCAL.
    const bool sets_session =
        code.has(OutlivesReset)
            ? !code.parameters().empty() || code.has(SetsPassedName, SetsUnknownName)
            : code.has(SetsParameter) && code.has(ChangesSession);
    return sets_session || text.effects.session_locks || text.resolved.transaction_locks;
  };
  bool ended = false;
  const bool runs_after_end = batch.any_executed([&](const Statement& statement) {
    return std::exchange(ended, commits_or_rolls_back(statement));
  });
  if (!runs_after_end && !plan.any_statement(needs_primary_session) && !plan.any_text(leaves_state))
    return std::nullopt;
  return make_error(
      sqlstate::kFeatureNotSupported,
      "statement needs the primary, but this REPEATABLE READ transaction runs on a standby",
      "load_balance_repeatable_read is on.",
      "Put the hint /*pgweir: primary*/ on the transaction's first query.");
}

void record_ties(const Batch& batch, const RoutePlan& plan, const lb::Target& target, int node,
                 bool standby, StandbyTies& ties) {
  const bool adds = standby && target.read_only;
  ties.on_send(node);
  visit_cursors(batch, [&](CursorEvent event, std::string_view name) {
    if (event == CursorEvent::AllClosed) ties.remove_cursors();
    if (is_one_of(event, CursorEvent::Opened, CursorEvent::Closed)) ties.remove_cursor(name);
    if (event == CursorEvent::Opened && adds && !ties.has_snapshot()) ties.add_cursor(name);
  });
  if (!standby && ties.any() && outdates_standby(plan)) ties.outdate();
  if (adds && uses_transaction_time(batch, plan)) ties.add_time();
  if (adds && target.repeatable && plan.any_statement(takes_snapshot)) ties.add_snapshot();
}

} // namespace weir::child
