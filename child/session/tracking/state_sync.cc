#include "child/session/tracking/state_sync.h"

#include "child/state/driver_settings.h"
#include "child/state/overruled_state.h"
#include "child/state/replay_messages.h"
#include "common/base/ascii.h"
#include "common/base/sqlstate.h"

namespace weir::child {
namespace {

Replay with_baseline(Backend& backend, Replay replay) {
  if (backend.baseline.kind == Baseline::Kind::Login) return replay;
  backend.baseline.apply_to(replay);
  // These also remove what the baseline does not know, such as temporary tables. The pool keeps a
  // connection with unknown settings only if its baseline is complete.
  const bool is_complete = backend.applied == Backend::kAsImage && backend.image == unknown_image();
  backend.needs_reset |= (replay.reset_all && !is_complete) || replay.discard_all;
  return replay;
}

SetupQueryPtr replay_query(Backend& backend, const Replay& replay, SetupQuery::Handler handler) {
  ReplayMessages messages = replay_messages(with_baseline(backend, replay));
  if (messages.ready == 0) return nullptr;
  if (messages.discards) backend.forget_statements();
  return setup_messages(backend, std::move(messages.bytes), std::move(handler), messages.ready);
}

// `bytes` begin with an ErrorResponse. The result is empty if only a part of that has arrived.
Error refusal_in(Bytes bytes) {
  const std::size_t size = wire::peek_frame(wire::Direction::FromServer, bytes).total();
  const auto fields =
      size <= bytes.size() ? wire::parse_error_fields(bytes.subspan(5, size - 5)) : std::nullopt;
  return fields ? fields->to_error() : Error();
}

// False for what drivers send to clean up a connection.
bool may_use_settings(const parser::Statement& statement) {
  using enum parser::StatementKind;
  const bool only_unlocks = statement.relations.empty() && statement.functions.size() == 1 &&
                            statement.functions[0].name == "pg_advisory_unlock_all";
  return !only_unlocks &&
         !is_one_of(statement.kind, Empty, Set, Reset, Discard, Begin, Commit, Rollback, Savepoint,
                    Release, RollbackTo, CloseCursor, Unlisten, Deallocate);
}

bool is_used_after_reset(const Batch& batch, const std::string& parameter) {
  bool is_reset = false;
  return batch.any_executed([&](const parser::Statement& statement) {
    if (is_reset && may_use_settings(statement)) return true;
    is_reset |= statement.kind == parser::StatementKind::Discard && statement.all;
    for (const parser::SetChange& change : statement.sets) {
      if (change.parameter.empty() ? !is_identity(parameter) : change.parameter == parameter)
        is_reset = change.to_default || change.action != parser::SetAction::Value;
    }
    return false;
  });
}

PreludeCommit commit_for_read(const Backend& backend, const Batch& batch) {
  if (batch.extended()) return PreludeCommit::WithBatch;
  // From that version on, a Query does not end the transaction that an Execute has begun.
  constexpr long kFirstWithPipelineBlocks = 18;
  const auto version = backend.parameters.find("server_version");
  const bool query_commits =
      version != backend.parameters.end() &&
      std::strtol(version->second.c_str(), nullptr, 10) < kFirstWithPipelineBlocks;
  // Applications compare it with now() to find out whether a transaction is open.
  const bool sees_start = batch.any_executed([](const parser::Statement& statement) {
    return std::ranges::any_of(statement.functions,
                               [](const auto& one) { return one.name == "statement_timestamp"; });
  });
  return query_commits && !sees_start ? PreludeCommit::WithBatch : PreludeCommit::BeforeBatch;
}

} // namespace

void StateSync::update_image() {
  image_ = client_.services.backends.images().intern(core_.state.image());
  image_version_ = core_.state.version();
  trusts_defaults_until_ = {};
}

Replay StateSync::missing(const Backend& backend) {
  if (backend.applied == wanted_version()) return {};
  if (backend.applied != Backend::kAsImage)
    return core_.state.difference(backend.applied, before_begin());
  const StateImagePtr wanted =
      before_begin() && core_.state.has_uncommitted()
          ? client_.services.backends.images().intern(core_.state.image(true))
          : image();
  return difference(backend.image.get(), wanted.get());
}

bool StateSync::allows_prelude(const Backend& backend) const {
  const bool dispensable =
      backend.applied == Backend::kAsImage || backend.applied == 0 || !client_.is_home(backend);
  return dispensable && fallback_ == Fallback::None && !client_.identity.is_replication() &&
         core_.parameters.knows_defaults(backend) && prelude_refused_ != core_.state.version();
}

Replay StateSync::prelude_for(const Backend& backend, bool discard_sequences) {
  if (!allows_prelude(backend)) return {};
  Replay replay = missing(backend);
  if (replay.discard_all) return {};
  if (discard_sequences) replay.statements.emplace_back("DISCARD SEQUENCES");
  return replay;
}

void StateSync::start_prelude(Backend& backend, Replay replay) {
  prelude_ = std::make_unique<Prelude>(Prelude{
      prelude_messages(with_baseline(backend, std::move(replay)), PreludeCommit::BeforeBatch)});
  backend.applied = wanted_version();
  backend.prepared.erase(std::string());
}

// Another client's setting can stay if it has the value that this client knows as the default.
// But it hides a new default in postgresql.conf, which only a RESET shows. The other direction
// cannot be left out: that client's statement would get the new default before any report of it.
std::optional<StateImage> StateSync::image_with_repeats(const Backend& backend) {
  constexpr std::chrono::seconds kResetEvery{1};
  const auto is_default = [&](std::string_view name) {
    const auto reported = backend.parameters.find(name);
    return reported != backend.parameters.end() && reported->second == core_.parameters.value(name);
  };
  auto repeating = with_repeated_defaults(backend.image.get(), image().get(), is_default);
  if (!repeating || client_.now() < trusts_defaults_until_) return repeating;
  trusts_defaults_until_ = client_.now() + kResetEvery;
  return std::nullopt;
}

bool StateSync::set_up_read(Backend& backend, const Batch& batch) {
  const bool has_only_image =
      backend.applied == Backend::kAsImage && backend.baseline.kind == Baseline::Kind::Login;
  const bool is_released_next = client_.shares_connections() && core_.transaction.idle() &&
                                batch.complete() && !batch.more_follows;
  if (!has_only_image || !is_released_next || !allows_prelude(backend) ||
      !differ_only_in_driver_settings(backend.image.get(), image().get()))
    return false;
  std::optional<StateImage> repeating = image_with_repeats(backend);
  const Replay replay = difference(backend.image.get(), repeating ? &*repeating : image().get());
  if (replay.empty()) return repeating.has_value();
  prelude_ =
      std::make_unique<Prelude>(Prelude{prelude_messages(replay, commit_for_read(backend, batch))});
  backend.image = image();
  if (repeating) backend.image = client_.services.backends.images().intern(*std::move(repeating));
  backend.prepared.erase(std::string());
  return true;
}

void StateSync::add_guard(Guard guard) {
  if (!in_prelude()) prelude_ = std::make_unique<Prelude>(Prelude{{}, PreludeAnswers(0)});
  const std::size_t later_closes = prelude_->answers.closes_left();
  prelude_->messages.insert(0, guard.messages);
  prelude_->answers = PreludeAnswers(guard.closes + later_closes);
  prelude_->guards.push_back({std::move(guard.done), later_closes});
}

PreludeAnswers::Step StateSync::read_prelude(Backend& backend, Bytes bytes) {
  Prelude& prelude = *prelude_;
  const PreludeAnswers::Step step = prelude.answers.read(bytes, backend.parameters);
  auto& guards = prelude.guards;
  for (; !guards.empty() && prelude.answers.closes_left() <= guards.back().later_closes;
       guards.pop_back())
    guards.back().done(nullptr, prelude.answers.first_row());
  if (step.outcome == PreludeAnswers::Outcome::Done) drop_prelude();
  if (step.outcome != PreludeAnswers::Outcome::Refused) return step;
  if (guards.empty()) {
    prelude_refused_ = core_.state.version();
  } else if (!prelude.cancelled) {
    const Error error = refusal_in(bytes.subspan(step.taken));
    guards.back().done(&error, {});
  }
  return step;
}

SetupQueryPtr StateSync::replay(Backend& backend, const Batch& batch) {
  if (backend.status != 'I') return nullptr;
  if (fallback_ >= Fallback::ReplayRest) return replay_rest(backend, batch);
  if (backend.applied != wanted_version() && (before_begin() || !is_current(backend))) {
    if (auto query = replay_missing(backend, batch)) return query;
  }
  backend.applied = wanted_version();
  if (!core_.parameters.knows_defaults(backend)) core_.parameters.report_all(backend);
  return nullptr;
}

SetupQueryPtr StateSync::replay_missing(Backend& backend, const Batch& batch) {
  const Replay replay = missing(backend);
  if (replay.empty()) return nullptr;
  return replay_query(backend, replay, [this, &backend, &batch](InternalResult& result) {
    if (result.error) return on_refused(backend, batch, *result.error);
    backend.applied = wanted_version();
    if (before_begin()) return SetupOutcome::Continue; // the transaction may change them again
    for (const auto& [name, value] : result.parameters)
      core_.parameters.report(backend, name, value);
    return SetupOutcome::Continue;
  });
}

SetupOutcome StateSync::on_refused(const Backend& backend, const Batch& batch, Error& error) {
  const bool unopened = core_.transaction.node() < 0;
  if (!client_.is_last_resort(backend) && (unopened || core_.attempt.aside())) {
    client_.write_log(log::Level::Info,
                      "could not restore the session state on node {}; trying another node: {}",
                      backend.node(), error.one_line());
    return SetupOutcome::SkipNode;
  }
  // For example temp_buffers, after an earlier client used a temporary table.
  if (unopened && error.sqlstate == sqlstate::kInvalidParameterValue && backend.uses > 1 &&
      effects_.pins().survives_reconnect())
    return SetupOutcome::Reconnect;
  if (unopened && fallback_ == Fallback::None && batch.complete()) {
    const StatementList statements = statements_of(batch);
    if (!overruled_by(statements).none()) fallback_ = Fallback::ReplayRest;
    if (statements.size() == 1 && is_begin(*statements[0]) &&
        statements[0]->transaction == parser::TransactionModes{})
      fallback_ = Fallback::DeferBegin;
    if (fallback_ != Fallback::None) return SetupOutcome::Continue;
  }
  if (error.hint.empty())
    error.hint =
        "The session set this value earlier, and the server no longer accepts it. RESET the parameter, set another value, or run DISCARD ALL.";
  return SetupOutcome::Refuse;
}

SetupQueryPtr StateSync::replay_rest(Backend& backend, const Batch& batch) {
  if (fallback_ == Fallback::RestReplayed && backend.applied == rest_version_) return nullptr;
  const OverruledState overruled = overruled_by(statements_of(batch));
  const StateVersion applied = backend.applied == Backend::kAsImage ? 0 : backend.applied;
  return replay_query(backend, core_.state.without(overruled, applied, before_begin()),
                      [this, &backend, overruled](InternalResult& result) {
                        if (result.error) return SetupOutcome::Refuse;
                        backend.applied = rest_version_ = core_.state.version();
                        fallback_ = Fallback::RestReplayed;
                        core_.state.leave_out(overruled);
                        return SetupOutcome::Continue;
                      });
}

bool StateSync::resets_startup(const RoutePlan& plan) const {
  return plan.any_statement(
      [this](auto& statement) { return core_.state.takes_back_startup(statement); });
}

bool StateSync::resets_startup_midway(const Batch& batch) const {
  bool reset = false;
  return batch.any_executed([&](const parser::Statement& statement) {
    // set_config() returns the new value itself.
    return std::exchange(reset, core_.state.takes_back_startup(statement)) ||
           (reset && statement.kind == parser::StatementKind::Select);
  });
}

std::string_view StateSync::startup_lost_midway(const Batch& batch) const {
  for (const auto& startup : core_.state.startup_parameters()) {
    const std::string& name = startup.first;
    // A prefix, because drivers send only the first half of DateStyle.
    const auto is_default = [&](const auto& reported) {
      return lower(reported.first) == name &&
             lower(reported.second).starts_with(lower(startup.second));
    };
    const bool affects_results = name != "application_name";
    if (affects_results && std::ranges::none_of(client_.login->parameters, is_default) &&
        is_used_after_reset(batch, name))
      return name;
  }
  return {};
}

std::string StateSync::baseline_lost_midway(const Batch& batch) const {
  const FactsPtr query = client_.services.resolver.facts(client_.route().connect_query);
  for (const parser::Statement& statement : query->facts.statements) {
    for (const parser::SetChange& change : statement.sets) {
      const bool affects_results =
          change.action == parser::SetAction::Value && change.parameter != "application_name";
      if (affects_results && is_used_after_reset(batch, change.parameter)) return change.parameter;
    }
  }
  return {};
}

SetupQueryPtr StateSync::restore_startup(Backend& backend, std::function<void()> done) {
  std::string messages;
  SessionState::Parameters lost = core_.state.owed_startup();
  if (std::exchange(backend.owes_baseline, false))
    std::ranges::move(backend.baseline.in_effect(core_.state), std::back_inserter(lost));
  if (core_.state.before_queries()) { // a SELECT would rule out SET TRANSACTION
    SessionState::Parameters owed = lost;
    std::erase_if(owed,
                  [this](const auto& parameter) { return core_.state.has_set(parameter.first); });
    messages = restore_by_set(owed, core_.state.owed_local());
  }
  if (messages.empty()) messages = restore_messages(lost, core_.state.owed_local());
  auto query = setup_messages(backend, std::move(messages),
                              [this, &backend, done = std::move(done)](InternalResult& result) {
                                if (result.error && !result.lost)
                                  client_.write_log(log::Level::Warning,
                                                    "could not restore the startup parameters: {}",
                                                    result.error->one_line());
                                core_.state.startup_restored();
                                if (!result.lost) core_.parameters.report_all(backend);
                                done();
                                return SetupOutcome::Release;
                              });
  query->handles_loss = true;
  return query;
}

} // namespace weir::child
