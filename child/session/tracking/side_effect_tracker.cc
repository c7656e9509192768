#include "child/session/tracking/side_effect_tracker.h"

#include "child/session/tracking/plan_effects.h"

namespace weir::child {
namespace {

using parser::CodeEffects;
using parser::Effect;
using parser::StatementKind;

bool makes_lasting_temp(const parser::Statement& statement) {
  return statement.kind == StatementKind::Ddl && statement.creates_temp &&
         statement.temp_use == parser::TempUse::Names && !statement.on_commit_drop;
}

// Parse, unlike PREPARE, accepts any statement.
bool is_preparable(const parser::Statement& statement) {
  using enum StatementKind;
  return is_one_of(statement.kind, Prepare, Select, Insert, Update, Delete, Merge);
}

} // namespace

Pin SideEffectTracker::pin(bool unrepeatable_statements) const {
  // Code is examined only when its lookups have answered.
  const bool is_unexamined = has_lookups() && probes_.hold().state() == Hold::None;
  // Of a statement that the parser has rejected, even the temporary objects are only a suspicion.
  const bool suspects_temp =
      pins_.lasting() == Pin::Temporary && pins_.has(Pin::Code) && !pins_.knows_temp_names();
  if (is_unexamined && (pins_.lasting() == Pin::Code || suspects_temp)) return Pin::LookUp;
  if (!pins_.survives_reconnect()) return pins_.lasting();
  if (unrepeatable_statements || pins_.has(Pin::Prepared)) return Pin::Prepared;
  if (pins_.has(Pin::Cursor)) return Pin::Cursor;
  if (has_lookups()) return Pin::LookUp;
  const Backend* primary = core_.connections.primary();
  return primary != nullptr && sequences_.pins(*primary) ? Pin::Sequences : Pin::None;
}

void SideEffectTracker::describe(lb::SessionRouting& session) const {
  session.unusual_isolation = isolation_.unusual;
  session.serializable_default = isolation_.serializable;
  if (idle()) return;
  session.may_have_temp = pins_.has(Pin::Temporary);
  session.temp_names_known = pins_.knows_temp_names();
  session.temp_names = pins_.temp_names();
  session.opaque_state = pins_.has(Pin::Code);
  // A DECLARE that runs again is on record, but no server has its transaction.
  const bool has_no_cursor_yet = core_.transaction.deferred() && !pins_.has(Pin::HoldCursor);
  session.open_cursor = pins_.has(Pin::Cursor) && !has_no_cursor_yet;
  session.listening = pins_.has(Pin::Listen);
  session.advisory_locks = pins_.has(Pin::Locks);
  names_.describe(session);
}

bool SideEffectTracker::allows_plain_reads() const {
  return idle() && isolation_ == IsolationDefaults{} && code_.none() && sequences_.idle() &&
         changes_.empty() && saved_.has_all();
}

void SideEffectTracker::roll_back(const Checkpoint& saved) {
  pins_.restore(saved.pins);
  code_.restore(saved.code);
  isolation_ = saved.isolation;
}

// The analysis can miss code, or be out of date. So the connection's next client resets its
// settings, whatever the analysis says.
void SideEffectTracker::note_code_use(Backend& backend, lb::CodeUse use) const {
  if (use == lb::CodeUse::None || !client_.shares_connections()) return;
  const bool is_verified =
      use == lb::CodeUse::Verifiable && client_.causal_mode() == config::CausalMode::Strict &&
      !client_.is_primary(backend) && !client_.standby_only && !core_.attempt.tied();
  if (!is_verified) backend.ran_code_for = client_.number;
}

bool SideEffectTracker::may_attach_to_temp(const CodeEffects& code) const {
  return code.has(Effect::AttachesCode) &&
         (pins_.has(Pin::Temporary) || code.has(Effect::CreatesTemp) ||
          code_.has(Effect::CreatesTemp));
}

void SideEffectTracker::add_code(const CodeEffects& code) {
  pins_.add(Pin::Code);
  code_.add(code);
  // No lookup finds the triggers of a temporary table, and any later write may fire them.
  if (may_attach_to_temp(code)) {
    code_.add(Effect::ChangesSession, Effect::UnknownParameters);
    probes_.request();
    if (Backend* primary = core_.connections.primary()) primary->taint(CloseCause::UnknownState);
  }
  if (code.has(Effect::RunsDdl)) changes_.add_suspect_code();
  if (probes_.hold().state() == Hold::Justified && code.has(Effect::ChangesSession))
    probes_.request();
}

void SideEffectTracker::on_sent(Backend& backend, const Batch& batch, const RoutePlan& plan,
                                bool scanned) {
  const Attempt& attempt = core_.attempt;
  if (core_.exchange.at_sync_point()) sequences_.on_exchange_start(backend);
  if (scanned) before_scan_ = checkpoint();
  if (!attempt.has_recorded_effects()) {
    if (core_.exchange.at_sync_point()) before_ = checkpoint();
    if (core_.exchange.at_sync_point() && backend.status == 'I' && !attempt.aside()) on_commit();
    const bool is_proved =
        !client_.is_home(backend) && attempt.target().stands_in && !attempt.primary_only();
    is_proved ? add_standby_batch(plan) : add_batch(batch, plan);
  }
  if (batch.calls_unknown()) note_code_use(backend, lb::CodeUse::Unverifiable);
  for (const RoutePlan::Entry& entry : plan.entries)
    note_code_use(backend, entry.text->effects.code_use);
  path_may_change_ |= may_change_search_path(core_, plan);
  if (plan.any([](auto& one) { return one.text->resolved.outlives_reset; }))
    backend.taint(CloseCause::UnknownState);
  if (!client_.standby_only || client_.is_writable(backend))
    sequences_.on_sent(backend, batch, plan, has_lookups());
}

void SideEffectTracker::add_batch(const Batch& batch, const RoutePlan& plan) {
  if (!has_lookups()) sequences_.set_confirmed(false);
  if (batch.calls_unknown()) add_code(CodeEffects::unknown_sql());
  for (const RoutePlan::Entry& entry : plan.entries) {
    add(entry.text->effects);
    probes_.hold().note_cause(*entry.text);
    if (entry.executed == nullptr) continue;
    add(entry.executed->effects, false);
    if (!std::ranges::all_of(entry.executed->facts->facts.statements, is_preparable))
      add_code(CodeEffects::unknown_sql());
  }
  if (has_lookups() || is_uncertain(code_)) probes_.hold().on_batch(batch, plan);
  lookup_in_transaction_ |= names_.has_running() && !core_.transaction.idle();
  if (names_.has_running()) verify_names();
}

// Routing has proved that it leaves nothing to pin for, whatever its functions do on the primary.
void SideEffectTracker::add_standby_batch(const RoutePlan& plan) {
  for (const RoutePlan::Entry& entry : plan.entries) {
    add_modes(entry.text->effects);
    if (entry.executed != nullptr) add_modes(entry.executed->effects);
  }
}

void SideEffectTracker::add_modes(const lb::Effects& effects) {
  ran_excused_code_ |= effects.code.has(Effect::Excused);
  isolation_.unusual |= effects.unusual_isolation;
  isolation_.serializable |= effects.serializable_default;
}

// While a probe is due, the session may have released its earlier lock, so a new turn begins.
// Not during a drain, which turn after turn would hold up.
static void add_lock_pin(PinSet& pins, SessionCore& core, bool probe_is_due) {
  pins.add(Pin::Locks);
  if (probe_is_due && core.lock_holder() == nullptr) core.locked_since.reset();
}

void SideEffectTracker::add(const lb::Effects& effects, bool with_names) {
  add_modes(effects);
  if (effects.none()) return;
  if (effects.may_have_temp) pins_.add_temporary();
  if (effects.lasting_temp) pins_.add_lasting_temp();
  if (effects.temp_view) pins_.add_temp_view();
  if (effects.temp_unclear && pins_.has(Pin::Temporary)) pins_.lose_temp_names();
  if (effects.changes_catalog && may_create_in_temp(core_)) {
    pins_.add(Pin::Temporary);
    pins_.lose_temp_names();
  }
  if (effects.opaque_state || may_attach_to_temp(effects.code)) add_code(effects.code);
  if (effects.defines_objects) probes_.hold().on_ddl();
  if (effects.session_locks && !effects.only_unlocks)
    add_lock_pin(pins_, core_, probes_.is_requested());
  // The shared facts do not describe temporary tables.
  if (effects.changes_catalog && !effects.catalog_by_tag &&
      !(effects.only_named_relations && pins_.are_temp_tables(*effects.changed_objects)))
    changes_.add(effects.changed_objects);
  if (effects.may_have_temp || effects.session_locks || effects.changes_catalog) probes_.request();
  if (!names_.add_running(effects.unverified)) on_too_many_names();
  if (!with_names) return;
  for (const lb::NamedEffect& effect : effects.named) add_named(effect);
}

void SideEffectTracker::add_named(const lb::NamedEffect& effect) {
  using enum lb::NamedChange;
  probes_.request();
  sql_prepared_ |= effect.change == Prepare;
  if (effect.change == OpenCursor) pins_.add(Pin::Cursor);
  if (effect.change == OpenHoldCursor) pins_.add(Pin::Cursor, Pin::HoldCursor);
  if (effect.change == Listen && !listen_.is_shared(effect.name)) pins_.add(Pin::Listen);
  if (effect.change == CreateTemp) pins_.add_temp_name(effect.name);
}

// An object that cannot be tracked counts as unknown code.
void SideEffectTracker::on_too_many_names() {
  sequences_.set_confirmed(true);
  add_code(CodeEffects::unknown_sql());
}

void SideEffectTracker::on_scanned(const FactsPtr& facts, const Resolution* executed) {
  if (facts == client_.services.resolver.unclassified()) return;
  roll_back(before_scan_);
  if (executed == nullptr) return;
  core_.connections.custom_settings().add(executed->resolved.code.custom());
  add(executed->effects);
  verify();
}

void SideEffectTracker::verify_names() {
  names_.remove_if(
      [this](const lb::Unverified& use, bool finished) { return is_verified(use, finished); });
  probes_.hold().drop_harmless_calls();
  if (!awaits_catalog()) loss_.dismiss();
  if (!has_lookups()) sequences_.on_lookups_done(core_.connections.primary());
}

bool SideEffectTracker::is_verified(const lb::Unverified& use, bool finished) {
  using enum lb::Verification;
  lb::Verified verdict = client_.services.resolver.verify(use, core_.parsing.id());
  // The definition of a temporary table was examined when the session created it.
  if (verdict.effect == Unknown && is_one_of(use.use, lb::NameUse::Read, lb::NameUse::Written) &&
      (use.name.schema.empty() || use.name.schema == "pg_temp") &&
      pins_.is_temp_table(use.name.name))
    verdict = {.effect = Harmless, .code = CodeEffects::of(Effect::CallsNextval)};
  // The object was dropped after its use, so its effects stay unknown.
  if (verdict.absent && core_.transaction.idle() && core_.exchange.idle() &&
      !names_.look_up_again(use))
    verdict = {.effect = Opaque, .absent = true, .code = absent_code(use)};
  if (verdict.effect == Unknown) return false;
  core_.connections.custom_settings().add(verdict.code.custom());
  if (verdict.code.has(Effect::CallsNextval)) sequences_.set_confirmed(true);
  ran_excused_code_ |= verdict.code.has(Effect::Excused);
  found_write_ |= verdict.writes || verdict.effect == Opaque;
  if (verdict.effect != Opaque) return true;
  if (!pins_.has(Pin::Code))
    client_.write_log(log::Level::Debug1, "\"{}\" may have changed the session: {}", use.name.name,
                      verdict.absent ? "it is not in the catalog" : "it runs code");
  // Its transaction is over, and the client may send nothing more.
  if (finished && core_.transaction.idle() && verdict.code.has(Effect::RunsDdl)) {
    changes_.recheck_catalog();
    client_.services.access.invalidate_soon();
    verdict.code.remove(Effect::RunsDdl);
  }
  add_code(verdict.code);
  probes_.hold().note_cause(use, verdict.code);
  if (verdict.code.has(Effect::ChangesSession)) loss_.confirm();
  // It stays even if the current exchange turns out to have run nothing.
  for (Checkpoint* saved : {finished ? &before_ : &before_scan_, &before_scan_}) {
    saved->pins.add(Pin::Code);
    saved->code |= verdict.code.bits();
  }
  return true;
}

void SideEffectTracker::on_command_tag(std::string_view tag, const Exchange::Completion& done) {
  using enum StatementKind;
  const bool is_control =
      done.statement != nullptr && is_one_of(done.statement->kind, Begin, Set, Savepoint, Release);
  if (!is_control && tag != "COMMIT") changes_.on_command_tag(tag);
  if (!done.unparsed) return;
  if (done.statement != nullptr && lb::tag_may_change_catalog(tag)) changes_.add(std::nullopt);
  if (tag != "PREPARE" && !tag.starts_with("DEALLOCATE")) return;
  pins_.add(Pin::Prepared);
  sql_prepared_ = true;
  probes_.request();
}

// The effects of later statements are already recorded, so only the last one can remove a pin.
void SideEffectTracker::on_completed(Backend& backend, const Exchange::Completion& done) {
  using enum StatementKind;
  const parser::Statement& statement = *done.statement;
  if (statement.kind != Commit) probes_.on_statement_end(makes_lasting_temp(statement));
  if (statement.kind == Discard) on_discard(backend, done);
  if (statement.kind == Commit) on_commit();
  saved_.on_completed(statement);
  if (statement.kind == Commit && (statement.transaction.chain || !done.is_last()))
    changes_.on_early_commit();
  if (statement.needs_unused_database) {
    changes_.on_database_changed(statement.identifier);
    client_.services.cluster.end_recall(statement.identifier);
  }
  if (statement.kind == Listen && !listen_.is_shared(statement.identifier)) pins_.add(Pin::Listen);
  if (!statement.all) return;
  // UNLISTEN takes effect only if its transaction commits, so only the probe removes its pin.
  if (statement.kind == CloseCursor && core_.transaction.idle() && done.is_last())
    pins_.remove(Pin::Cursor, Pin::HoldCursor);
  if (statement.kind == Deallocate) {
    pins_.remove(Pin::Prepared);
    sql_prepared_ = false;
  }
}

void SideEffectTracker::on_discard(Backend& backend, const Exchange::Completion& done) {
  const parser::Statement& statement = *done.statement;
  if (statement.all || statement.identifier == "sequences") {
    backend.drawn_by = 0;
    sequences_.reset();
  }
  if (statement.identifier == "temp" && core_.transaction.idle() && pins_.knows_temp_names() &&
      done.is_last())
    pins_.remove(Pin::Temporary);
  if (!statement.all) return;
  forget_code();
  pins_ = {};
  core_.locked_since.reset();
  sql_prepared_ = false;
  loss_.dismiss();
  names_.clear();
  isolation_ = {client_.login->unusual_isolation, client_.login->serializable_default};
  for (const Exchange::Running& later : done.running.subspan(1)) {
    if (later.facts != nullptr) add(core_.parsing.resolve(later.facts).effects);
  }
}

void SideEffectTracker::on_execution_error() {
  if (!pins_.added_since(before_.pins, Pin::Code) || !code_.has(Effect::ChangesSession)) return;
  pins_.add(Pin::Prepared);
  probes_.request();
}

void SideEffectTracker::publish() {
  changes_.publish(names_.has_unknown_function());
}

void SideEffectTracker::on_ready(Backend& backend, bool settings_changed) {
  const bool last = core_.exchange.replies().exchanges() == 0;
  const bool nothing_ran =
      core_.exchange.idle() && core_.exchange.failed() && !core_.exchange.completed_any();
  if (core_.exchange.failed()) probes_.on_statement_end(false);
  if (nothing_ran) {
    roll_back(before_);
    names_.drop_running();
    if (core_.exchange.failure() == Exchange::Failure::InText)
      sequences_.on_rejected(backend, awaits_catalog());
    if (!has_lookups()) sequences_.on_lookups_done(&backend);
  }
  // The probe that confirms the lock may have to wait for a lookup.
  if (pins_.has(Pin::Locks) && !core_.locked_since) core_.locked_since = client_.now();
  if (core_.transaction.idle()) {
    on_commit();
    ran_excused_code_ &= !core_.exchange.idle();
    if (!pins_.has(Pin::HoldCursor)) pins_.remove(Pin::Cursor);
    changes_.on_transaction_end();
  }
  if (settings_changed || path_may_change_) core_.parsing.refresh();
  if (core_.exchange.idle()) path_may_change_ = false;
  if (!last) return;
  if (!core_.exchange.idle()) before_ = checkpoint(); // an unfinished batch follows

  update_isolation();
  if (!names_.finish_running()) on_too_many_names();
}

void SideEffectTracker::on_settings_changed() {
  update_isolation();
  core_.parsing.refresh();
}

// Possible only between transactions, with all effects known.
void SideEffectTracker::update_isolation() {
  if (!core_.transaction.idle() || pins_.has(Pin::Code) || awaits_catalog()) return;
  isolation_ = isolation_defaults(*client_.login, core_.state);
}

void SideEffectTracker::on_commit() {
  loss_.on_commit(pins_.has(Pin::Code, Pin::Temporary) || names_.has_unknown_function());
}

void SideEffectTracker::on_primary_lost(bool rolled_back) {
  if (rolled_back && !loss_.has_committed_unknown()) {
    pins_.remove(Pin::Code, Pin::Temporary);
    names_.clear();
    forget_code();
  }
  verify_names();
  if (names_.has_unknown_function()) add_code(CodeEffects::probed());
  if (!code_.has(Effect::ChangesSession)) pins_.remove(Pin::Code);
  if (awaits_catalog()) loss_.suspect();
}

void SideEffectTracker::on_exchange_lost() {
  publish();
  pins_.remove(Pin::Cursor);
  names_.drop_running();
  verify_names();
  on_settings_changed();
}

void SideEffectTracker::taint() {
  Backend* primary = core_.connections.primary();
  if (primary == nullptr) return;
  if (code_.has(Effect::OutlivesReset)) {
    primary->taint(CloseCause::UnknownState);
  } else if (names_.has_unknown_function()) {
    primary->taint(CloseCause::Interrupted);
  }
  primary->needs_reset |=
      client_.shares_connections() && code_.has(Effect::NeedsReset, Effect::UnknownParameters);
}

void SideEffectTracker::forget_code() {
  if (!code_.none() || has_lookups()) {
    taint();
    if (names_.has_unknown_function()) changes_.recheck_catalog(); // its lookup will not be awaited
    code_ = {};
  }
  names_.reset_lookups();
  probes_.clear();
  pins_.set_code_reason(Pin::Code);
}

// Returns the names that only the session's own connection can look up. An object that the catalog
// cannot know, such as a temporary table made by code, needs a probe instead.
std::vector<lb::Missing> SideEffectTracker::own_lookups(bool has_connection) {
  if (!client_.shares_connections()) { // no other client waits for a dedicated connection
    if (!has_connection || !names_.needs_own_lookup()) return {};
    verify_names();
    return names_.missing();
  }
  if (!has_connection) on_lookup_failed();
  verify_names();
  UnverifiedNames::Unanswered unanswered = names_.take_unanswered();
  for (const auto& [use, code] : unanswered.given_up) {
    add_code(code);
    probes_.hold().note_cause(use, code);
  }
  if (!unanswered.given_up.empty()) {
    sequences_.set_confirmed(true);
    verify_names();
  }
  return std::move(unanswered.to_look_up);
}

SideEffectTracker::Probe SideEffectTracker::next_probe() {
  const Backend* primary = core_.connections.primary();
  const bool usable = primary != nullptr && primary->alive() && primary->status == 'I' &&
                      !client_.identity.is_replication();
  if (awaits_catalog()) {
    // All sessions share the result, and a standby's catalog may be outdated.
    if (auto names = own_lookups(usable && client_.is_writable(*primary)); !names.empty())
      return {ProbeKind::Catalog, std::move(names)};
  }
  if (has_lookups()) return {};
  sequences_.between_transactions(primary);
  const bool ran_code = pins_.has(Pin::Code);
  if (ran_code && usable) taint();
  if (const auto kind = probes_.next(usable, sql_prepared_)) return {*kind};
  forget_code();
  if (ran_code) update_isolation();
  return {};
}

bool SideEffectTracker::has_uncertain_pin() const {
  if (!client_.shares_connections() || core_.connections.empty() || has_lookups() ||
      sequences_.awaits_read())
    return false;
  return probes_.hold().state() == Hold::Uncertain || pin(false) == Pin::Sequences;
}

void SideEffectTracker::on_findings(const Findings& findings) {
  if (findings.session_locks != core_.locked_since.has_value())
    core_.locked_since = findings.session_locks ? std::optional(client_.now()) : std::nullopt;
  sql_prepared_ |= !findings.prepared.empty(); // later probes must ask for them too
  if (!probes_.on_findings(findings)) return;
  if (probes_.hold().state() == Hold::GivingWay) on_pin_given_up(findings.parameters);
  forget_code();
  on_settings_changed();
}

void SideEffectTracker::on_pin_given_up(std::span<const SessionState::Found> saved) {
  if (code_.has(Effect::UnknownParameters) && client_.config().pin_computed_settings)
    saved_.keep_only(saved);
}

std::optional<Error> SideEffectTracker::check_lost_settings(const Batch& batch,
                                                            const RoutePlan& plan) const {
  if (saved_.has_all()) return std::nullopt;
  // Code that runs again may set the parameter again, on the connection that the session keeps.
  const auto may_set_any = [](const Resolution& text) {
    return text.effects.code.has(Effect::UnknownParameters);
  };
  if (code_.has(Effect::UnknownParameters) || plan.any_text(may_set_any)) return std::nullopt;
  return saved_.check(batch, plan, core_.connections.custom_settings().so_far().set,
                      core_.state.has_local());
}

void SideEffectTracker::save(SessionSnapshot& snapshot) const {
  sequences_.save(snapshot);
  saved_.save(snapshot);
  snapshot.has_converted = core_.connections.custom_settings().has_converted;
}

void SideEffectTracker::restore(const SessionSnapshot& snapshot) {
  sequences_.restore(snapshot);
  saved_.restore(snapshot);
  core_.connections.custom_settings().has_converted = snapshot.has_converted;
}

void SideEffectTracker::save(CarriedEffects& carried) const {
  carried.pins = pins_;
  carried.locked_since = core_.locked_since;
  carried.code = code_.bits();
  carried.code_parameters = code_.parameters();
  carried.unverified = names_.finished();
  carried.has_unusual_isolation = isolation_.unusual;
  carried.is_serializable = isolation_.serializable;
  carried.used_sql_prepare = sql_prepared_;
  probes_.save(carried);
  sequences_.save(carried);
}

void SideEffectTracker::restore(CarriedEffects carried) {
  pins_ = std::move(carried.pins);
  core_.locked_since = carried.locked_since;
  for (const std::string& name : carried.code_parameters) code_.add_parameter(name);
  code_.restore(carried.code);
  if (!names_.add_running(carried.unverified) || !names_.finish_running()) on_too_many_names();
  isolation_ = {carried.has_unusual_isolation, carried.is_serializable};
  sql_prepared_ = carried.used_sql_prepare;
  probes_.restore(carried);
  sequences_.restore(carried);
  on_commit();
}

void SideEffectTracker::on_probe_failed() {
  if (!probes_.on_failure()) return;
  on_pin_given_up({});
  forget_code();
  on_settings_changed();
}

} // namespace weir::child
