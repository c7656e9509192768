#include "child/session/recovery/recovery.h"

#include <cctype>

#include "child/backend/access_cache.h"
#include "child/pool/leases.h"
#include "child/protocol/local_replies.h"
#include "child/protocol/pgbouncer_errors.h"
#include "child/protocol/retry.h"
#include "child/session/routing/admission.h"
#include "common/base/sqlstate.h"
#include "common/wire/encode.h"

namespace weir::child {
namespace {

bool runs_statement(Sent what) {
  return is_one_of(what, Sent::Execute, Sent::Query, Sent::FunctionCall);
}

// True if the message ends its exchange.
bool add_unanswered(Sent what, LostExchange& exchange) {
  if (what == Sent::Sync) return true;
  exchange.unanswered.push_back(what);
  exchange.asks = true;
  return is_one_of(what, Sent::Query, Sent::FunctionCall);
}

const std::string& cause_of_loss(const Backend& backend, const Error& error) {
  return backend.farewell.message.empty() ? error.message : backend.farewell.message;
}

// As in "Node 0". The server of a host= entry has no number.
std::string title_of(const Backend& backend) {
  std::string name = backend.name();
  name.front() = static_cast<char>(std::toupper(static_cast<unsigned char>(name.front())));
  return name;
}

// Drivers take class 08 as a broken connection (rule 68).
Error lost_error(bool is_in_doubt, const Backend& backend, const Error& error) {
  const std::string detail =
      fmt::format("{}: {}.", title_of(backend), cause_of_loss(backend, error));
  if (!is_in_doubt)
    return make_fatal(sqlstate::kConnectionFailure,
                      "server connection was lost; the request had no effect", detail,
                      "Retry the transaction.");
  return make_fatal(sqlstate::kConnectionFailure,
                    "server connection was lost; the outcome of the request is unknown", detail,
                    "Check whether the changes were committed before you retry.");
}

// Another tool may have promoted it since its last reply.
bool is_still_standby(const ClientContext& client, const Backend& backend) {
  return !client.is_writable(backend) &&
         client.node(backend.node()).role != shmem::NodeRole::Primary;
}

// A read aside returns to its transaction, unless it could crash the primary too.
Rerun rerun_of_lost_read(const Attempt& attempt, bool may_have_crashed) {
  return attempt.aside() && !may_have_crashed ? Rerun::OnPrimary : Rerun::Elsewhere;
}

// A standby has rejected the client's secret. If the primary has accepted it lately, either the
// standby has not replayed a new password yet, or the password has changed since.
Recovery::Action on_rejected_secret(const ClientContext& client) {
  const BackendKey& key = client.identity.key;
  AccessCache& access = client.services.access;
  const auto secret = client.services.credentials.for_server(key.target(), client.secret);
  const AccessCache::Id id = access.id(key, secret);
  if (!access.find(id)) {
    client.services.backends.forget_refusals(key.target());
    return Recovery::Action::Disconnect;
  }
  if (secret != client.secret || !client.services.cluster.node_accepts(client.nodes().primary))
    return Recovery::Action::Continue;
  access.forget(id);
  return Recovery::Action::CheckLogin;
}

// pgweir itself closed the connection, for example to enforce a lowered limit.
bool is_deliberate(const Error& error) {
  return error.sqlstate == sqlstate::kAdminShutdown;
}

} // namespace

Rerun Recovery::on_error(const Backend& backend, std::string_view sqlstate, bool fatal,
                         bool reprepare) const {
  if (!core_.exchange.retains() || core_.exchange.reply_begun() || core_.attempt.tied())
    return Rerun::No;
  const bool has_begun = !core_.transaction.idle() || !core_.state.block().empty();
  if (reprepare && !core_.attempt.reprepared() && !has_begun) {
    client_.write_log(
        log::Level::Info,
        "preparing a statement again on node {}: it no longer exists there, or its result type has changed",
        backend.node());
    return Rerun::Reprepare;
  }
  // A read aside runs again inside its transaction, which then fails as it would directly.
  const bool again =
      core_.attempt.aside()
          ? !has_timed_out(sqlstate)
          : (core_.exchange.opening() && core_.attempt.failures() < kMaxRetries) ||
                may_retry(sqlstate, fatal, core_.transaction.idle() || core_.transaction.can_move(),
                          core_.attempt.failures());
  if (!again || core_.exchange.retention() != Retention::ForRetry) return Rerun::No;
  client_.write_log(log::Level::Info,
                    "node {} rejected a read with SQLSTATE {}; retrying on another node",
                    backend.node(), sqlstate);
  return is_recovery_conflict(sqlstate) ? Rerun::Elsewhere : Rerun::OnPrimary;
}

void Recovery::retry_after_error(int node) {
  const Runtime& runtime = client_.services.runtime;
  const Rerun rerun = core_.exchange.rerun();
  if (rerun == Rerun::Reprepare) return runtime.count_retry(RetryCause::StatementLost);
  runtime.count_retry(rerun == Rerun::Elsewhere ? RetryCause::RecoveryConflict
                                                : RetryCause::StandbyRefused);
  prepare_retry(node, core_.attempt.aside() ? Rerun::OnPrimary : rerun);
}

void Recovery::prepare_retry(int node, Rerun rerun) {
  if (core_.exchange.rerun() == Rerun::Elsewhere) core_.attempt.set_conflict_node(node);
  core_.attempt.count_failure();
  core_.attempt.exclude(node);
  core_.attempt.override_reason(lb::Reason::RunAgain);
  core_.transaction.ties().drop_unconfirmed();
  if (core_.transaction.on_standby()) core_.transaction.detach();
  if (rerun != Rerun::OnPrimary) return;
  core_.attempt.require_primary(lb::Reason::RunAgain);
  core_.attempt.use(core_.attempt.aside() ? core_.transaction.node() : client_.nodes().primary);
}

void Recovery::on_resent(const Backend& backend) const {
  if (core_.attempt.conflict_node() < 0 || !client_.is_primary(backend)) return;
  const auto count = client_.services.conflict_reports.happened(client_.now());
  if (!count) return;
  client_.write_log(log::Level::Log,
                    "a read was canceled on node {} by a conflict with recovery, and runs again on "
                    "the primary{}; see hot_standby_feedback and max_standby_streaming_delay",
                    core_.attempt.conflict_node(),
                    *count > 1 ? fmt::format(" ({} reads since the last message)", *count) : "");
}

Recovery::Verdict Recovery::on_lost(const Backend& backend, bool active, const Error& error) {
  const bool busy = active && !core_.exchange.at_sync_point();
  if (client_.is_home(backend))
    effects_.on_primary_lost((busy || backend.node() == core_.transaction.node()) &&
                             !commit_.knows_xid());
  if (active && core_.output.mid_message())
    return {Action::Disconnect,
            make_fatal(sqlstate::kConnectionFailure,
                       fmt::format("connection to node {} was lost in the middle of a message",
                                   backend.node()))};
  if (active && core_.exchange.forwarded_fatal()) return {Action::Close, backend.farewell};
  if (!busy) return on_lost_idle(backend, error);
  if (!core_.exchange.has_only_prepared()) return on_lost_exchange(backend, error);
  // asyncpg stays like that after it has prepared a statement.
  const Verdict verdict = on_lost_idle(backend, error);
  return verdict.action == Action::Continue ? Verdict{Action::Answered} : verdict;
}

Recovery::Verdict Recovery::on_lost_idle(const Backend& backend, const Error& error) {
  if (backend.node() != core_.transaction.node())
    return survives(backend) || client_.identity.is_replication() ? Verdict{}
                                                                  : disconnect(backend, error);
  if (core_.transaction.can_move()) {
    core_.transaction.detach();
    return {};
  }
  if (!survives(backend) || is_deliberate(error)) return disconnect(backend, error);
  client_.write_log(log::Level::Log,
                    "a transaction was aborted because its connection to node {} was lost: {}",
                    backend.node(), error.one_line());
  return {Action::Disconnect, make_fatal(sqlstate::kConnectionFailure,
                                         "server connection was lost; the transaction was aborted",
                                         fmt::format("{}: {}.", title_of(backend), error.message),
                                         "Nothing was committed. Retry the transaction.")};
}

// A pooled connection may also have been terminated while it was idle, just before the read was
// sent. The FATAL error is then the first reply, and arrives at once.
bool Recovery::was_terminated_running(const Backend& backend) const {
  constexpr Milliseconds kLongestRace{200};
  return backend.farewell.sqlstate == sqlstate::kAdminShutdown &&
         (core_.output.held() > 0 || client_.now() - backend.sent_at >= kLongestRace);
}

bool Recovery::is_standby_read(const Backend& backend) const {
  return !client_.is_home(backend) && core_.exchange.retention() == Retention::ForRetry &&
         (core_.transaction.node() < 0 || core_.transaction.can_move() || core_.attempt.aside());
}

bool Recovery::may_run_again() const {
  return core_.attempt.failures() < kMaxRetries && !core_.exchange.reply_begun() &&
         !core_.attempt.tied();
}

bool Recovery::can_repeat_request(const Backend& standby) const {
  const Transaction& transaction = core_.transaction;
  if (transaction.ties().any() || core_.cancel.in_progress()) return false;
  if (const SetupQuery* query = core_.runner.foreground()) {
    const bool can_leave = standby.node() != transaction.node() || transaction.can_move();
    return &query->backend == &standby && can_leave && core_.attempt.failures() < kMaxRetries;
  }
  const bool runs_there = &standby == core_.connections.active() && !core_.exchange.idle();
  return runs_there && is_standby_read(standby) && may_run_again();
}

// The connection has ended for the sake of the standby's replay.
bool Recovery::is_conflict(const Backend& standby) const {
  const bool gave_way_to_promotion = standby.farewell.sqlstate == sqlstate::kAdminShutdown &&
                                     client_.services.cluster.is_changing_primary();
  return is_recovery_conflict(standby.farewell.sqlstate) || gave_way_to_promotion ||
         standby.close_cause() == CloseCause::ReplayBlocked;
}

Recovery::Verdict Recovery::on_lost_exchange(const Backend& backend, const Error& error) {
  const bool standby_read = is_standby_read(backend);
  const bool primary_read = core_.exchange.retains() && core_.attempt.is_balanced() &&
                            core_.transaction.idle() && client_.has_other_nodes() &&
                            survives(backend) && error.sqlstate == sqlstate::kConnectionFailure;
  // Any other reason for the primary, such as a standby's refusal, means that it may write.
  const bool any_node_would_do = core_.attempt.overriding_reason().value_or(
                                     lb::Reason::NotReplayed) == lb::Reason::NotReplayed;
  const bool may_repeat = standby_read || (primary_read && any_node_would_do);
  if (may_repeat && may_run_again()) {
    const bool conflicts = standby_read && is_conflict(backend);
    if (conflicts) core_.attempt.set_conflict_node(backend.node());
    client_.services.runtime.count_retry(conflicts ? RetryCause::RecoveryConflict
                                                   : RetryCause::ConnectionLost);
    if (!conflicts && was_terminated_running(backend))
      termination_ = TerminationCheck::join(client_, backend);
    const bool may_have_crashed = crashes_.on_lost(backend);
    prepare_retry(backend.node(), rerun_of_lost_read(core_.attempt, may_have_crashed));
    return {Action::Retry};
  }
  if (standby_read) return answer_lost_read(backend, error);
  if (may_restart(backend, error)) return restart(backend, error);
  if (survives(backend) && !is_deliberate(error)) return answer_lost_exchanges(backend, error);
  if (is_deliberate(error) || core_.transaction.node() >= 0 ||
      !effects_.pins().survives_reconnect())
    return disconnect(backend, error);
  return {Action::Disconnect,
          make_fatal(sqlstate::kConnectionFailure, error.message,
                     fmt::format("The connection to node {} was lost in the middle of a request.",
                                 backend.node()))};
}

bool Recovery::may_restart(const Backend& backend, const Error& error) const {
  const bool relies_on_standby =
      client_.standby_only && core_.transaction.idle() && core_.exchange.may_write();
  if (relies_on_standby && !is_still_standby(client_, backend)) return false;
  const bool is_unanswered = core_.exchange.retains() && !core_.exchange.reply_begun();
  return core_.attempt.may_restart() && is_unanswered && survives(backend) &&
         error.sqlstate == sqlstate::kConnectionFailure;
}

Recovery::Verdict Recovery::restart(const Backend& backend, const Error& error) {
  client_.write_log(
      log::Level::Log,
      "connection to node {} was lost before anything was committed; running the request again: {}",
      backend.node(), cause_of_loss(backend, error));
  client_.services.runtime.count_retry(RetryCause::ConnectionLost);
  if (backend.farewell.sqlstate == sqlstate::kAdminShutdown)
    termination_ = TerminationCheck::join(client_, backend);
  crashes_.on_lost(backend);
  if (core_.transaction.idle()) core_.transaction.on_local_ready('I', true); // undoes its own BEGIN
  core_.transaction.detach();
  core_.transaction.start_over();
  core_.attempt.restart();
  if (client_.standby_only) core_.attempt.exclude(backend.node());
  return {Action::Retry};
}

Recovery::Verdict Recovery::disconnect(const Backend& backend, const Error& error) const {
  if (is_deliberate(error)) return {Action::Disconnect, error};
  const Pin pin = effects_.pins().lasting();
  return {
      Action::Disconnect,
      make_fatal(sqlstate::kAdminShutdown, "the connection to the server was lost",
                 fmt::format("{}: {}. The session cannot continue: {}.", title_of(backend),
                             cause_of_loss(backend, error),
                             pin == Pin::None ? "its state cannot be restored on another connection"
                                              : admin::pin_text(pin)))};
}

// Nothing is lost if the client has all results and no transaction stays open, because a standby
// has nothing to commit.
bool Recovery::complete_lost_read() {
  const bool has_ended = core_.transaction.idle() || core_.exchange.ended_transaction();
  const bool stays_open = !has_ended || core_.reader.batch().leaves_block_open();
  if (stays_open || core_.attempt.aside() || !core_.exchange.lacks_only_ready()) return false;
  core_.transaction.on_local_ready('I', false);
  core_.output.ready('I');
  return true;
}

// The client has some of the rows, so the read cannot be repeated.
Recovery::Verdict Recovery::answer_lost_read(const Backend& backend, const Error& error) {
  if (complete_lost_read()) return {Action::Completed};
  client_.write_log(log::Level::Log, "connection to node {} was lost during a read: {}",
                    backend.node(), error.one_line());
  return {Action::Disconnect,
          make_fatal(sqlstate::kConnectionFailure, "server connection was lost during a read",
                     fmt::format("{}: {}.", title_of(backend), error.message),
                     "Retry the statement.")};
}

void Recovery::add_possible_work(const FactsPtr& facts, LostExchange& lost) const {
  if (facts == nullptr) return add_what_was_done(nullptr, lost.did);
  if (!core_.parsing.resolve(facts).plain) add_what_was_done(&facts->facts, lost.did);
}

// The exchanges whose end the client has not seen, in order.
std::vector<LostExchange> Recovery::outstanding() const {
  const std::vector<Sent> messages = core_.exchange.replies().outstanding();
  std::span<const Exchange::Running> running = core_.exchange.running();
  std::vector<LostExchange> all(1);
  const auto add_next = [&] {
    add_possible_work(running.front().facts, all.back());
    running = running.subspan(1);
  };
  // Completed statements of an extended batch commit only at its Sync, and may have included a
  // COMMIT.
  if (core_.exchange.completed_any() &&
      (messages.empty() || !is_one_of(messages[0], Sent::Query, Sent::FunctionCall)))
    all[0].did.push_back(!core_.transaction.idle() && core_.state.block().empty()
                             ? LostExchange::Did::Anything
                             : LostExchange::Did::Write);
  // The server's FATAL answered these, but the client has not seen it.
  for (const auto open = std::ranges::count_if(messages, runs_statement);
       std::ssize(running) > open;)
    add_next();
  for (const Sent message : messages) {
    if (runs_statement(message) && !running.empty()) add_next();
    if (add_unanswered(message, all.back())) all.emplace_back().asks = false;
  }
  all[0].has_tag =
      !messages.empty() && messages[0] == Sent::Query && core_.exchange.completed_any();
  all[0].asks = !core_.exchange.failed();
  if (core_.exchange.failed()) all[0].did.clear(); // the server skipped the rest

  all.back().ended = false;
  const bool is_open = core_.exchange.replies().unsynced() || core_.exchange.replies().skipping();
  if (all.size() > 1 && !is_open && !all.back().asks) all.pop_back();
  return all;
}

LostAnswer Recovery::answer_for(const std::vector<LostExchange>& exchanges) const {
  return answer_lost(exchanges, {.status = effective_status(),
                                 .has_savepoints = core_.state.has_savepoints(),
                                 .is_pipeline = core_.exchange.is_pipeline()});
}

bool Recovery::may_commit(const Backend& backend) const {
  return client_.is_writable(backend) && core_.exchange.may_write() &&
         answer_for(outstanding()).in_doubt;
}

Recovery::Verdict Recovery::answer_lost_exchanges(const Backend& backend, const Error& error) {
  using Reply = LostAnswer::Reply;
  const std::vector<LostExchange> exchanges = outstanding();
  const LostAnswer answer = answer_for(exchanges);
  const bool cannot_commit = client_.standby_only && is_still_standby(client_, backend);
  const bool is_in_doubt = answer.in_doubt && !cannot_commit;
  const bool single = exchanges.size() == 1 && exchanges[0].ended;
  if (single && defer_lost_begin(exchanges[0])) return {Action::Completed};
  client_.write_log(log::Level::Log,
                    "connection to node {} was lost in the middle of a request: {}", backend.node(),
                    cause_of_loss(backend, error));
  Error lost = lost_error(is_in_doubt, backend, error);
  if (single && is_in_doubt && !core_.transaction.idle() && commit_.begin(backend.node(), lost))
    return {Action::ResolveCommit};
  if (answer.reply == Reply::Disconnect) return {Action::Disconnect, std::move(lost)};
  std::string out;
  if (answer.reply == Reply::InFailedTransaction) wire::encode_error(out, in_failed_transaction());
  if (answer.reply == Reply::Rollback) {
    for (const Sent message : exchanges[0].unanswered) encode_empty_reply(out, message, "ROLLBACK");
  }
  wire::encode_ready_for_query(out, answer.status);
  core_.output.write(out);
  if (!answer.same_block) core_.transaction.on_local_ready('I', true);
  core_.transaction.on_local_ready(answer.status, true);
  return {Action::Answered};
}

// A lone BEGIN has done nothing, and drivers take its failure to mean that no transaction is open.
bool Recovery::defer_lost_begin(const LostExchange& lost) {
  if (effective_status() != 'I' || core_.exchange.failed() ||
      client_.pool_mode == PoolMode::Statement || client_.identity.is_replication() ||
      lost.did != std::vector{LostExchange::Did::Begin} || core_.exchange.running().size() != 1 ||
      lost.unanswered.empty())
    return false;
  // Only a server can check and describe another statement.
  const bool prepares_more =
      std::count(lost.unanswered.begin() + 1, lost.unanswered.end(), Sent::Parse) > 0 ||
      std::ranges::count(lost.unanswered, Sent::DescribeStatement) > 0;
  if (prepares_more) return false;
  const parser::Statement* begin = only_statement(core_.exchange.running()[0].facts);
  if (begin == nullptr || begin->opaque_effects || !begin->sets.empty()) return false;
  const std::string_view tag = begin->identifier.empty() ? "BEGIN" : "START TRANSACTION";
  std::string out;
  if (!lost.has_tag) {
    for (const Sent message : lost.unanswered) encode_empty_reply(out, message, tag);
  }
  wire::encode_ready_for_query(out, 'T');
  core_.output.write(out);
  core_.state.on_completed(*begin, tag);
  core_.transaction.on_local_ready('T', false);
  return true;
}

Recovery::Verdict Recovery::on_acquire_failed(int node, const AcquireFailure& failure,
                                              Monotonic deadline) {
  using Kind = AcquireFailure::Kind;
  using Login = LoginFailure::Kind;
  const bool primary = node == client_.nodes().primary;
  if (failure.kind == Kind::NoRoom) return {Action::Refuse, no_room_in_ledger()};
  const auto [fingerprint, connections, capacity] = failure.overload;
  if (failure.kind == Kind::Overload) {
    core_.attempt.on_shed();
    ++client_.shared_status().overload_refusals;
    return {Action::Refuse,
            statement_overloads_pool(fingerprint, connections, capacity, client_.config())};
  }
  if (failure.kind == Kind::Timeout && client_.now() < deadline) {
    // A read has waited its short time for a standby, which may have been promoted meanwhile.
    if (primary) return core_.attempt.choose_again(), Verdict{Action::Continue};
    core_.attempt.exclude(node);
    core_.attempt.override_reason(lb::Reason::StandbyBusy);
    return {Action::Continue};
  }
  if (failure.kind == Kind::Timeout || (primary && failure.kind == Kind::Full)) {
    const ledger::PoolName pool{client_.identity.key.database, client_.identity.key.user, node};
    const std::int64_t waited = client_.login->limits.query_wait.count();
    Error error = fingerprint != 0
                      ? no_share_in_time(fingerprint, waited)
                      : no_connection_in_time(failure.limit, pool, client_.config(),
                                              client_.services.backends.leases().overrides_for(
                                                  pool.database, pool.user),
                                              waited);
    return {Action::Refuse,
            with_holders(std::move(error), failure.holders, !client_.shares_connections())};
  }
  if (!primary) return on_standby_failed(node, failure);
  // An application's pool would keep a connection that only returns errors (rule 62).
  const bool ends_session = client_.services.runtime.pgbouncer_errors()
                                ? failure.login.is_refusal()
                                : failure.login.rejects_credentials();
  if (ends_session) return {Action::Disconnect, failure.login.error};
  core_.attempt.choose_again();
  const bool waits =
      is_one_of(failure.login.kind, Login::Unreachable, Login::NotUsable, Login::Timeout) &&
      !failure.give_up && client_.now() < deadline;
  if (!waits && failure.login.is_outage() && core_.read_without_anchor()) return {Action::Continue};
  return {waits ? Action::AwaitPrimary : Action::Refuse, failure.login.error};
}

Recovery::Verdict Recovery::on_standby_failed(int node, const AcquireFailure& failure) {
  core_.attempt.exclude(node);
  if (client_.standby_only && failure.login.error.sqlstate == sqlstate::kInvalidPassword) {
    const Action action = on_rejected_secret(client_);
    if (action != Action::Continue) return {action, failure.login.error};
  }
  // It waits for a standby as other clients wait for the primary.
  const bool is_refused = failure.kind == AcquireFailure::Kind::Login && failure.login.is_refusal();
  if ((client_.standby_only || core_.attempt.avoids_primary()) && !is_refused)
    return {Action::Continue};
  return {core_.attempt.count_failure() ? Action::Continue : Action::Refuse, failure.login.error};
}

void Recovery::log_refusal(const Error& error) const {
  const std::optional<std::uint64_t> count =
      core_.attempt.is_shed() ? client_.services.shed_reports.happened(client_.now()) : 1;
  if (!count) return;
  client_.write_log(log::Level::Error, "{}{}", error.one_line(),
                    *count > 1 ? fmt::format(" ({} refusals since the last message)", *count) : "");
}

Recovery::Verdict Recovery::refuse(Error error, bool on_server) {
  const Batch& batch = core_.reader.batch();
  const bool has_no_server =
      error.sqlstate == sqlstate::kCannotConnectNow || error.sqlstate.starts_with("080");
  if (has_no_server) return {Action::Disconnect, std::move(error)};
  error.severity = Severity::Error;
  if (core_.attempt.aside()) {
    core_.output.error(error);
    return {Action::FailTransaction};
  }
  if (!on_server && core_.transaction.node() >= 0 && !is_admitted(core_, core_.transaction.node()))
    return {core_.state.has_savepoints() ? Action::Disconnect : Action::DropTransaction,
            std::move(error)};
  // The client and the server would disagree about what has failed.
  if (!core_.exchange.at_sync_point() || (core_.transaction.on_primary() && !on_server))
    return {Action::Disconnect, std::move(error)};
  if (on_server) {
    core_.transaction.fail();
  } else if (!core_.transaction.idle() || batch.leaves_block_open()) {
    core_.transaction.on_local_ready('E', true); // otherwise the next statements would autocommit
  }
  log_refusal(error);
  // PgBouncer has no error for a statement that is shed, so that keeps its SQLSTATE.
  const bool no_connection =
      !core_.attempt.is_shed() && error.sqlstate == sqlstate::kTooManyConnections;
  core_.output.error(
      no_connection && client_.services.runtime.pgbouncer_errors() ? as_pgbouncer(error) : error);
  batch.ends_exchange() ? core_.output.ready(core_.transaction.status())
                        : core_.reader.skip_to_sync();
  return {Action::Answered};
}

} // namespace weir::child
