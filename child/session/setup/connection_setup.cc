#include "child/session/setup/connection_setup.h"

#include "child/session/prepared/type_check.h"
#include "child/session/tracking/plan_effects.h"
#include "common/base/sqlstate.h"
#include "common/wire/encode.h"

namespace weir::child {
namespace {

SetupQueryPtr discard_sequences(Backend& backend) {
  return setup_sql(backend, "DISCARD SEQUENCES", [&backend](InternalResult& result) {
    if (result.error) return SetupOutcome::Refuse;
    backend.drawn_by = 0;
    return SetupOutcome::Continue;
  });
}

void add_setup_statement(std::string& messages, std::string_view sql) {
  constexpr std::string_view kName = "pgweir_discard";
  wire::encode_close(messages, 'S', kName); // an error may have left it
  encode_named_run(messages, kName, sql);
}

// Each of two servers sees only a part of the transaction's activity. pgweir enforces the limit.
constexpr std::string_view kLiftIdleTimeout = "SET LOCAL idle_in_transaction_session_timeout = 0";

// The statements of SessionState::block() that change settings.
std::vector<std::string> settings_of_block(const std::vector<std::string>& block) {
  static constexpr std::string_view kOthers[] = {"BEGIN",   "COMMIT",          "SAVEPOINT",
                                                 "RELEASE", "SET TRANSACTION", "SELECT 1"};
  std::vector<std::string> settings;
  for (const std::string& sql : block) {
    if (std::ranges::none_of(kOthers, [&](auto start) { return sql.starts_with(start); }))
      settings.push_back(sql);
  }
  return settings;
}

} // namespace

SetupQueryPtr ConnectionSetup::next_query(Backend& backend, const Batch& batch,
                                          const RoutePlan& plan) {
  // A guard would come after the BEGIN, and rule out SET TRANSACTION.
  if (core_.transaction.deferred() && !opens_with_batch(batch)) definitions.forgo_guard();
  SetupQueryPtr query = next_round_trip(backend, batch, plan);
  if (query == nullptr && core_.attempt.node() == backend.node())
    definitions.add_guard(backend, batch, plan);
  return query;
}

SetupQueryPtr ConnectionSetup::next_round_trip(Backend& backend, const Batch& batch,
                                               const RoutePlan& plan) {
  // This comes first, because the other steps would take a snapshot in the anchor or abort it.
  if (&backend == core_.anchor()) {
    if (!core_.transaction.idle()) return move_transaction(backend, batch);
    core_.transaction.start_over(); // the batch has its own BEGIN
  }
  if (auto query = anchor.adjust_idle_timeout(backend, batch)) return query;
  // A transaction that has its snapshot cannot move, so a check could change nothing.
  if (!core_.transaction.ties().has_snapshot()) {
    if (auto query = definitions.next_query(backend, batch, plan);
        query || core_.attempt.node() < 0)
      return query;
  }
  drop_copies_with_other_columns(backend, batch);
  if (auto query = catch_up(backend, batch, plan)) return query;
  if (auto query = preparer_.read_settings(backend)) return query;
  if (auto query = preparer_.prepare(backend, batch, plan);
      query || core_.attempt.node() != backend.node())
    return query;
  if (backend.status != 'E' && effects_.sequences().must_discard(backend, batch, plan))
    return discard_sequences(backend);
  if (core_.transaction.idle())
    return listen_.active() ? listen_.show_channels(backend, plan) : nullptr;
  if (backend.node() == core_.transaction.node() || core_.attempt.aside() ||
      opens_with_batch(batch))
    return nullptr;
  return move_transaction(backend, batch);
}

SetupQueryPtr ConnectionSetup::open_anchor(Backend& primary, const Batch& batch,
                                           const RoutePlan& plan) {
  if (!core_.transaction.on_primary() && core_.anchor() == nullptr) {
    if (auto query = check_role(primary)) return query;
    if (auto query = sync_.replay(primary, batch)) return query;
  }
  return anchor.open(primary, batch, plan);
}

SetupQueryPtr ConnectionSetup::move_transaction(Backend& backend, const Batch& batch) {
  if (core_.transaction.node() < 0 || core_.transaction.can_move())
    return open_transaction(backend, batch);
  core_.attempt.use(core_.transaction.node()); // the standby will refuse what it cannot do
  return nullptr;
}

// Removes what earlier users have left on the connection, and applies the session's settings.
SetupQueryPtr ConnectionSetup::catch_up(Backend& backend, const Batch& batch,
                                        const RoutePlan& plan) {
  const bool in_transaction = backend.node() == core_.transaction.node();
  if (!in_transaction && backend.status == 'T' &&
      backend.node() == core_.transaction.ties().node()) {
    if (auto query = update_tied_standby(backend)) return query;
  }
  if (!in_transaction && backend.status != 'I') return roll_back_abandoned();
  if (must_discard_plans(backend, plan)) return discard_plans(backend);
  if (in_transaction) return nullptr;
  // A transaction that took the new primary for a standby would lack an anchor, and could not
  // write.
  const bool is_single_read =
      core_.attempt.is_read() && core_.transaction.idle() && !batch.any_executed(is_begin);
  if (auto query = is_single_read ? nullptr : check_role(backend)) return query;
  plan_prelude(backend, batch, plan);
  return sync_.replay(backend, batch);
}

bool ConnectionSetup::must_discard_plans(const Backend& backend, const RoutePlan& plan) const {
  if (backend.uses <= 1 || plans_discarded_on_ == backend.serial || backend.status == 'E')
    return false;
  // PostgreSQL plans cached statements again only when a connection gets its first temporary
  // object. On a reused connection they would keep using the table that a temporary one hides.
  if (may_hide_relation(core_, plan)) return true;
  // A plan, also one inside a function, may contain another client's setting.
  const auto may_fold = [this](const Resolution& text) {
    return text.resolved.code.has(parser::Effect::FoldsSetting) ||
           (!text.resolved.missing.empty() && client_.services.resolver.has_seen_folding());
  };
  return client_.shares_connections() && plan.any_text(may_fold);
}

SetupQueryPtr ConnectionSetup::discard_plans(Backend& backend) {
  std::string messages;
  add_setup_statement(messages, "DISCARD PLANS");
  return setup_named(backend, std::move(messages), [this, &backend](InternalResult& result) {
    if (result.error) return SetupOutcome::Refuse;
    plans_discarded_on_ = backend.serial;
    return SetupOutcome::Continue;
  });
}

// The health checks call the node the primary, but it last reported being a standby. Any reply
// carries its current role.
SetupQueryPtr ConnectionSetup::check_role(Backend& backend) {
  if (client_.is_home(backend) || !client_.services.cluster.knows_roles() ||
      client_.node(backend.node()).always_primary)
    return nullptr;
  if (client_.is_primary(backend)) {
    // All nodes are standbys, and none is expected to become writable.
    if (client_.node(backend.node()).role == shmem::NodeRole::Standby) return nullptr;
  } else {
    // The node was assumed to be the primary until this connection reported its role. Or it was the
    // primary until its address moved, while the batch waited for this connection.
    const bool has_lost_role =
        shmem::has_client_roles(client_.nodes()) || client_.nodes().primary >= 0;
    const bool wants_primary =
        core_.attempt.target().scope == lb::Scope::Primary && !core_.attempt.tied();
    if (!wants_primary || !has_lost_role) return nullptr;
  }
  return setup_sql(backend, "", [this, &backend](InternalResult&) {
    core_.attempt.choose_again();
    if (client_.is_writable(backend) || !client_.is_primary(backend)) return SetupOutcome::Continue;
    client_.services.cluster.suspect(backend.node());
    return SetupOutcome::AwaitPrimary;
  });
}

// A prelude is possible only if no other step needs a round trip.
void ConnectionSetup::plan_prelude(Backend& backend, const Batch& batch, const RoutePlan& plan) {
  if (!batch.complete() || backend.status != 'I' || listen_.active()) return;
  const bool sequences = effects_.sequences().must_discard(backend, batch, plan);
  if (core_.transaction.idle() ? !sequences && sync_.is_current(backend) : !opens_with_batch(batch))
    return;
  Replay replay = sync_.prelude_for(backend, sequences);
  if (replay.empty() || !preparer_.has_statements(backend, batch, plan)) return;
  sync_.start_prelude(backend, std::move(replay));
  if (sequences) backend.drawn_by = 0;
}

bool ConnectionSetup::set_up_read(Backend& backend, const Batch& batch) {
  return !listen_.active() && preparer_.has_statements(backend, batch, kNoPlan) &&
         sync_.set_up_read(backend, batch);
}

// BatchSender can put the deferred BEGIN into the batch's write.
bool ConnectionSetup::opens_with_batch(const Batch& batch) const {
  using enum parser::StatementKind;
  if (!core_.transaction.deferred() || !batch.complete() || abandoned() != nullptr) return false;
  if (batch.kind != Batch::Kind::Simple) return batch.extended();
  // A Query may then need a Sync behind it, which COPY FROM STDIN would swallow.
  return !batch.items.front().facts->facts.statements.empty() &&
         !batch.any_executed(
             [](auto& statement) { return is_one_of(statement.kind, Unknown, CopyOther); });
}

// A lost transaction is opened only to be rolled back, so any error will do.
static bool has_failed_as_intended(const Transaction& transaction, const Error& error) {
  return transaction.lost() || error.sqlstate == sqlstate::kInvalidSavepoint;
}

SetupQueryPtr ConnectionSetup::open_transaction(Backend& backend, const Batch& batch) {
  // A failed transaction must fail there too, so that ROLLBACK TO and AND CHAIN keep their meaning.
  const bool failed = core_.transaction.status() == 'E';
  const bool takes_snapshot = client_.is_writable(backend) && visibility_.is_due(batch);
  std::string messages;
  int count = 0;
  const auto add = [&](std::string_view sql) {
    wire::encode_query(messages, sql);
    ++count;
  };
  std::ranges::for_each(&backend == core_.anchor() ? anchor.continuation() : core_.state.block(),
                        add);
  if (lifts_idle_timeout()) add(kLiftIdleTimeout);
  if (failed) add("ROLLBACK TO SAVEPOINT \"this one does not exist\"");
  if (takes_snapshot) std::ranges::for_each(VisibilityWait::snapshot_statements(), add);
  if (count == 0) add("");
  const auto opened = [this, &backend, failed, takes_snapshot](InternalResult& result) {
    const bool is_open = !result.error || (takes_snapshot && result.status == 'T') ||
                         (failed && has_failed_as_intended(core_.transaction, *result.error));
    if (!is_open) {
      if (client_.is_last_resort(backend)) return SetupOutcome::Disconnect;
      client_.write_log(log::Level::Info,
                        "could not start the transaction on node {}; trying another node: {}",
                        backend.node(), result.error->one_line());
      return SetupOutcome::SkipNode;
    }
    on_opened(backend);
    if (takes_snapshot) visibility_.on_snapshot(result);
    // VisibilityWait rolls the standby back with its own query.
    return takes_snapshot && !core_.transaction.ties().any() ? SetupOutcome::Continue
                                                             : SetupOutcome::Moved;
  };
  auto query = setup_messages(backend, std::move(messages), opened, count);
  if (takes_snapshot) query->companion = visibility_.query_recent_commits(backend);
  return query;
}

void ConnectionSetup::on_opened(Backend& backend) {
  backend.applied = core_.state.version();
  // Its copy of the transaction stays open, and will be rolled back.
  if (Backend* tied = core_.connections.at(core_.transaction.ties().node())) {
    tied->applied = core_.state.block_version();
    tied_settings_ = settings_of_block(core_.state.block());
  }
  if (&backend == core_.anchor()) anchor.on_continued();
  core_.transaction.open_on(backend.node(), client_.is_home(backend));
  core_.parameters.report_all(backend);
}

bool ConnectionSetup::lifts_idle_timeout() const {
  return core_.transaction.ties().node() >= 0 &&
         core_.server_timeouts().idle_in_transaction.count() > 0;
}

SetupQueryPtr ConnectionSetup::keep_tied_standby() const {
  Backend* tied =
      lifts_idle_timeout() ? core_.connections.at(core_.transaction.ties().node()) : nullptr;
  if (tied == nullptr || tied->status != 'T' || core_.connections.is_busy(*tied)) return nullptr;
  std::string messages;
  add_setup_statement(messages, kLiftIdleTimeout);
  return setup_named(*tied, std::move(messages));
}

// A fetch formats its rows with the current settings, such as client_encoding.
SetupQueryPtr ConnectionSetup::update_tied_standby(Backend& standby) {
  const std::vector<std::string> settings = settings_of_block(core_.state.block());
  const auto first_new = std::ranges::mismatch(settings, tied_settings_).in1;
  std::string messages;
  for (auto sql = first_new; sql != settings.end(); ++sql) add_setup_statement(messages, *sql);
  tied_settings_ = settings;
  if (messages.empty()) return nullptr;
  return setup_named(standby, std::move(messages), [](InternalResult& result) {
    return result.error ? SetupOutcome::Refuse : SetupOutcome::Continue;
  });
}

Backend* ConnectionSetup::abandoned() const {
  return core_.connections.find([this](Backend& one) {
    return one.status != 'I' && !core_.transaction.is_open_on(one.node(), one.serial) &&
           !core_.connections.is_busy(one);
  });
}

SetupQueryPtr ConnectionSetup::roll_back_abandoned() const {
  Backend* backend = abandoned();
  if (backend == nullptr) return nullptr;
  // A tied standby is rolled back late, when a chained transaction may have begun.
  backend->applied = std::min(backend->applied, core_.state.block_version());
  if (!client_.is_writable(*backend)) return setup_sql(*backend, "ROLLBACK");
  // The next batch waits, or a busy client would never give up its connection to the primary.
  auto query = setup_sql(*backend, "ROLLBACK", [](InternalResult& result) {
    return result.error && !result.lost ? SetupOutcome::Reconnect : SetupOutcome::Release;
  });
  query->handles_loss = true;
  return query;
}

bool ConnectionSetup::can_pipeline(const Backend& backend, const Batch& batch,
                                   const RoutePlan& plan) const {
  if (core_.state.leaves_out()) return false; // its settings must be replayed
  const bool after_sync = core_.exchange.replies().exchanges() > 0;
  return !preparer_.needs_idle_connection(backend, batch, plan, after_sync) &&
         !effects_.sequences().must_discard(backend, batch, plan) &&
         !must_discard_plans(backend, plan);
}

} // namespace weir::child
