#include "child/session/client_session.h"

#include "child/login/client_log.h"
#include "child/login/failure_cause.h"
#include "child/protocol/pgbouncer_errors.h"
#include "common/base/sqlstate.h"

namespace weir::child {

ClientSession::ClientSession(const SessionServices& services, int slot, UniqueFd fd,
                             std::string peer, int peer_port)
    : slot_(slot), client_(services, services.host.next_session_number()),
      stream_(client_.loop(), std::move(fd), *this) {
  client_.connected_epoch = epoch_seconds(wall_now());
  client_.identity.peer = std::move(peer);
  client_.identity.peer_port = peer_port;
  client_.identity.serial = services.runtime.next_serial();
  core_.timers.on_activity(client_.now());
  login_.start();
}

ClientSession::ClientSession(const SessionServices& services, int slot, Transport transport,
                             SessionSnapshot snapshot, Monotonic active_at)
    : slot_(slot), client_(services, snapshot.number != 0 ? snapshot.number
                                                          : services.host.next_session_number()),
      stream_(client_.loop(), std::move(transport), *this) {
  parts_.restore(snapshot, active_at);
}

// A client without a connection is read last, because this turn's replies free connections.
void ClientSession::on_readable() {
  if (!core_.connections.empty() || !client_.shares_connections() ||
      client_.loop().events_are_done())
    return receive();
  scheduler_.read_last([this] {
    if (!closing() && stream_.reading()) receive();
  });
}

void ClientSession::receive() {
  constexpr std::size_t kLoginReadSize = 4096;
  const std::span<std::byte> buffer = client_.services.runtime.scratch();
  const Stream::ReadResult got =
      stream_.read(buffer.first(login_.pending() != nullptr ? kLoginReadSize : Runtime::kReadSize));
  if (got.outcome == Stream::Outcome::WouldBlock) return;
  if (got.outcome != Stream::Outcome::Data) return on_end_of_input(got.outcome);
  core_.timers.on_activity(client_.now());
  client_.traffic.count(shmem::Traffic::Received, got.count);
  if (parts_.relay.on_input()) {
    stream_.uncork();
    parts_.next_batch();
  }
  core_.reader.append(buffer.first(got.count));
  run();
}

void ClientSession::run() {
  constexpr std::size_t kInputHighMark = 2 * Batch::kLimit;
  if (!scheduler_.enter()) return;
  while (core_.reader.has_input() && !requests_.blocked()) {
    if (!advance() && !scheduler_.take_repeat()) break;
  }
  scheduler_.leave();
  core_.reader.keep();
  requests_.after_input();
  if (closing()) return;
  if (core_.half_close.active()) return on_end_of_input(Stream::Outcome::Closed);
  const bool full =
      core_.server_is_full() ||
      core_.reader.unread().size() >
          (login_.pending() != nullptr ? login_.pending()->input_limit() : kInputHighMark);
  if (full == stream_.reading()) full ? stream_.pause_reading() : stream_.resume_reading();
}

bool ClientSession::passes_gate() {
  if (gate_ != Gate::Ending) return !is_stopped();
  if (client_.login == nullptr || has_open_work()) return true;
  shut_down();
  return false;
}

// False if it must wait for an event.
[[gnu::always_inline]] inline bool ClientSession::advance() {
  if (gate_ != Gate::Open && !passes_gate()) [[unlikely]]
    return false;
  if (client_.login != nullptr) return requests_.advance();
  const bool was_console = is_console();
  const std::size_t taken = login_.take(core_.reader.unread());
  if (taken == 0) return false;
  core_.reader.advance(taken);
  if (!was_console) return true;
  if (auto error = parts_.fatal_error(login_.console_memory())) fail(std::move(*error));
  if (core_.reader.has_input()) scheduler_.yield();
  return true;
}

void ClientSession::on_drained() {
  for (const auto& backend : core_.connections.all()) backend->resume_reading();
  requests_.resume();
}

void ClientSession::resume_input() {
  core_.timers.on_activity(client_.now());
  requests_.resume();
}

// Like a server, pgweir still answers a client that has only closed its sending side.
void ClientSession::on_end_of_input(Stream::Outcome outcome) {
  if (outcome == Stream::Outcome::Failed && tls() != nullptr && tls()->rejected()) {
    client_.write_log(log::Level::Log, "TLS connection from client failed: {}", tls()->error());
    if (login_.pending() != nullptr)
      count_failed_login(client_.services.runtime, shmem::LoginFailure::Tls);
  }
  stream_.send_queued();
  if (outcome != Stream::Outcome::Closed || stream_.broken() || !owes_replies())
    return end("the client closed the connection without a Terminate message");
  if (core_.half_close.active()) return;
  core_.half_close.begin(client_.now());
  client_.services.host.set_deadline(client_.now() + HalfClose::kCheckInterval);
  stream_.pause_reading();
}

bool ClientSession::owes_replies() const {
  const bool is_held = is_one_of(gate_, Gate::Held, Gate::HeldExceptTurns);
  if (login_.pending() != nullptr) return false;
  if (stream_.pending() > 0 ||
      (core_.reader.has_input() && (requests_.blocked() || scheduler_.due() || is_held)))
    return true;
  return is_console() ? login_.console()->busy() : parts_.relay.owes_replies();
}

// Nothing here may be deferred: the sender may send its next statement as soon as this returns.
void ClientSession::cancel(std::int64_t received_ms) {
  if (is_console()) return login_.console()->cancel();
  // The statement arrives on another socket than the request, and may not have been read yet.
  if (!closing() && core_.exchange.idle() && stream_.reading()) receive();
  if (scheduler_.due()) run();
  if (!core_.cancel.is_stale(received_ms)) requests_.cancel_batch();
}

void ClientSession::cancel_for_administrator() {
  if (client_.login == nullptr || report().activity().fingerprint == 0) return;
  client_.write_log(log::Level::Log, "canceling statement {:016x} at an administrator's request",
                    report().activity().fingerprint);
  requests_.cancel_batch();
}

Monotonic ClientSession::check_times(Monotonic now) {
  if (client_.login == nullptr || closing()) return Monotonic::max();
  if (core_.half_close.expired(now) && waits())
    end("the client disconnected while waiting for a server");
  if (parts_.recovery.client_is_gone(fd(), now)) on_end_of_input(Stream::Outcome::Failed);
  const bool outdated = client_.config().server_fast_close && !client_.shares_connections() &&
                        has_outdated_connection();
  if (outdated && between_transactions() && !core_.reader.has_batch())
    fail(make_fatal(
        sqlstate::kAdminShutdown, "database configuration changed",
        "The session's server connection was opened with settings that have since changed.",
        "server_fast_close is on."));
  const std::string_view delayed = delayed_command();
  if (!delayed.empty()) end_idle_pin(delayed, now);
  if (closing()) return Monotonic::max();

  auto [error, next] = core_.check_timers(now);
  if (error) fail(parts_.recovery.on_timeout(std::move(*error)));
  const bool is_watched = outdated || !delayed.empty() || core_.half_close.active();
  return is_watched ? std::min(next, now + HalfClose::kCheckInterval) : next;
}

// The operator's command that waits for this session's connections, in transaction pooling.
std::string_view ClientSession::delayed_command() const {
  if (core_.connections.empty() || !client_.shares_connections() || identity().is_replication())
    return {};
  const shmem::PoolerState& state = client_.services.control.state();
  if (state.shutdown == shmem::PoolerAction::WaitForServers) return "SHUTDOWN";
  if (state.paused(identity().database)) return "PAUSE";
  return is_awaited_ && has_outdated_connection() ? "WAIT_CLOSE" : "";
}

// An idle client may keep its pin for days. PgBouncer has no pins, so its procedures do not wait.
void ClientSession::end_idle_pin(std::string_view command, Monotonic now) {
  constexpr Milliseconds kIdle{1000};
  const Pin pin = parts_.pooling.pin();
  if (pin == Pin::None || has_open_work() || !idle_for(now, kIdle)) return;
  fail(make_fatal(sqlstate::kAdminShutdown,
                  fmt::format("terminating connection because {} waits for its server connection, "
                              "which is pinned: {}",
                              command, admin::pin_text(pin))));
}

void ClientSession::fail(Error error) {
  if (closing()) return;
  if (login_.pending() != nullptr) login_.pending()->count_refusal(error);
  error.severity = Severity::Fatal;
  // libpq tries its next host only after this SQLSTATE.
  const bool is_unavailable =
      login_.pending() != nullptr && error.sqlstate == sqlstate::kCannotConnectNow;
  if (client_.services.runtime.pgbouncer_errors()) error = as_pgbouncer(std::move(error));
  if (is_unavailable) error.sqlstate = sqlstate::kCannotConnectNow;
  stream_.uncork();
  // A script that sees the error may read the log at once.
  const bool cut_off = core_.output.sent_partial_message();
  if (cut_off) {
    client_.write_log(log::Level::Log, "disconnecting the client in the middle of a response: {}",
                      error.one_line());
  } else {
    log_client_error(client_.services.runtime, client_.log_context(), error);
  }
  end(error.message, cut_off || core_.exchange.forwarded_fatal() ? nullptr : &error);
}

void ClientSession::end(std::string_view why, const Error* last) {
  if (closing()) return;
  log_client_closed(client_.services.runtime, client_.log_context(), why,
                    epoch_seconds(wall_now()) - client_.connected_epoch, client_.login != nullptr);
  if (last != nullptr) {
    core_.output.error(*last);
    stream_.discard_input(); // closing with unread input would discard the error
  }
  requests_.close();
  login_.abandon();
  stream_.close();
  client_.services.host.on_closed(slot_);
}

bool ClientSession::can_sleep() const {
  const bool quiet = stream_.reading() && stream_.pending() == 0 && !stream_.broken() &&
                     !stream_.has_buffered_input();
  if (!between_transactions() || !quiet || client_.login == nullptr) return false;
  const bool is_ordinary = !identity().is_replication() && client_.overrides.config() == nullptr &&
                           gate_ != Gate::Ending;
  return scheduler_.idle() && is_ordinary && parts_.can_save();
}

std::optional<std::string> ClientSession::snapshot(For whom) const {
  // Encoding copies everything, and the result would be too large to keep or send.
  constexpr std::size_t kMaxMemory = 8U << 20U;
  SessionSnapshot snapshot;
  if (parts_.relay.replies.session_memory() > kMaxMemory || !parts_.save(snapshot))
    return std::nullopt;
  if (whom == For::ThisProcess) snapshot.number = client_.number;
  if (whom == For::Another) snapshot.pair = facts_of_pair(*client_.login);
  std::string bytes;
  encode_snapshot(bytes, snapshot);
  return bytes;
}

Transport ClientSession::leave() {
  WEIR_CHECK(core_.connections.empty());
  requests_.leave();
  return stream_.release();
}

admin::SocketFacts ClientSession::facts() const {
  admin::SocketFacts facts = report().facts();
  if (is_console()) facts.state = admin::SocketState::Active;
  const StateSize size = state_size();
  facts.state_bytes = static_cast<std::int64_t>(size.bytes);
  facts.largest_part = size.largest_part;
  return facts;
}

} // namespace weir::child
