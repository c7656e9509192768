#include "child/session/routing/router.h"

#include "child/protocol/held_block.h"
#include "child/protocol/small_map.h"
#include "child/routing/tie_use.h"
#include "child/routing/write_predictor.h"
#include "child/session/prepared/statement_mapper.h"
#include "child/session/routing/replay_check.h"
#include "child/session/routing/standby_plan.h"
#include "common/base/ascii.h"

namespace weir::child {
namespace {

// The batch uses only its own unnamed portal and reads it to the end.
bool portals_end_with(const Batch& batch) {
  bool bound = false;
  return !batch.any([&](const BatchItem& item) {
    bound |= item.what == Sent::Bind;
    const bool portal =
        is_one_of(item.what, Sent::Bind, Sent::DescribePortal, Sent::Execute, Sent::Close) &&
        !item.of_statement;
    return portal && (!bound || !item.name.empty() || item.limited);
  });
}

bool reads_prepared_view(const Resolution& text) {
  return text.prepared == lb::PreparedUse::Shown;
}

bool matches_pattern(const Batch& batch, const BatchItem& item) {
  return item.statement != nullptr ? item.statement->primary_pattern : batch.pattern;
}

// Statements that differ only in their constants share their facts, so the address identifies them.
std::uint64_t add_to_opening(std::uint64_t hash, const parser::Entry* facts) {
  constexpr std::uint64_t kMultiplier = 0x9e3779b97f4a7c15ULL;
  return hash * kMultiplier +
         std::hash<const void*>()(facts->pattern != nullptr ? facts->pattern.get() : facts);
}

// Bound values do not count, also not those of set_config().
std::uint64_t opening_of(std::uint64_t hash, const Batch& batch) {
  const parser::Entry* last = nullptr;
  for (const BatchItem& item : batch.items) {
    const parser::Entry* facts =
        (item.statement != nullptr ? item.statement->facts : item.facts).get();
    if (facts != nullptr && std::exchange(last, facts) != facts) hash = add_to_opening(hash, facts);
  }
  return hash;
}

bool is_predictable(const lb::Target& target) {
  return target.reason == lb::Reason::BeginBalanced && !target.read_only;
}

lb::Target make_target(lb::Scope scope, lb::Reason reason) {
  return {.scope = scope, .reason = reason, .cause = reason};
}

lb::Target move_to_primary(lb::Reason cause) {
  return {.scope = lb::Scope::Primary, .reason = lb::Reason::BlockMoves, .cause = cause};
}

} // namespace

lb::SessionRouting Router::session_facts(bool reads_aside) const {
  lb::SessionRouting session;
  session.transaction_status = core_.transaction.status();
  session.block_on_standby = core_.transaction.on_standby();
  session.block_held = core_.transaction.deferred();
  // Causal reads keep another standby from showing an older state.
  const bool may_change_standby = core_.attempt.repetition() == Repetition::OnStandby &&
                                  client_.effective_causal_mode() != config::CausalMode::Off;
  const bool has_read = !core_.state.before_queries() && !may_change_standby;
  session.standby_lost =
      core_.transaction.deferred() && (has_read || core_.transaction.ties().any());
  session.block_modes = core_.state.block_modes();
  session.chained_modes = core_.state.inherited_modes();
  session.reads_aside = reads_aside;
  session.primary_route = client_.primary_only();
  session.transactions_on_primary =
      client_.transaction_routing() == config::TransactionRouting::Primary;
  if (!core_.transaction.idle()) session.block_hint = core_.transaction.begin_route().hint;
  session.transactions_kept = writes_.keeps_transactions();
  session.reads_kept = writes_.keeps_reads();
  session.shared_listening = listen_.listens();
  session.nonstandard_strings = core_.parsing.nonstandard_strings();
  session.unsafe_encoding = core_.parsing.unsafe_encoding();
  session.replication = client_.identity.is_replication();
  session.session_parameters = core_.parsing.own_settings();
  session.no_primary =
      client_.nodes().held || (client_.nodes().primary < 0 && shmem::all_checked(client_.nodes()));
  session.primary_is_missing =
      session.no_primary && client_.nodes().primary < 0 && core_.connections.primary() == nullptr;
  effects_.describe(session);
  session.open_cursor &= !core_.transaction.on_standby(); // it is the transaction's own
  session.allows_ties = client_.servers->replicates();
  session.looks_up_late = client_.services.cluster.lacks_check_login();
  // pg_dump, which sets this parameter, also reads unlogged tables and sequences.
  session.repeatable_reads =
      client_.config().load_balance_repeatable_read && !core_.state.has_set("synchronize_seqscans");
  if (session.unusual_isolation) {
    session.default_modes = default_modes();
    session.block_modes = lb::with_defaults(session.block_modes, session.default_modes);
  }
  // The server would end the idle connection while the client is busy on a standby.
  session.pinned =
      !effects_.pins().survives_reconnect() && core_.server_timeouts().idle_session.count() > 0;
  return session;
}

lb::SessionRouting Router::facts_for(const Batch& batch) const {
  lb::SessionRouting session = session_facts(may_read_aside(batch));
  if (core_.transaction.on_primary() || !batch.complete()) return session;
  // capture_locals() records the values at the end of the batch. So no code may be left to run, and
  // no savepoint may come between the code and that record.
  const auto outlasts_batch = [](const parser::Statement& one) {
    return is_one_of(one.kind, parser::StatementKind::Savepoint,
                     parser::StatementKind::DeclareCursor);
  };
  session.reads_back_locals =
      portals_end_with(batch) && !batch.leaves_portal() && !batch.any_executed(outlasts_batch);
  return session;
}

// A mode stays unset if its default is unknown or keeps a transaction off the standbys.
parser::TransactionModes Router::default_modes() const {
  using enum parser::TransactionModes::Isolation;
  const LoginInfo& login = *client_.login;
  parser::TransactionModes modes;
  const auto level = core_.state.current("default_transaction_isolation");
  if (level.value) {
    const std::string name = lower(*level.value);
    if (is_one_of(name, "read committed", "read uncommitted")) modes.isolation = ReadCommitted;
    if (name == "repeatable read") modes.isolation = RepeatableRead;
  } else if (level.known && !login.serializable_default) {
    modes.isolation = login.repeatable_default ? RepeatableRead : ReadCommitted;
  }
  const auto read_only = core_.state.current("default_transaction_read_only");
  if (read_only.value ? is_one_of(lower(*read_only.value), "on", "true", "yes", "1")
                      : read_only.known && login.read_only_default)
    modes.read_only = parser::Tristate::Yes;
  return modes;
}

bool Router::takes_new_snapshot() const {
  using enum parser::TransactionModes::Isolation;
  auto level = core_.transaction.idle() ? Unset : core_.state.block_modes().isolation;
  if (level == Unset)
    level = effects_.has_unusual_isolation() ? default_modes().isolation : ReadCommitted;
  if (core_.transaction.idle()) return level != Unset; // a SERIALIZABLE read can fail or wait
  const bool modes_are_known = !core_.state.block().empty() && core_.state.block_is_repeatable();
  // The default at its BEGIN counts, and may have been another.
  const bool default_may_differ = effects_.has_unusual_isolation() &&
                                  (core_.state.has_uncommitted() || core_.state.has_local()) &&
                                  core_.state.block_modes().isolation == Unset;
  return modes_are_known && !default_may_differ && is_one_of(level, ReadCommitted, ReadUncommitted);
}

// The transaction is READ ONLY, and is or could be on a standby.
bool Router::is_read_only() const {
  return (core_.transaction.deferred() || core_.transaction.on_standby()) &&
         client_.servers->replicates() &&
         session_facts(false).block_modes.read_only == parser::Tristate::Yes;
}

// Outside a transaction, a standby waits for the client's Sync and may have an open portal.
bool Router::reads_cursor_on_standby() const {
  return core_.transaction.idle() && !core_.exchange.at_sync_point() &&
         core_.connections.active() != nullptr && !client_.is_writable(*core_.connections.active());
}

// The batch opens or reads a portal and has no Sync. If a later batch of the exchange needs the
// primary, pgweir adds the Sync, which must not change anything.
bool Router::may_flush_on_standby(const Batch& batch, const RoutePlan& plan) const {
  if (batch.end != Batch::End::Flush || plan.any_statement(std::not_fn(is_query))) return false;
  return core_.transaction.idle() ? is_driver_cursor(batch) : is_read_only();
}

bool Router::affects_route(const Batch& batch, const BatchItem& item) const {
  if (is_one_of(item.what, Sent::Sync, Sent::Close)) return false;
  // A standby's portal was checked at its Bind, and no later write or DDL can move it.
  const bool is_unnamed_there = core_.transaction.on_standby() && item.name.empty();
  const bool on_standby = is_unnamed_there || core_.transaction.ties().has_cursor(item.name) ||
                          reads_cursor_on_standby();
  return !on_standby || !continues_portal(batch, item);
}

// The rest of an incomplete batch is unknown, so only Parse, Describe and a cursor may go to a
// standby (rule 6).
bool Router::is_unfinished(const Batch& batch, const RoutePlan& plan) const {
  if (batch.complete()) return false;
  const bool only_prepares =
      batch.end == Batch::End::Flush && !batch.has_execute() && !batch.leaves_portal();
  return !only_prepares && !may_flush_on_standby(batch, plan);
}

void Router::note_begin(const Batch& batch) {
  for (const BatchItem& item : batch.items) {
    const FactsPtr& facts = item.text_facts();
    if (!item.executes() || facts == nullptr ||
        std::ranges::none_of(facts->facts.statements, is_begin))
      continue;
    core_.transaction.set_begin_route({facts->facts.hint, matches_pattern(batch, item)});
  }
}

Router::TieVerdict Router::plan(const Batch& batch, RoutePlan& plan) {
  client_.services.resolver.refresh();
  boost::container::small_vector<lb::RouteItem, RoutePlan::kInline> items;
  bool all_known = true;
  SmallMap<const parser::Entry*, bool> planned;
  for (const BatchItem& item : batch.items) {
    if (!affects_route(batch, item)) continue;
    const FactsPtr& facts = item.text_facts();
    all_known &= facts != nullptr;
    if (facts == nullptr || std::exchange(planned[facts.get()], true)) continue;
    plan.entries.push_back({&core_.parsing.resolve(facts)});
    items.push_back(route_item(plan.entries.back(), matches_pattern(batch, item)));
  }
  plan.shows_prepared = plan.any_text(reads_prepared_view) && client_.shares_statements();
  if (client_.standby_only) {
    plan_on_standby(core_, causal_, batch, plan, session_facts(false).block_modes);
    return {};
  }
  if (is_unfinished(batch, plan))
    core_.attempt.require_primary(batch.end == Batch::End::Oversize ? lb::Reason::TooLong
                                                                    : lb::Reason::Unfinished);
  lb::Target target = decide(batch, plan, {items.data(), items.size()}, all_known);
  if (is_predictable(target)) plan.opening = opening_of(core_.parsing.id(), batch);
  if (plan.opening != 0 && starts_on_primary(plan.opening))
    target = make_target(lb::Scope::Primary, lb::Reason::LikelyWrite);
  core_.attempt.set_target(target);
  core_.attempt.set_reads_tables(!all_known || target.repeatable ||
                                 plan.any_text(CausalReads::reads_tables));
  if (const lb::Placement wait = avoid_stale_standbys(batch, plan); wait.waits())
    return {.catch_up = wait};
  if (client_.config().routing_dry_run) apply_dry_run();
  if (!core_.transaction.ties().any()) return {};
  return follow_ties(batch, plan, {items.data(), items.size()});
}

bool Router::starts_on_primary(std::uint64_t opening) const {
  const WritePredictor& predictor = client_.services.write_predictor;
  return predictor.predicts_write(opening) &&
         lb::costs_less_than_move(predictor.read_work(opening));
}

// The result waits if the batch should first wait for the standby of its transaction.
lb::Placement Router::avoid_stale_standbys(const Batch& batch, const RoutePlan& plan) {
  const bool may_use_standby = core_.attempt.is_read() || core_.transaction.on_standby();
  if (!may_use_standby || core_.transaction.ties().has_snapshot()) return {};
  // A cursor keeps the snapshot that was checked when it was opened.
  const auto needs_snapshot = [](const parser::Statement& one) {
    return !is_one_of(one.kind, parser::StatementKind::Fetch, parser::StatementKind::CloseCursor);
  };
  const bool only_fetches = !plan.entries.empty() && !plan.any_statement(needs_snapshot);
  if (only_fetches && core_.transaction.on_standby()) return {};
  // It arrives again once it has its locks.
  if (core_.transaction.on_standby() && split_.needs_primary_first(batch, plan)) return {};
  const lb::Visibility wanted = wanted_by(plan);
  if (wanted.barrier_us != 0 && may_read_early(batch, plan))
    causal_.plan_early_read(core_.attempt, batch);
  const bool is_checked_later =
      core_.exchange.at_sync_point() && ReplayCheck::covers(core_.attempt);
  lb::NodeSet nodes =
      is_checked_later ? causal_.behind(wanted) : causal_.behind_or_unchecked(wanted);
  if (core_.attempt.rejected_lagging()) nodes |= core_.attempt.excluded();
  core_.attempt.set_behind(nodes, wanted);
  if (!must_move(core_.attempt.target(), nodes)) return {};
  if (core_.attempt.node() < 0) {
    const lb::Placement placement = balancer_.placer().place(core_.transaction.node());
    if (placement.waits() && !core_.attempt.rejected_lagging()) return placement;
    client_.services.rows.counts(core_.transaction.node()).count(shmem::Diversion::Lag);
  }
  core_.attempt.set_target(move_to_primary(lb::Reason::NotReplayed));
  return {};
}

// Its reply can be discarded, and it leaves nothing that would keep it from running again.
bool Router::may_read_early(const Batch& batch, const RoutePlan& plan) const {
  const Transaction& transaction = core_.transaction;
  const lb::Target& target = core_.attempt.target();
  const auto only_reads = [](const RoutePlan::Entry& entry) {
    const parser::Statement* only = only_statement(entry.text->facts);
    const std::optional<lb::Target>& plain = entry.text->plain;
    return plain ? plain->scope != lb::Scope::Primary : only != nullptr && is_begin(*only);
  };
  const bool is_alone = core_.exchange.at_sync_point() && batch.complete();
  const bool is_repeatable = transaction.idle() || target.aside || transaction.can_move() ||
                             (transaction.deferred() && core_.state.block_is_repeatable());
  const bool keeps_state = target.repeatable || transaction.ties().any() || batch.leaves_portal() ||
                           !portals_end_with(batch);
  return is_alone && is_repeatable && !keeps_state && ReplayCheck::covers(core_.attempt) &&
         !plan.any(std::not_fn(only_reads));
}

lb::Visibility Router::wanted_by(const RoutePlan& plan) const {
  // Its later statements may read any table.
  if (core_.attempt.target().repeatable) return causal_.wanted_by_snapshot();
  lb::Visibility wanted;
  for (const RoutePlan::Entry& entry : plan.entries) wanted.add(wanted_by(entry));
  return wanted;
}

lb::Visibility Router::wanted_by(const RoutePlan::Entry& entry) const {
  lb::Visibility wanted = causal_.wanted(*entry.text);
  if (entry.executed != nullptr) wanted.add(causal_.wanted(*entry.executed));
  return wanted;
}

// The transaction's standby lacks writes that its next statement must see.
bool Router::must_move(const lb::Target& target, const lb::NodeSet& behind) const {
  return target.reason == lb::Reason::BlockOnStandby &&
         behind.test(static_cast<std::size_t>(core_.transaction.node()));
}

lb::RouteItem Router::route_item(RoutePlan::Entry& entry, bool primary_pattern) const {
  constexpr std::size_t kMaxNameBytes = 62; // longer names may collide on the server
  const Resolution& text = *entry.text;
  primary_pattern |= !core_.transaction.idle() && core_.transaction.begin_route().matches_pattern;
  lb::RouteItem item{.facts = &text.facts->facts,
                     .resolved = &text.resolved,
                     .primary_pattern = primary_pattern,
                     .kept_by_write = writes_.objection(text)};
  const parser::Statement* only = only_statement(text.facts);
  if (only == nullptr || only->kind != parser::StatementKind::Execute ||
      !item.facts->runs.empty() || only->identifier.size() > kMaxNameBytes ||
      effects_.pins().has(Pin::Prepared))
    return item;
  const PreparedPtr prepared = core_.names.find(only->identifier);
  if (prepared == nullptr || prepared->facts == nullptr) return item;
  entry.prepared = prepared.get();
  entry.executed = &core_.parsing.resolve(prepared->facts);
  item.primary_pattern |= prepared->primary_pattern;
  if (!item.kept_by_write) item.kept_by_write = writes_.objection(*entry.executed);
  // A standby that already has the statement keeps it valid, as the primary does.
  const Backend* reader = core_.connections.at(
      core_.transaction.on_standby() ? core_.transaction.node() : balancer_.kept_node());
  if (statements_.is_current(*prepared) ||
      (reader != nullptr && has_own_copy(*reader, *prepared))) {
    item.executed = &prepared->facts->facts;
    item.executed_resolved = &entry.executed->resolved;
  } else {
    item.not_executed = lb::Reason::PreparedBefore;
  }
  return item;
}

lb::Target Router::decide(const Batch& batch, const RoutePlan& plan,
                          std::span<const lb::RouteItem> items, bool all_known) {
  if (core_.transaction.lost()) return move_to_primary(lb::Reason::BlockMoves);
  const lb::Target target = target_of(batch, items, all_known);
  split_.on_routed(batch, target);
  std::optional<lb::Reason> cause = protocol_objection(batch, plan, target.read_only);
  if (!cause) cause = split_.objection(batch, plan, target);
  if (cause) {
    if (core_.transaction.on_standby()) return move_to_primary(*cause);
    core_.attempt.require_primary(*cause);
  }
  return target;
}

lb::Target Router::target_of(const Batch& batch, std::span<const lb::RouteItem> items,
                             bool all_known) const {
  if (all_known && !items.empty()) return lb::route(items, facts_for(batch), client_.policy());
  if (core_.transaction.on_standby() && !items.empty())
    return move_to_primary(lb::Reason::NothingKnown);
  // Sync and Close go where the session is. The primary answers for unknown names.
  const bool stays =
      core_.transaction.node() >= 0 || (all_known && core_.connections.active() != nullptr);
  const lb::Reason reason = batch.extended() ? lb::Reason::NothingKnown : lb::Reason::FunctionCall;
  lb::Target target = make_target(stays ? lb::Scope::SameNode : lb::Scope::Primary, reason);
  target.read_only = stays && is_read_only();
  return target;
}

// Reasons for the primary that the query strings do not show.
std::optional<lb::Reason> Router::protocol_objection(const Batch& batch, const RoutePlan& plan,
                                                     bool may_tie) const {
  if (batch.kind == Batch::Kind::Simple || core_.transaction.on_primary()) return std::nullopt;
  if (batch.kind == Batch::Kind::Function) return lb::Reason::FunctionCall;
  if (!core_.transaction.idle() || plan.any_statement(is_begin)) {
    // Like a cursor, an open portal would keep the transaction from moving.
    const bool may_keep = may_tie && !core_.transaction.ties().is_full();
    const bool leaves_portal = batch.leaves_portal();
    const auto needs_primary = [&](const BatchItem& item) {
      if (item.what != Sent::Bind || (item.name.empty() && !leaves_portal)) return false;
      const parser::Statement* statement = only_statement(item.text_facts());
      return !(may_keep && statement != nullptr && is_query(*statement));
    };
    if (batch.any(needs_primary)) return lb::Reason::OpenCursor;
    if (!may_tie && binds_date_word(batch)) return lb::Reason::NowInBlock;
  }
  // The rest of the batch could need the primary after the transaction has ended on the standby.
  if (core_.transaction.on_standby() && !batch.complete() && batch.has_execute() &&
      !may_flush_on_standby(batch, plan))
    return lb::Reason::Unfinished;
  return statements_.names_sql_statement(batch) ? std::optional(lb::Reason::SqlPrepare)
                                                : std::nullopt;
}

// Only under READ COMMITTED, where each statement has its own snapshot anyway.
bool Router::may_read_aside(const Batch& batch) const {
  using enum parser::TransactionModes::Isolation;
  if (!core_.transaction.on_primary() || core_.transaction.status() != 'T' ||
      client_.transaction_routing() == config::TransactionRouting::Primary)
    return false;
  if (!writes_.allows_reads_aside() &&
      (!split_.allows_reads_aside() || effects_.ran_excused_code()))
    return false;
  if (!batch.complete() || core_.attempt.primary_only() || !core_.exchange.at_sync_point())
    return false;
  if (core_.transaction.ties().any()) return false; // it could choose the tied standby
  // Its BEGIN was not seen, or it has settings that a standby would lack.
  if (core_.state.block().empty() || !core_.state.block_is_repeatable() ||
      core_.state.has_local() || core_.state.version() != core_.state.block_version())
    return false;
  const auto level = core_.state.block_modes().isolation;
  if (level == Unset ? session_facts(false).unusual_isolation
                     : !is_one_of(level, ReadCommitted, ReadUncommitted))
    return false;
  return !statements_.names_sql_statement(batch) && portals_end_with(batch) &&
         !batch.leaves_portal();
}

void Router::apply_dry_run() {
  // The read would have waited for its barrier, and earlier reads would not have used the primary.
  lb::Visibility wanted = core_.attempt.wanted();
  wanted.read_at_us = 0;
  core_.attempt.set_behind(balancer_.placer().out_of_reach(wanted), wanted);
  lb::Target target = core_.attempt.target();
  if (core_.attempt.is_read()) {
    target.scope = std::exchange(target.aside, false) ? lb::Scope::SameNode : lb::Scope::Primary;
    core_.attempt.override_reason(lb::Reason::DryRun);
  }
  core_.attempt.set_target(target, choose_node().node);
}

int Router::current_node() const {
  const Backend* active = core_.connections.active();
  return core_.transaction.node() < 0 && active != nullptr ? active->node()
                                                           : core_.transaction.node();
}

Router::Choice Router::choose_node() {
  const lb::Target& target = core_.attempt.target();
  if (target.scope == lb::Scope::SameNode && current_node() >= 0) return {{current_node()}};
  if (core_.attempt.tied() && target.aside) return {{target.node}};
  const int primary = client_.nodes().primary;
  Choice choice{{primary}};
  if (!client_.servers->replicates()) return choice;
  if (target.scope == lb::Scope::AnyReadable && !core_.attempt.primary_only()) {
    choice = balancer_.choose(target.prefer_standby || core_.attempt.avoids_primary());
  } else if (target.scope == lb::Scope::Node && !core_.attempt.primary_only() &&
             target.node < client_.nodes().count) {
    choice = balancer_.choose_named(target.node, target.aside);
  }
  if (target.aside && choice.node == primary) choice.node = core_.transaction.node();
  if (choice.node < 0) choice.node = core_.primary_node();
  return choice;
}

bool Router::may_defer(const parser::Statement& begin) const {
  if (!core_.transaction.idle() || client_.pool_mode == PoolMode::Statement) return false;
  if (client_.refuses_new_transactions()) return false;
  // The first statement then chooses the standby. One that refuses the modes must say so at once.
  if (client_.standby_only) return any_server_accepts(begin);
  // It saves a round trip, and the connection is taken later. The only server may be a standby.
  const bool is_pooled = client_.shares_connections() && core_.connections.empty();
  const bool is_understood = core_.parsing.is_standard() && !client_.identity.is_replication();
  if (!client_.has_other_nodes() && is_pooled && is_understood && any_server_accepts(begin))
    return is_begin(begin) && begin.sets.empty();
  return lb::may_hold(begin, session_facts(false), client_.policy()) && balancer_.has_standby();
}

Router::Preview Router::preview(const Batch& batch, const Resolution& text,
                                bool primary_pattern) const {
  RoutePlan::Entry entry{&text};
  const lb::RouteItem item = route_item(entry, primary_pattern);
  const lb::SessionRouting session = facts_for(batch);
  const parser::Statement* only = only_statement(text.facts);
  lb::Target target = only != nullptr && may_defer(*only)
                          ? make_target(lb::Scope::Local, lb::Reason::BlockHeld)
                          : lb::route({&item, 1}, session, client_.policy());
  if (is_predictable(target) &&
      starts_on_primary(add_to_opening(core_.parsing.id(), text.facts.get())))
    target = make_target(lb::Scope::Primary, lb::Reason::LikelyWrite);
  const lb::NodeSet lagging = balancer_.placer().out_of_reach(
      target.repeatable ? causal_.wanted_by_snapshot() : wanted_by(entry));
  if (core_.transaction.on_standby() && core_.transaction.ties().has_snapshot())
    target = make_target(lb::Scope::SameNode, lb::Reason::BlockOnStandby);
  else if (must_move(target, lagging))
    target = move_to_primary(lb::Reason::NotReplayed);
  return {item, session, target, lagging, current_node()};
}

} // namespace weir::child
