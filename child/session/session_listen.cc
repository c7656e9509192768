// LISTEN through the shared listening connection (shared_listen): see client_session.h and
// shared_listener.h.
//
// A LISTEN runs on a server like any other statement, which judges it and its transaction; but it
// is sent only once the shared connection has the channel, and afterwards the connection that ran
// it is told to forget it. So nothing that is committed behind the client's LISTEN is missed, and
// what the client hears comes from the shared connection alone.
#include <algorithm>

#include "child/backend/internal_query.h"
#include "child/notify/shared_listening.h"
#include "child/session/client_session.h"
#include "common/base/ascii.h"
#include "common/base/byte_reader.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/config/config.h"
#include "common/wire/backend.h"
#include "common/wire/encode.h"

namespace weir::child {
namespace {

using Answer = SharedListener::Answer;

constexpr std::size_t kWriteSize = 64U << 10U;

// In the place of a notification that the client could not read.
NotificationPtr unreadable(const Notification& notification) {
  Error notice = make_error(
      sqlstate::kWarning, "a notification on channel \"" + notification.channel + "\" is lost",
      "client_encoding was changed after LISTEN, and the notification is not plain ASCII.",
      "UNLISTEN and LISTEN again.");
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

bool calls(const parser::Statement& statement, std::string_view function) {
  return std::any_of(statement.functions.begin(), statement.functions.end(),
                     [&](const parser::Name& name) { return name.name == function; });
}

template <typename Is>
bool any_statement(const std::vector<const Resolution*>& resolutions, Is is) {
  return std::any_of(resolutions.begin(), resolutions.end(), [&](const Resolution* resolution) {
    const auto& statements = resolution->facts->facts.statements;
    return std::any_of(statements.begin(), statements.end(), is);
  });
}

bool shows_channels(const std::vector<const Resolution*>& resolutions) {
  return any_statement(resolutions, [](const parser::Statement& statement) {
    return calls(statement, "pg_listening_channels");
  });
}

bool unlistens(const std::vector<const Resolution*>& resolutions) {
  return std::any_of(resolutions.begin(), resolutions.end(), [](const Resolution* resolution) {
    const auto& named = resolution->effects.named;
    return std::any_of(named.begin(), named.end(), [](const lb::NamedEffect& effect) {
      return effect.change == lb::NamedChange::Unlisten ||
             effect.change == lb::NamedChange::UnlistenAll ||
             effect.change == lb::NamedChange::DiscardAll;
    });
  });
}

// More runs behind the end of a transaction.
bool goes_on_behind_commit(const Batch& batch) {
  bool committed = false;
  for (const BatchItem& item : batch.items) {
    if (item.what != Sent::Query && item.what != Sent::Execute) continue;
    const FactsPtr facts = item.what == Sent::Query    ? item.facts
                           : item.statement != nullptr ? item.statement->facts
                                                       : nullptr;
    if (committed) return true;
    if (facts == nullptr) continue;
    for (const parser::Statement& statement : facts->facts.statements) {
      if (committed) return true;
      committed = statement.kind == parser::StatementKind::Commit;
    }
  }
  return false;
}

} // namespace

// As the client was last told.
std::string_view ClientSession::reported(std::string_view name) const {
  for (const ParameterList* list :
       {&told_, static_cast<const ParameterList*>(&info_->parameters)}) {
    const auto it = std::find_if(list->begin(), list->end(),
                                 [&](const auto& parameter) { return parameter.first == name; });
    if (it != list->end()) return it->second;
  }
  return {};
}

// Before the batch is sent: the channels of its LISTENs. Something: it cannot be sent yet.
std::optional<ClientSession::Dispatch> ClientSession::subscribe_first() {
  // What follows a LISTEN, or its COMMIT, may look at what the notifications are about: not before
  // all of them are heard. And what follows a NOTIFY comes behind the client's own notification.
  if (listening_ != nullptr && (listening_->channels.is_unsettled() || listening_->notifies) &&
      !tracker_.idle())
    return await_replies();
  // What it tells has to be on its connection first.
  if (listening_ != nullptr && !tracker_.idle() && shows_channels(resolutions_))
    return await_replies();
  bool all = true;
  for (const Resolution* resolution : resolutions_) {
    for (const lb::NamedEffect& named : resolution->effects.named) {
      if (named.change != lb::NamedChange::Listen) continue;
      if (!tracker_.idle()) return await_replies();
      all = subscribe(named.name) && all;
    }
  }
  if (all && listening_ != nullptr &&
      (listening_->channels.is_unsettled() || unlistens(resolutions_))) {
    if (!tracker_.idle()) return await_replies();
    all = catch_up();
  }
  if (!all) {
    set_state(ClientState::AwaitPrimary);
    services_.waiters.wait(*this);
    return Dispatch::Waiting;
  }
  if (listening_ == nullptr) return std::nullopt;
  listening_->goes_on = listening_->channels.is_unsettled() && goes_on_behind_commit(batch_);
  // Before a LISTEN inside of a block there may have been a NOTIFY too.
  listening_->notifies =
      listening_->notifies || (status_ != 'I' && listening_->channels.is_unsettled()) ||
      any_statement(resolutions_, [](const parser::Statement& statement) {
        return statement.kind == parser::StatementKind::Notify || calls(statement, "pg_notify");
      });
  return std::nullopt;
}

// What was committed before a LISTEN is not for it, and what was before an UNLISTEN is: all of that
// has to have arrived. False: it is awaited.
bool ClientSession::catch_up() {
  using CaughtUp = SharedListening::CaughtUp;
  if (listening_->caught_up == CaughtUp::Yes) {
    listening_->caught_up = CaughtUp::No;
    if (status_ == 'I') write_notifications();
    return true;
  }
  if (std::exchange(listening_->caught_up, CaughtUp::Asked) == CaughtUp::Asked) return false;
  services_.shared_listener.catch_up(listening_->place,
                                     [this, alive = std::weak_ptr<char>(alive_)] {
                                       if (alive.expired() || listening_ == nullptr) return;
                                       listening_->caught_up = CaughtUp::Yes;
                                       services_.waiters.wake_soon();
                                     });
  return false;
}

// pg_listening_channels() tells of the connection that it runs on: that listens for as long as it
// takes.
bool ClientSession::show_channels(Backend& backend) {
  SharedListening& listening = *listening_;
  if (status_ != 'I' || !listening.channels.listens() || std::exchange(listening.shown, false))
    return true;
  if (!shows_channels(resolutions_)) return true;
  const auto& names = listening.channels.listened();
  std::string query;
  wire::encode_query(query, for_each_channel("LISTEN", {names.begin(), names.end()}));
  listening.channels.leave_all_behind();
  listening.left_on = &backend;
  listening.shown = true;
  backend.prepared.erase(std::string()); // a Query ends it
  start_internal(backend, std::move(query), 1, [this, raw = &backend](InternalResult& result) {
    if (result.lost) {
      remove_backend(*raw);
      batch_.node = -1;
    }
    pump();
  });
  return false;
}

// False: the answer is still to come.
bool ClientSession::subscribe(std::string_view channel) {
  if (listening_ != nullptr && listening_->channels.listens(channel)) return true;
  const std::string_view encoding = reported("client_encoding");
  if (encoding.empty() ||
      !is_certain_channel(channel, encoding == "UTF8" && reported("server_encoding") == "UTF8"))
    return true;
  if (listening_ == nullptr) {
    listening_ = std::make_unique<SharedListening>(
        SharedListener::Place(identity_.key.database, encoding),
        static_cast<std::size_t>(services_.runtime.config().shared_listen_buffer));
  }
  ClientChannels& channels = listening_->channels;
  const Answer answer = services_.shared_listener.subscribe(listening_->place, channel, *this);
  if (answer != Answer::Never) channels.reserve(channel);
  if (answer == Answer::Listens) return true;
  const bool too_late = answer == Answer::Soon && wait_deadline() <= services_.runtime.loop().now();
  if (answer == Answer::Soon && !too_late) return false;
  if (too_late) services_.shared_listener.give_up(listening_->place, channel, *this);
  channels.drop(channel); // it stays with the connection that runs it
  return true;
}

bool ClientSession::listens_through(std::string_view channel) const {
  return listening_ != nullptr && listening_->channels.is_reserved(channel);
}

// A notification from the session's own connection that the shared one tells too.
bool ClientSession::is_heard_twice(char tag, Bytes message) const {
  if (listening_ == nullptr || tag != 'A') return false;
  const auto notification = wire::parse_notification(message.subspan(5));
  return notification && listening_->channels.is_reserved(notification->channel);
}

// What the session's own connection has told while pgweir asked it something.
void ClientSession::pass_on(const std::vector<std::string>& notifications) {
  for (const std::string& message : notifications) {
    if (server_left_ == 0 && !is_heard_twice('A', as_bytes(message))) stream_.write(message);
  }
}

// An exchange on BACKEND ends with ready_status_, and the client does not know yet.
void ClientSession::settle_listening(const Backend& backend) {
  for (const std::string& channel : listening_->channels.on_ready(ready_status_, failed_)) {
    services_.shared_listener.give_up(listening_->place, channel, *this);
  }
  if (ready_status_ != 'I') return;
  if (listening_->channels.has_left_behind()) listening_->left_on = &backend;
  listening_->goes_on = false;
  listening_->waiting.keep_only(listening_->channels.listened());
  routing_.shared_listening = listening_->channels.listens();
  if (listening_->is_over()) listening_.reset();
}

// The connection that ran LISTEN forgets it before anybody else can have it. The session may go on
// meanwhile.
void ClientSession::unlisten() {
  if (!listening_->channels.has_left_behind()) return;
  const std::string sql = for_each_channel("UNLISTEN", listening_->channels.take_left_behind());
  const auto it = std::find_if(set_.begin(), set_.end(), [this](const auto& backend) {
    return backend.get() == listening_->left_on;
  });
  if (listening_->is_over()) listening_.reset();
  if (it == set_.end()) return;
  Backend& backend = **it;
  backend.prepared.erase(std::string()); // a Query ends it
  std::string query;
  wire::encode_query(query, sql);
  InternalQuery* running = InternalQuery::start(
      services_, backend, std::move(query), 1, [this, raw = &backend](InternalResult& result) {
        std::erase_if(abandoned_, [raw](const Abandoned& one) { return one.backend == raw; });
        if (!result.lost && !result.error) {
          raw->set_user(this);
          pass_on(result.notifications);
        } else if (nothing_is_lost_with(*raw)) {
          remove_backend(*raw);
        } else {
          return fail(
              make_fatal(sqlstate::kConnectionFailure, "the connection to the server was lost"));
        }
        give_back();
        if (!in_.empty()) schedule_pump();
      });
  abandoned_.push_back({&backend, running});
}

void ClientSession::on_notification(const NotificationPtr& notification) {
  SharedListening& listening = *listening_;
  const std::string& channel = notification->channel;
  // The answer to a COMMIT may still be on its way: then it is not known yet that the client
  // listens. Its own NOTIFY is for it all the same, and behind the COMMIT more may have run, and
  // seen what is older than this. What it does not listen to after all is dropped then.
  const bool may_listen =
      !tracker_.idle() &&
      (listening.goes_on || (active_ != nullptr && sender_of(*notification) == active_->pid));
  const bool wanted = channel.empty() ? listening.channels.listens()
                                      : listening.channels.listens(channel) || may_listen;
  if (!wanted) return;
  const bool readable =
      listening.place.second == reported("client_encoding") || is_ascii(notification->message);
  listening.waiting.add(readable ? notification : unreadable(*notification));
  if (std::exchange(listening.will_notify, true)) return;
  // All that has arrived in this turn leaves in one write.
  services_.runtime.loop().defer([this, alive = std::weak_ptr<char>(alive_)] {
    if (alive.expired() || listening_ == nullptr) return;
    listening_->will_notify = false;
    notify();
  });
}

// As a server does it: between two messages, and never within a transaction.
bool ClientSession::may_be_notified() const {
  return state_ == ClientState::Idle && status_ == 'I' && tracker_.idle() && !tracker_.unsynced() &&
         !tracker_.skipping() && server_left_ == 0 && !batch_.retained && hold_.empty();
}

void ClientSession::notify() {
  if (listening_ == nullptr || state_ == ClientState::Closing) return;
  if (listening_->waiting.overflowed()) {
    return fail(make_fatal(
        sqlstate::kProgramLimitExceeded, "too many notifications wait for this client",
        "More than shared_listen_buffer allows have come while it did not read, or was in a transaction."));
  }
  if (may_be_notified()) write_notifications();
}

void ClientSession::write_notifications() {
  std::string& room = services_.runtime.message_room();
  while (!listening_->waiting.empty() && stream_.pending() < kOutputHighMark) {
    room.clear();
    listening_->waiting.take(room, kWriteSize);
    stream_.write(room);
    traffic_.count(shmem::Traffic::Sent, room.size());
  }
}

// An exchange has ended, and all but its ReadyForQuery is with the client. As with a server the
// client's own notifications come before that. True: they are still awaited, and the ReadyForQuery
// will follow them.
bool ClientSession::await_own_notifications() {
  services_.shared_listener.look(listening_->place);
  const bool notifies =
      std::exchange(listening_->notifies, false) && listening_->channels.listens();
  if (!notifies || !tracker_.idle() || state_of_session_.owes_startup()) {
    write_notifications();
    return false;
  }
  listening_->owes_ready = true;
  services_.shared_listener.catch_up(
      listening_->place, [this, alive = std::weak_ptr<char>(alive_)] {
        if (alive.expired() || listening_ == nullptr || state_ == ClientState::Closing) return;
        write_notifications();
        listening_->owes_ready = false;
        std::string ready;
        wire::encode_ready_for_query(ready, 'I');
        stream_.write(ready);
        if (!in_.empty() || input_ended_) schedule_pump();
      });
  return true;
}

bool ClientSession::owes_ready() const {
  return listening_->owes_ready;
}

void ClientSession::stop_listening() {
  if (listening_ == nullptr) return;
  for (const std::string& channel : listening_->channels.reserved())
    services_.shared_listener.give_up(listening_->place, channel, *this);
  listening_.reset();
}

} // namespace weir::child
