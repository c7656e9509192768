#include "child/session/relay/reply_relay.h"

#include "child/session/statistics/message_log.h"
#include "common/base/byte_reader.h"
#include "common/base/sqlstate.h"
#include "common/wire/backend.h"
#include "common/wire/frame.h"

namespace weir::child {
namespace {

// Larger messages are forwarded in pieces, and no more than this is held back.
constexpr std::size_t kMaxBuffered = 64U << 10U;

shmem::ErrorClass error_class(std::string_view severity) {
  if (severity == "PANIC") return shmem::ErrorClass::Panic;
  return severity == "FATAL" ? shmem::ErrorClass::Fatal : shmem::ErrorClass::Error;
}

// The error tells where in the client's text the fault is: that was found before any of it ran.
bool points_at_text(Bytes error) {
  ByteReader fields(error.subspan(5));
  while (const char code = static_cast<char>(fields.u8())) {
    if (code == 'P') return true;
    fields.cstring();
    if (!fields.ok()) return false;
  }
  return false;
}

// After this warning the server reports success for a commit that no standby has confirmed.
bool ends_commit_wait(char tag, Bytes message, const ClientContext& client) {
  if (tag != 'N' || !client.has_synchronous_commits()) return false;
  const auto fields = wire::parse_error_fields(message.subspan(5));
  return fields && fields->routine == "SyncRepWaitForLSN";
}

bool resets_baseline(const parser::Statement& statement, const Baseline& baseline) {
  using parser::SetAction;
  if (baseline.kind == Baseline::Kind::Login) return false;
  const auto resets = [&](const parser::SetChange& change) {
    const bool is_reset = change.to_default || change.action == SetAction::Reset;
    return change.action == SetAction::ResetAll ||
           (is_reset && baseline.may_have(change.parameter));
  };
  return (statement.kind == parser::StatementKind::Discard && statement.all) ||
         std::ranges::any_of(statement.sets, resets);
}

Exchange::Failure failure_of(Bytes message, std::string_view sqlstate, bool has_context) {
  // Errors of these classes reject a statement before it runs, unless they come from a function.
  if (has_context || !is_one_of(sqlstate.substr(0, 2), "0A", "25", "26", "34", "3D", "3F", "42"))
    return Exchange::Failure::DuringExecution;
  return points_at_text(message) ? Exchange::Failure::InText : Exchange::Failure::BeforeExecution;
}

// 0A000 also reports that a cached plan's result type has changed, which only this routine finds.
// Any other such error belongs to the statement, so preparing it again would not help.
bool lacks_feature(const wire::ErrorFields& fields) {
  return fields.sqlstate == sqlstate::kFeatureNotSupported &&
         fields.routine != "RevalidateCachedQuery";
}

// As in pg_terminate_backend(pg_backend_pid()).
bool terminates_itself(const Exchange& exchange) {
  const auto terminates = [](const parser::Statement& statement) {
    return std::ranges::count(statement.functions, "pg_terminate_backend", &parser::Name::name) > 0;
  };
  return !exchange.running().empty() && exchange.running().front().facts != nullptr &&
         std::ranges::any_of(exchange.running().front().facts->facts.statements, terminates);
}

// After half a row the client could not be told that the server is lost.
bool is_incomplete(const wire::FrameHeader& header, Bytes bytes) {
  return header.status == wire::FrameStatus::NeedMore ||
         (header.status == wire::FrameStatus::Ok && header.total() > bytes.size() &&
          header.total() <= kMaxBuffered);
}

} // namespace

// A cursor that collects consecutive messages for the client.
class ReplyRelay::Run {
public:
  Run(ReplyRelay& relay, Bytes bytes) : relay_(relay), bytes_(bytes) {}

