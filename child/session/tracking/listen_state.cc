#include "child/session/tracking/listen_state.h"

#include "child/session/tracking/pending_write.h"
#include "common/base/ascii.h"
#include "common/base/byte_reader.h"
#include "common/base/sqlstate.h"
#include "common/wire/backend.h"
#include "common/wire/encode.h"

namespace weir::child {
namespace {

// In the place of a notification that the client could not read.
NotificationPtr unreadable(const Notification& notification) {
  Error notice = make_error(
      sqlstate::kWarning, "a notification on channel \"" + notification.channel + "\" was dropped",
      "client_encoding was changed after LISTEN, and the notification is not plain ASCII.",
      "Run UNLISTEN, then LISTEN again.");
  notice.severity = Severity::Warning;
  auto told = std::make_shared<Notification>();
  told->channel = notification.channel;
  wire::encode_notice(told->message, notice);
  return told;
}

// The process id of the connection that ran NOTIFY.
std::int32_t sender_of(const Notification& notification) {
  return ByteReader(as_bytes(notification.message).subspan(5)).i32();
}

std::string with_sender(std::string message, std::uint32_t pid) {
  for (unsigned i = 0; i < 4; ++i) message[5 + i] = static_cast<char>(pid >> (24 - 8 * i) & 0xffU);
  return message;
}

bool calls(const parser::Statement& statement, std::string_view function) {
  return std::ranges::count(statement.functions, function, &parser::Name::name) > 0;
}

bool lists_channels(const parser::Statement& statement) {
  return calls(statement, "pg_listening_channels");
}

bool sends_notification(const parser::Statement& statement) {
  return statement.kind == parser::StatementKind::Notify || calls(statement, "pg_notify");
}

bool continues_after_commit(const Batch& batch) {
  bool committed = false;
  return batch.any_executed([&](const parser::Statement& statement) {
    return std::exchange(committed, statement.kind == parser::StatementKind::Commit);
  });
}

} // namespace

// Notifications committed before a LISTEN are not for the client, and those before an UNLISTEN are.
bool ListenState::needs_catch_up(const RoutePlan& plan) const {
  using enum lb::NamedChange;
  return active() &&
         (state_->channels.is_unsettled() || plan.changes(Unlisten, UnlistenAll, DiscardAll));
}

bool ListenState::needs_idle_connection(const RoutePlan& plan) const {
  return plan.changes(lb::NamedChange::Listen) || needs_catch_up(plan) ||
         (active() && (state_->notifies || plan.any_statement(lists_channels)));
}

Step ListenState::before_send(const Batch& batch, const RoutePlan& plan) {
  if (!core_.exchange.idle() && needs_idle_connection(plan)) return core_.await_replies();
  bool subscribed = true;
  for (const RoutePlan::Entry& entry : plan.entries) {
    for (const lb::NamedEffect& effect : entry.text->effects.named) {
      if (effect.change == lb::NamedChange::Listen) subscribed &= subscribe(effect.name);
    }
  }
  if (!subscribed || (needs_catch_up(plan) && !catch_up()))
    return Step::park(ClientState::AwaitListener);
  if (!active()) return Step::Next;
  const bool uncommitted = state_->channels.is_unsettled();
  state_->continues = uncommitted && continues_after_commit(batch);
  // A NOTIFY may have preceded the transaction's first LISTEN.
  state_->notifies |=
      (uncommitted && !core_.transaction.idle()) || plan.any_statement(sends_notification);
  return Step::Next;
}

// False while the listener's reply is outstanding.
bool ListenState::subscribe(std::string_view channel) {
  using Answer = SharedListener::Answer;
  if (active() && state_->channels.listens(channel)) return true;
  const std::string_view encoding = core_.parameters.value("client_encoding");
  const bool utf8 = encoding == "UTF8" && core_.parameters.value("server_encoding") == "UTF8";
  // Of several hosts, only the session's own has its notifications.
  const bool has_one_writer =
      !client_.is_rerouted() && client_.route().server && client_.route().server->hosts.size() <= 1;
  if (encoding.empty() || !has_one_writer || !is_certain_channel(channel, utf8)) return true;
  const BackendKey& key = client_.identity.key;
  const std::string& database = client_.servers->replicates() ? client_.catalog() : key.database;
  const std::string user = client_.servers->replicates() ? "" : key.user;
  if (!active())
    state_ = std::make_unique<State>(
        State{{client_.servers, database, user, std::string(encoding)},
              NotificationQueue(static_cast<std::size_t>(client_.config().shared_listen_buffer))});
  const Answer answer = listener().subscribe(state_->place, client_.secret, channel, *this);
  if (answer != Answer::Never) state_->channels.reserve(channel);
  if (answer == Answer::Listens) return true;
  if (answer == Answer::Soon && client_.now() < core_.wait_deadline()) return false;
  if (answer == Answer::Soon) listener().give_up(state_->place, channel, *this);
  state_->channels.drop(channel);
  return true;
}

// False until all notifications committed so far have arrived.
bool ListenState::catch_up() {
  using enum State::CatchUp;
  if (state_->catch_up == Done) {
    state_->catch_up = No;
    if (core_.transaction.idle()) deliver();
    return true;
  }
  if (std::exchange(state_->catch_up, Requested) == Requested) return false;
  listener().catch_up(state_->place, state_->guard.wrap([this] {
    state_->catch_up = State::CatchUp::Done;
    client_.services.waiters.wake_soon();
  }));
  return false;
}

SetupQueryPtr ListenState::show_channels(Backend& backend, const RoutePlan& plan) {
  if (!core_.transaction.idle() || !listens() || std::exchange(state_->shown, false) ||
      !plan.any_statement(lists_channels))
    return nullptr;
  const auto& names = state_->channels.listened();
  state_->channels.leave_all_behind();
  state_->ran_on = &backend;
  return setup_sql(backend, for_each_channel("LISTEN", {names.begin(), names.end()}),
                   [this](InternalResult&) {
                     state_->shown = true;
                     return SetupOutcome::Continue;
                   });
}

bool ListenState::is_duplicate(Bytes message) const {
  const auto notification = wire::parse_notification(message.subspan(5));
  return notification && is_shared(notification->channel);
}

std::string ListenState::for_client(const Backend& backend, Bytes message) const {
  note_notification(client_);
  std::string text(as_text(message));
  const bool own = ByteReader(message.subspan(5)).i32() == backend.pid && backend.pid != 0;
  return own ? with_sender(std::move(text), client_.cancel_key.pid) : text;
}

bool ListenState::claim(const Backend& backend) {
  State::Claim& claim = state_->claim;
  if (!state_->notifies || !core_.exchange.idle() || !client_.is_primary(backend)) return true;
  if (claim.connection == backend.serial) return claim.settled;
  claim = {backend.serial, backend.pid};
  listener().catch_up(state_->place, state_->guard.wrap([this, serial = backend.serial] {
    if (state_->claim.connection == serial) state_->claim.settled = true;
    client_.services.waiters.wake_soon();
  }));
  return false;
}

bool ListenState::allows_release() {
  state_->release_due = state_->owes_ready && state_->claim.settled;
  if (!state_->release_due) state_->claim = {};
  return !state_->release_due;
}

void ListenState::on_ready(const Backend& backend) {
  for (const std::string& channel :
       state_->channels.on_ready(backend.status, core_.exchange.failed()))
    listener().give_up(state_->place, channel, *this);
  if (backend.status != 'I') return;
  if (state_->channels.has_left_behind()) state_->ran_on = &backend;
  state_->continues = false;
  state_->queue.keep_only(state_->channels.listened());
  drop_if_unused();
}

void ListenState::drop_if_unused() {
  if (!state_->owes_ready && state_->channels.reserved().empty() &&
      !state_->channels.has_left_behind() && state_->queue.empty())
    state_.reset();
}

SetupQueryPtr ListenState::unlisten() {
  if (!state_->channels.has_left_behind()) return nullptr;
  const std::string sql = for_each_channel("UNLISTEN", state_->channels.take_left_behind());
  Backend* backend =
      core_.connections.find([this](Backend& one) { return &one == state_->ran_on; });
  drop_if_unused();
  return backend != nullptr ? setup_sql(*backend, sql) : nullptr;
}

void ListenState::on_notification(const NotificationPtr& notification) {
  // The reply to the COMMIT of a LISTEN may be outstanding. on_ready() drops what was not wanted.
  const Backend* own = core_.connections.active();
  const bool may_listen =
      !core_.exchange.idle() &&
      (state_->continues || (own != nullptr && sender_of(*notification) == own->pid));
  const std::string& channel = notification->channel;
  if (!state_->channels.listens(channel) && !may_listen) return;
  note_notification(client_);
  constexpr std::size_t kBinaryBytes = 9; // the type, the length and the sender's process ID
  const bool readable = state_->place.encoding == core_.parameters.value("client_encoding") ||
                        is_ascii(std::string_view(notification->message).substr(kBinaryBytes));
  if (!readable) {
    state_->queue.add(unreadable(*notification));
  } else if (state_->claim.settled && sender_of(*notification) == state_->claim.pid) {
    state_->queue.add(std::make_shared<Notification>(
        Notification{channel, with_sender(notification->message, client_.cancel_key.pid)}));
  } else {
    state_->queue.add(notification);
  }
  on_event_();
}

void ListenState::on_listener_lost(const Error& error) {
  state_->loss = error;
  on_event_();
}

void ListenState::deliver() {
  constexpr std::size_t kWriteSize = 64U << 10U;
  std::string& out = client_.services.runtime.message_room();
  while (!state_->queue.empty() && !core_.output.full()) {
    out.clear();
    state_->queue.take(out, kWriteSize);
    core_.output.write(out);
    client_.traffic.count(shmem::Traffic::Sent, out.size());
  }
}

bool ListenState::delays_ready(bool may_delay) {
  listener().look(state_->place);
  if (!std::exchange(state_->notifies, false) || !listens() || !may_delay) {
    deliver();
    return false;
  }
  state_->owes_ready = true;
  listener().catch_up(state_->place, state_->guard.wrap([this] {
    deliver();
    state_->owes_ready = false;
    core_.output.ready('I');
    on_event_();
  }));
  return true;
}

bool ListenState::can_carry() const {
  if (!active()) return true;
  const bool is_changing = state_->channels.is_unsettled() || state_->channels.has_left_behind();
  return !is_changing && !state_->owes_ready && !state_->loss && !overflowed() &&
         state_->catch_up != State::CatchUp::Requested;
}

void ListenState::save(std::vector<std::string>& channels,
                       std::vector<Notification>& queued) const {
  if (!listens()) return;
  channels.assign(state_->channels.listened().begin(), state_->channels.listened().end());
  for (const NotificationPtr& one : state_->queue.waiting()) queued.push_back(*one);
}

void ListenState::restore(const SharedListener::Place& place,
                          const std::vector<std::string>& channels,
                          std::vector<Notification> queued) {
  state_ = std::make_unique<State>(State{
      place, NotificationQueue(static_cast<std::size_t>(client_.config().shared_listen_buffer))});
  for (const std::string& channel : channels) {
    listener().subscribe(place, client_.secret, channel, *this);
    state_->channels.adopt(channel);
  }
  for (Notification& one : queued)
    state_->queue.add(std::make_shared<const Notification>(std::move(one)));
  on_event_();
}

void ListenState::stop() {
  if (!active()) return;
  for (const std::string& channel : state_->channels.reserved())
    listener().give_up(state_->place, channel, *this);
  state_.reset();
}

} // namespace weir::child