  Bytes rest() const { return bytes_.subspan(end_); }
  // The next bytes become the current message, which is forwarded unless it is dropped.
  Bytes take(std::size_t count) {
    current_ = std::exchange(end_, end_ + count);
    return bytes_.subspan(current_, count);
  }
  // Forwards what precedes the current message.
  void flush() {
    if (from_ < current_) relay_.forward(bytes_.subspan(from_, current_ - from_));
    from_ = std::max(from_, current_);
  }
  void drop(std::string_view replacement = {}) {
    flush();
    from_ = end_;
    if (!replacement.empty()) relay_.forward(as_bytes(replacement));
  }
  void drop_all() { from_ = end_; }
  bool dropped() const { return from_ == end_; }
  std::size_t finish() {
    current_ = end_;
    flush();
    return end_;
  }

private:
  ReplyRelay& relay_;
  Bytes bytes_;
  std::size_t from_ = 0;
  std::size_t current_ = 0;
  std::size_t end_ = 0;
};

void ReplyRelay::forward(Bytes bytes) {
  if (!core_.exchange.retains() || core_.exchange.reply_begun())
    return core_.output.write_soon(bytes);
  if (core_.exchange.discarding()) return;
  core_.output.hold(bytes);
  if (core_.output.held() > kMaxBuffered) begin_reply();
}

ReplyRelay::Event ReplyRelay::stop(Event event, Error error) {
  error_ = std::make_unique<Error>(std::move(error));
  return event;
}

ReplyRelay::Event ReplyRelay::lose(CloseCause cause, Error error) {
  loss_cause_ = cause;
  return stop(Event::Lost, std::move(error));
}

ReplyRelay::Event ReplyRelay::violation(const Backend& backend, std::string_view what) {
  return lose(CloseCause::UnexpectedData,
              make_error(sqlstate::kProtocolViolation,
                         fmt::format("node {} sent {}", backend.node(), what)));
}

ReplyRelay::Result ReplyRelay::feed(Backend& backend, Bytes bytes) {
  if (compare_parameters_)
    core_.output.cork(); // reports will be dropped, which would split the write
  writes_.on_reply(backend);
  Run run(*this, bytes);
  if (core_.output.mid_message()) {
    run.take(core_.output.take_rest(bytes.size()));
    if (!core_.output.forwards_rest()) run.drop();
  }
  const Bytes messages = run.rest();
  std::optional<Event> event;
  while (!event) event = next_message(backend, run);
  if (client_.may_log_traffic())
    log_server_messages(client_, backend.node(),
                        messages.first(messages.size() - run.rest().size()));
  return {*event, run.finish()};
}

std::optional<ReplyRelay::Event> ReplyRelay::next_message(Backend& backend, Run& run) {
  const Bytes rest = run.rest();
  const wire::FrameHeader header = wire::peek_frame(wire::Direction::FromServer, rest);
  const char tag = header.tag;
  if (header.status == wire::FrameStatus::NeedMore) return Event::NeedMore;
  if (header.status == wire::FrameStatus::Violation || !header.known)
    return violation(backend, "an invalid message");
  // Checked before the message is complete, so that it cannot pass for the next batch's reply.
  if (core_.exchange.idle() && !is_one_of(tag, 'N', 'S', 'A', 'E', 'Z', 'K', 'R', 'v'))
    return violation(backend, fmt::format("unsolicited message \"{}\"", printable_tag(tag)));
  if (is_incomplete(header, rest)) return Event::NeedMore;
  const std::size_t size = std::min(header.total(), rest.size());
  if (tag == 'Z' && !wire::parse_ready_for_query(rest.subspan(5, size - 5)))
    return violation(backend, "an invalid ReadyForQuery");
  const Bytes message = run.take(size);
  std::optional<Event> event;
  if (is_one_of(tag, 'D', 'd') && core_.exchange.reply_begun() &&
      core_.exchange.replies().executing()) {
    // Further rows reveal nothing.
  } else if (!is_one_of(tag, 'N', 'A', 'S', 'K', 'R', 'v')) {
    event = on_reply(backend, tag, message, run);
  } else if (ends_commit_wait(tag, message, client_)) {
    run.drop();
    event = lose(
        CloseCause::Canceled,
        make_error(
            sqlstate::kConnectionFailure,
            "the wait for a synchronous standby was canceled, so a failover may lose the commit"));
  } else if (!on_asynchronous(backend, tag, message)) {
    run.drop();
  } else if (tag == 'A' && size == header.total()) {
    run.drop(listen_.for_client(backend, message));
  }
  if (!run.dropped()) meter_.on_message(tag, header.total());
  if (signalled_id_ != 0 && size == header.total() && !run.dropped())
    amend_signal_reply(tag, message, run);
  if (size < header.total() && !event)
    core_.output.expect_rest(header.total() - size, !run.dropped());
  return event;
}

void ReplyRelay::amend_signal_reply(char tag, Bytes message, Run& run) {
  constexpr std::size_t kBooleanRowSize = 12;
  if (core_.exchange.number() != signal_exchange_) {
    signalled_id_ = 0;
  } else if (tag == 'N') {
    // The text depends on lc_messages.
    const auto fields = wire::parse_error_fields(message.subspan(5));
    if (fields && fields->sqlstate == sqlstate::kWarning &&
        fields->message.find(std::to_string(signalled_id_)) != std::string_view::npos)
      run.drop();
  } else if (tag == 'D') {
    signalled_id_ = 0;
    if (message.size() != kBooleanRowSize) return;
    std::string row(as_text(message));
    const bool binary = is_one_of(row.back(), '\0', '\1');
    row.back() = binary ? '\1' : 't';
    run.drop(row);
  }
}

// True if the client gets the message.
bool ReplyRelay::on_asynchronous(Backend& backend, char tag, Bytes message) {
  if (tag == 'N') {
    if (backend.note_farewell(message)) return false; // the client stays
    // A long statement may be reporting its progress, which must not be held for a restart.
    if (core_.attempt.may_restart() && !core_.exchange.discarding()) begin_reply();
    return true;
  }
  if (tag == 'A') return !listen_.is_duplicate(message);
  if (tag != 'S') return false;
  const auto parameter = wire::parse_parameter_status(message.subspan(5));
  if (!parameter || !backend.parameters.note(parameter->name, parameter->value) ||
      core_.exchange.discarding())
    return false;
  // A reset has returned to the server's default, and the client's startup value is yet to follow.
  const bool is_passing = core_.state.owes_startup() || backend.owes_baseline;
  compare_parameters_ |= is_passing;
  return !is_passing && core_.parameters.update(backend, parameter->name, parameter->value);
}

std::optional<ReplyRelay::Event> ReplyRelay::on_reply(Backend& backend, char tag, Bytes message,
                                                      Run& run) {
  using Reply = Progress::Event;
  const Bytes body = message.subspan(5);
  const Progress progress = core_.exchange.feed(tag);
  switch (progress.event) {
  case Reply::Unexpected:
    run.drop();
    return violation(
        backend, fmt::format("{} message \"{}\"", printable_tag(tag),
                             core_.exchange.at_sync_point() ? "unsolicited" : "out-of-sequence"));
  case Reply::Error: return on_error(backend, message, progress, run);
  case Reply::Ready: return on_ready_message(backend, static_cast<char>(body[0]), run);
  case Reply::ParsedAlready: run.drop(std::string_view("1\0\0\0\4", 5)); [[fallthrough]];
  case Reply::Parsed:
  case Reply::Closed: core_.names.succeeded(backend); break;
  case Reply::Other:
    if (is_one_of(progress.of, Sent::DescribeStatement, Sent::DescribePortal))
      on_description(backend, tag, body);
    else if (effects_.used_sql_prepare() && tag == 'T')
      statements_.on_query_columns(body);
    break;
  default:
    if (progress.hidden && tag == 'D' && !core_.exchange.opening()) commit_.on_xid_row(body);
    if (progress.hidden || core_.exchange.discarding()) break;
    // JDBC sends BEGIN with the first statement. A restart repeats both.
    if (!core_.attempt.may_restart() || tag != 'C' || !as_text(body).starts_with("BEGIN"))
      begin_reply();
    if (progress.event == Reply::StatementDone) return on_completed(backend, tag, body);
  }
  if (progress.hidden) run.drop();
  return statements_.take_growth() ? check_memory() : std::nullopt;
}

void ReplyRelay::on_description(Backend& backend, char tag, Bytes body) {
  if (tag == 't') return types_.on_parameter_types(body);
  types_.on_columns(backend, tag == 'T' ? shape_of(body) : 0);
}

std::optional<ReplyRelay::Event> ReplyRelay::on_completed(Backend& backend, char tag, Bytes body) {
  using enum parser::StatementKind;
  const std::string_view command = as_text(body).substr(0, as_text(body).find('\0'));
  const Exchange::Completion done = core_.exchange.complete(command);
  meter_.on_completed(command);
  writes_.on_command_tag(command);
  if (tag == 'C') effects_.on_command_tag(command, done);
  if (done.statement == nullptr) return std::nullopt;
  const parser::Statement& statement = *done.statement;
  const bool reads = is_one_of(statement.kind, Select, CopyOut, Explain, Execute);
  if (reads) core_.state.on_query();
  // set_config() runs with the only row, and not again when a suspended portal is resumed.
  if (statement.sets.empty() ? reads || is_one_of(statement.kind, Insert, Update, Delete)
                             : command == "SELECT 0")
    return std::nullopt;

  state_changed_ = true;
  core_.transaction.on_completed(statement);
  core_.timers.on_completed(statement);
  core_.state.on_completed(statement, command,
                           statement.sets.empty() ? "" : core_.parameters.value("client_encoding"));
  if (listen_.active()) listen_.on_completed(statement, command);
  effects_.on_completed(backend, done);
  statements_.on_completed(backend, done);
  if (resets_baseline(statement, backend.baseline)) {
    backend.owes_baseline = true;
    backend.needs_reset |= client_.shares_connections();
  }
  return check_memory();
}

// After each reply that can add state, because one read can hold thousands of them.
std::optional<ReplyRelay::Event> ReplyRelay::check_memory() {
  error_ = client_.check_memory(session_memory());
  return error_ != nullptr ? std::optional(Event::Disconnect) : std::nullopt;
}

// What an error says about its connection.
void ReplyRelay::note_error(Backend& backend, std::string_view code) {
  if (code == sqlstate::kQueryCanceled) backend.commit_canceled = false;
  if (core_.exchange.keeps_image()) { // the settings may be those of the previous client again
    backend.image = unknown_image();
    compare_parameters_ = false;
  }
}

std::optional<ReplyRelay::Event> ReplyRelay::on_error(Backend& backend, Bytes message,
                                                      const Progress& progress, Run& run) {
  if (const Bytes sync = core_.exchange.take_withheld_sync(); !sync.empty())
    backend.send_soon(sync);
  auto fields = wire::parse_error_fields(message.subspan(5)).value_or(wire::ErrorFields{});
  const bool fatal = is_one_of(fields.severity, "FATAL", "PANIC");
  note_error(backend, fields.sqlstate);
  const bool changed_type =
      types_.on_error(backend, progress) && fields.sqlstate == sqlstate::kInvalidSqlStatementName;
  if (changed_type) fields.sqlstate = sqlstate::kFeatureNotSupported;
  const std::string translated =
      changed_type
          ? changed_shape_error()
          : mapper_.translate_error(core_.reader.batch(), message, progress, fields.sqlstate);
  const bool reprepare = !changed_type && !lacks_feature(fields) &&
                         StatementMapper::on_error(backend, progress, fields.sqlstate);
  const Exchange::Failure failure = failure_of(message, fields.sqlstate, !fields.where.empty());
  core_.names.skipped(progress.skipped_parses + progress.skipped_closes,
                      progress.of == Sent::Parse);
  if ((failure == Exchange::Failure::DuringExecution || core_.exchange.completed_any()) &&
      !core_.names.empty())
    effects_.on_execution_error();
  client_.services.rows.counts(backend.node()).count(error_class(fields.severity));
  if (fatal) run.flush(); // the held replies show Recovery that the statement had started
  if (!core_.exchange.discarding())
    core_.exchange.discard(recovery_.on_error(backend, fields.sqlstate, fatal, reprepare));
  if (fatal) backend.farewell = fields.to_error();
  if (core_.exchange.discarding() || (fatal && !ends_session(backend))) {
    run.drop();
    // The end of the stream follows. Nothing new may be sent there meanwhile.
    if (fatal && core_.exchange.at_sync_point())
      return lose(CloseCause::ServerClosed,
                  make_error(sqlstate::kConnectionFailure, backend.farewell.message));
    return std::nullopt;
  }
  core_.exchange.fail(failure, progress.hidden);
  meter_.on_error(progress.of);
  begin_reply();
  if (!translated.empty()) run.drop(translated);
  if (fatal) {
    client_.write_log(log::Level::Log, "node {} terminated the session: {}", backend.node(),
                      backend.farewell.one_line());
    core_.exchange.forward_fatal();
  }
  return std::nullopt;
}

// Otherwise the FATAL is hidden, and Recovery handles the lost connection.
bool ReplyRelay::ends_session(const Backend& backend) const {
  const std::string_view code = backend.farewell.sqlstate;
  if (code == sqlstate::kAdminShutdown && terminates_itself(core_.exchange)) return true;
  if (is_one_of(code, "57P01", "57P02", "57P03")) return false; // the client did not cause these
  if (code == sqlstate::kTransactionTimeout) return true;
  if (!client_.is_primary(backend) && core_.exchange.retention() == Retention::ForRetry)
    return false;
  // A connection may have been idle in the pool, or beside another one, while the client was not.
  if (code == sqlstate::kIdleSessionTimeout) return core_.exchange.idle();
  return !core_.exchange.idle() || !recovery_.survives(backend) ||
         code == sqlstate::kIdleInTransactionTimeout;
}

ReplyRelay::Event ReplyRelay::on_ready_message(Backend& backend, char status, Run& run) {
  backend.status = status;
  if (client_.pool_mode == PoolMode::Statement && status != 'I') {
    run.drop_all();
    return stop(Event::Disconnect,
                make_fatal(sqlstate::kFeatureNotSupported,
                           "transaction blocks not allowed in statement pooling mode",
                           "pool_mode is statement."));
  }
  const bool owes_settings = core_.state.owes_startup() || backend.owes_baseline;
  const bool restores =
      owes_settings && core_.exchange.idle() && status != 'E' && !core_.exchange.opening();
  const bool compare = std::exchange(compare_parameters_, false) && !restores;
  if (!core_.exchange.discarding()) begin_reply();
  if (core_.exchange.discarding() || core_.attempt.aside()) {
    if (!core_.attempt.aside()) writes_.on_ready(false);
    backend.commit_canceled = false;
    run.drop();
    return Event::Ready;
  }
  // Whatever the client does next, on any connection, must see these.
  if (status == 'I') effects_.publish();
  writes_.on_ready(status == 'I');
  if (backend.commit_canceled) report_canceled_commit(backend, run);
  if (compare || listen_.active()) run.flush();
  if (compare) core_.parameters.report_all(backend);
  if (listen_.active()) listen_.on_ready(backend);
  if (core_.exchange.opening() ||
      (listen_.active() && status == 'I' &&
       listen_.delays_ready(core_.exchange.idle() && !restores)) ||
      restores)
    run.drop();
  return restores ? Event::RestoreStartup : Event::Ready;
}

// client_min_messages can hide the warning of ends_commit_wait(). A cancel request that has caused
// no error has either come too late or ended that wait, and nothing tells which.
void ReplyRelay::report_canceled_commit(Backend& backend, Run& run) {
  if (core_.exchange.idle()) backend.commit_canceled = false;
  if (core_.exchange.failed()) return;
  run.flush();
  core_.output.error(make_error(
      sqlstate::kTransactionResolutionUnknown,
      "the request was canceled while it may have been waiting for a synchronous standby",
      "It has completed on the primary, but a failover may lose it."));
}

bool ReplyRelay::on_ready(Backend& backend) {
  if (core_.exchange.opening()) { // the injected BEGIN failed, but the client has a transaction
    core_.transaction.on_local_ready('E', true);
    backend.applied = core_.state.block_version();
    core_.output.ready('E');
  } else {
    const StateVersion reached = core_.transaction.on_ready(
        backend.status, core_.exchange.failed(), backend.node(), client_.is_home(backend));
    if (!core_.exchange.keeps_image()) backend.applied = reached;
  }
  const bool changed = std::exchange(state_changed_, false);
  // SET DateStyle may change only half of the value. The server has reported all of it.
  if (changed && core_.transaction.idle() && core_.state.has_set("datestyle")) {
    const auto style = backend.parameters.find("DateStyle");
    if (style != backend.parameters.end())
      backend.applied = core_.state.adopt({{"datestyle", style->second}});
  }
  effects_.on_ready(backend, changed || (core_.exchange.failed() && core_.transaction.idle()));
  return changed;
}

ReplyRelay::Result ReplyRelay::feed_idle(Backend& backend, Bytes bytes) {
  std::size_t taken = 0;
  while (!core_.output.mid_message()) {
    const Bytes rest = bytes.subspan(taken);
    const wire::FrameHeader header = wire::peek_frame(wire::Direction::FromServer, rest);
    if (is_incomplete(header, rest)) break;
    if (header.status != wire::FrameStatus::Ok || header.total() > rest.size() ||
        !is_one_of(header.tag, 'A', 'N', 'S', 'E'))
      return {violation(backend, "an unsolicited message")};
    const Bytes message = rest.first(header.total());
    if (header.tag == 'E') {
      const auto fields = wire::parse_error_fields(message.subspan(5));
      return {lose(
          CloseCause::ServerClosed,
          make_error(sqlstate::kConnectionFailure,
                     std::string(fields ? fields->message : "the server closed the connection")))};
    }
    if ((header.tag != 'N' || client_.is_primary(backend)) &&
        on_asynchronous(backend, header.tag, message))
      core_.output.write(header.tag == 'A' ? listen_.for_client(backend, message)
                                           : std::string(as_text(message)));
    taken += message.size();
  }
  return {Event::NeedMore, taken};
}

} // namespace weir::child
