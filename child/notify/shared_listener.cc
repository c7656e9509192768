#include "child/notify/shared_listener.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <functional>
#include <optional>

#include "child/backend/unpooled_connection.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/ledger/listener_budget.h"
#include "common/shmem/mapping.h"
#include "common/wire/backend.h"
#include "common/wire/encode.h"
#include "common/wire/frame.h"

namespace weir::child {
namespace {

constexpr std::chrono::seconds kRetry{1};
constexpr std::chrono::seconds kUnused{3}; // DROP DATABASE waits 5 s for other sessions
// A server that says nothing for so long is asked whether it is there.
constexpr std::chrono::seconds kSilence{10};

} // namespace

class SharedListener::Connection final : public BackendUser {
public:
  Connection(const BackendServices& services, WaitQueue& waiters, const Place& place)
      : services_(services), waiters_(waiters), place_(place) {}

  Answer subscribe(const std::optional<auth::Secret>& secret, std::string_view channel,
                   Subscriber& who) {
    secret_ = secret;
    if (subscriptions_.is_heard(channel)) {
      subscriptions_.add(channel, who);
      return Answer::Listens;
    }
    open();
    if (refused_ || (connection_ == nullptr && is_paused())) { // PAUSE may wait for this client
      subscriptions_.remove(channel, who);
      return Answer::Never;
    }
    subscriptions_.add(channel, who);
    tell_soon();
    return Answer::Soon;
  }

  void give_up(std::string_view channel, Subscriber& who) {
    subscriptions_.remove(channel, who);
    tell_soon();
  }

  void look() {
    if (listens()) connection_->backend().look();
  }

  // A server tells what it has to tell before it says that it is ready.
  void catch_up(std::function<void()> done) {
    if (!listens()) return services_.runtime.loop().defer(std::move(done));
    ask("", {}, std::move(done));
  }

  bool can_carry() const {
    return subscriptions_.empty() ||
           (listens() && asked_.empty() && !subscriptions_.has_changes() &&
            child::can_carry(connection_->backend()));
  }

  CarriedConnection carry(const TakeSocket& take) {
    CarriedConnection carried = carry_connection(connection_->backend(), take);
    connection_.reset();
    return carried;
  }

  void adopt(std::unique_ptr<Backend> backend) {
    const process::RoleContext& context = services_.runtime.context();
    if (backend->key().on_nodes) slot_.emplace(*context.ledger, context.slot);
    backend->pause_reading();
    connection_ = std::make_unique<UnpooledConnection>(services_, std::move(backend));
    connection_->backend().set_user(this);
    wanted_at_ = heard_at_ = services_.runtime.loop().now();
    worked_ = true;
  }

  void resume() {
    if (!listens()) return;
    Backend& backend = connection_->backend();
    backend.resume_reading();
    backend.poke();
  }

  void look_at_nodes() {
    if (!subscriptions_.empty()) open();
    was_paused_ |= is_paused();
    if (connection_ == nullptr) return;
    const Backend& backend = connection_->backend();
    // Reconnecting ends the clients' sessions, so an encrypted connection outlives a new
    // certificate.
    if (backend.tls() == nullptr && backend.has_old_tls_settings())
      return lose(make_error(sqlstate::kConnectionFailure, "the server TLS settings changed"));
    if (listens() && is_superseded(backend))
      return lose(make_error(sqlstate::kConnectionFailure, "the database may have another server"));
    const int primary = place_.servers->writer();
    // A silent primary may answer again, and the transactions that finish on a drained one may
    // still notify.
    const shmem::NodeView& nodes = services_.cluster.nodes();
    const bool is_in_service =
        backend.node() == shmem::kDirectNode ||
        (nodes.has(backend.node()) && nodes.at(backend.node()).admin == shmem::NodeAdmin::Ready);
    const bool may_stay = is_in_service || services_.cluster.drained_primary() == backend.node();
    if (may_stay && !backend.has_moved() && (primary < 0 || primary == backend.node())) return;
    lose(make_error(
        sqlstate::kConnectionFailure,
        fmt::format("node {} is no longer the primary, or is unavailable", backend.node())));
  }

  void sweep(Monotonic now) {
    look_at_nodes();
    if (now - wanted_at_ >= kUnused && asked_.empty()) {
      close();
      slot_.reset();
    }
    if (!listens()) return;
    if (asked_.empty()) {
      if (now - heard_at_ > kSilence) ask("", {});
    } else if (now - asked_.front().at >
               Milliseconds(services_.runtime.config().internal_query_timeout)) {
      lose(make_error(sqlstate::kConnectionFailure,
                      connection_->backend().name() + " is not responding"));
    }
  }

private:
  struct Asked {
    Monotonic at;
    Subscriptions::Changes changes;
    std::function<void()> done; // may be empty
  };

  void open() {
    const Monotonic now = services_.runtime.loop().now();
    const int primary = place_.servers->writer();
    wanted_at_ = now;
    if (connection_ != nullptr || now < retry_at_ || primary < 0 || is_paused()) return;
    BackendKey key{place_.database, place_.user, {}, {{"client_encoding", place_.encoding}}};
    key.on_nodes = place_.user.empty();
    Result<std::optional<auth::Secret>> secret =
        services_.credentials.for_server(key.target(), secret_);
    if (key.on_nodes) {
      key.user = services_.credentials.service_user();
      secret = services_.credentials.for_service(key.user);
      if (key.user.empty() || !secret)
        return refuse("sr_check_user is not set or has no usable password");
      if (!slot_ && !take_slot(primary))
        return refuse("the primary has no free connection for a listener; see its max_connections");
    }
    was_paused_ = false;
    retry_at_ = now + kRetry;
    reconnect_at_ = services_.control.state().reconnect_at(key.database);
    connection_ = std::make_unique<UnpooledConnection>(
        services_, primary, std::move(key), std::move(*secret), ServiceSettings{},
        [this](const LoginFailure* failure) { logged_in(failure); });
  }

  // The clients' writes may go to another server now.
  bool is_superseded(const Backend& backend) const {
    if (backend.standing() != Standing::Current) return true;
    if (place_.servers->replicates() || is_paused()) return false;
    return was_paused_ || services_.control.state().reconnect_at(place_.database) > reconnect_at_ ||
           !place_.servers->still_lists(backend.server);
  }

  bool is_paused() const {
    return !place_.servers->replicates() && services_.control.state().paused(place_.database);
  }

  bool take_slot(int primary) {
    const process::RoleContext& context = services_.runtime.context();
    slot_.emplace(*context.ledger, context.slot);
    const shmem::Observation seen = services_.cluster.observation(primary);
    if (seen.max_connections > 0 &&
        !ledger::listeners_fit(services_.runtime.config(),
                               seen.max_connections - seen.reserved_connections,
                               context.ledger->leased_on(primary), context.ledger->listeners()))
      slot_.reset();
    return slot_.has_value();
  }

  // Those who ask for a channel while this holds listen on their own connections.
  void refuse(std::string_view why) {
    if (!std::exchange(refused_, true)) {
      log::warning(
          "cannot open a shared LISTEN connection to database \"{}\", so clients that run LISTEN stay pinned: {}",
          place_.database, why);
      waiters_.wake_soon();
    }
  }

  void logged_in(const LoginFailure* failure) {
    if (failure != nullptr) {
      const bool server_is_away = failure->is_outage();
      close();
      if (!server_is_away) refuse(failure->error.one_line());
      return;
    }
    if (connection_->backend().parameters.standby() == true) {
      close();
      return refuse("the server is a standby");
    }
    if (!connection_->has_own_session()) {
      close();
      return refuse("the server is a connection pooler");
    }
    refused_ = false;
    connection_->backend().set_user(this);
    heard_at_ = services_.runtime.loop().now();
    subscriptions_.start_again();
    tell();
  }

  // Once for all who come or go in this turn.
  void tell_soon() {
    if (!subscriptions_.has_changes() || !listens() || std::exchange(will_tell_, true)) return;
    services_.runtime.loop().defer([this] {
      will_tell_ = false;
      if (listens()) tell();
    });
  }

  bool listens() const { return connection_ != nullptr && !connection_->busy(); }

  void tell() {
    Subscriptions::Changes changes = subscriptions_.take_changes();
    if (changes.none()) return;
    std::string sql = for_each_channel("UNLISTEN", changes.unlisten);
    if (!sql.empty() && !changes.listen.empty()) sql += ';';
    sql += for_each_channel("LISTEN", changes.listen);
    ask(sql, std::move(changes));
  }

  void ask(std::string_view sql, Subscriptions::Changes changes, std::function<void()> done = {}) {
    asked_.push_back({services_.runtime.loop().now(), std::move(changes), std::move(done)});
    connection_->backend().send(wire::query_message(sql));
  }

  std::size_t on_backend_bytes(Backend&, Bytes bytes) override {
    heard_at_ = services_.runtime.loop().now();
    std::size_t taken = 0;
    while (connection_ != nullptr) {
      const Bytes rest = bytes.subspan(taken);
      const wire::FrameHeader header = wire::peek_frame(wire::Direction::FromServer, rest);
      if (header.status == wire::FrameStatus::NeedMore) return taken;
      if (header.status != wire::FrameStatus::Ok || header.total() > Runtime::kReadSize) {
        lose(make_error(sqlstate::kProtocolViolation, "the server sent an invalid message"));
        break;
      }
      if (header.total() > rest.size()) return taken;
      taken += header.total();
      if (const auto error = take(header.tag, rest.first(header.total()))) lose(*error);
    }
    return bytes.size();
  }

  std::optional<Error> take(char tag, Bytes message) {
    const Bytes body = message.subspan(5);
    if (tag == 'E') {
      const auto fields = wire::parse_error_fields(body);
      return fields ? fields->to_error()
                    : make_error(sqlstate::kProtocolViolation,
                                 "the server sent an invalid error message");
    }
    if (tag == 'A') {
      const auto notification = wire::parse_notification(body);
      if (!notification)
        return make_error(sqlstate::kProtocolViolation, "the server sent an invalid notification");
      const std::vector<Subscriber*>& subscribers = subscriptions_.of(notification->channel);
      if (subscribers.empty()) return std::nullopt;
      const auto told = std::make_shared<const Notification>(
          Notification{std::string(notification->channel), std::string(as_text(message))});
      for (Subscriber* subscriber : subscribers) subscriber->on_notification(told);
    }
    if (tag == 'Z') {
      if (asked_.empty())
        return make_error(sqlstate::kProtocolViolation,
                          "the server sent an unexpected ReadyForQuery message");
      const Asked answered = std::move(asked_.front());
      asked_.pop_front();
      worked_ = true;
      subscriptions_.confirm(answered.changes);
      if (!answered.changes.listen.empty()) waiters_.wake_soon();
      if (answered.done) services_.runtime.loop().defer(answered.done);
    }
    return std::nullopt;
  }

  void on_backend_lost(Backend&, const Error& error) override { lose(error); }

  void lose(const Error& error) {
    const bool worked = worked_;
    if (worked && !subscriptions_.empty()) {
      log::warning("lost the shared LISTEN connection of this child process to database \"{}\": {}",
                   place_.database, error.one_line());
      const Error fatal = make_fatal(
          sqlstate::kAdminShutdown, "the shared LISTEN connection to the server was lost",
          "The session would miss notifications.",
          "Connect and run LISTEN again, and then check the data for changes.");
      for (Subscriber* subscriber : subscriptions_.everybody()) subscriber->on_listener_lost(fatal);
    }
    close();
    if (!worked) return;
    retry_at_ = {};
    services_.runtime.loop().defer([this] {
      if (!subscriptions_.empty()) open();
    });
  }

  void close() {
    connection_.reset();
    for (const Asked& question : asked_) {
      if (question.done) services_.runtime.loop().defer(question.done);
    }
    asked_.clear();
    worked_ = false;
    subscriptions_.start_again();
  }

  const BackendServices& services_;

  WaitQueue& waiters_;
  const Place place_;
  std::optional<auth::Secret> secret_;
  bool was_paused_ = false;       // since the connection was opened
  std::int64_t reconnect_at_ = 0; // of the last RECONNECT before the connection was opened
  Subscriptions subscriptions_;
  Monotonic wanted_at_{};
  std::optional<ledger::ListenerSlot> slot_; // kept while a lost connection is replaced
  std::unique_ptr<UnpooledConnection> connection_;
  std::deque<Asked> asked_; // what the server has not answered yet
  Monotonic heard_at_{};
  Monotonic retry_at_{};
  bool worked_ = false;  // the connection has answered a question
  bool refused_ = false; // the last login was, or could not be tried
  bool will_tell_ = false;
};

SharedListener::SharedListener(const BackendServices& services, WaitQueue& waiters)
    : services_(services), waiters_(waiters) {}
SharedListener::~SharedListener() = default;

SharedListener::Answer SharedListener::subscribe(const Place& place,
                                                 const std::optional<auth::Secret>& secret,
                                                 std::string_view channel, Subscriber& who) {
  auto& connection = connections_[place];
  if (connection == nullptr) connection = std::make_unique<Connection>(services_, waiters_, place);
  return connection->subscribe(secret, channel, who);
}

void SharedListener::give_up(const Place& place, std::string_view channel, Subscriber& who) {
  connections_.at(place)->give_up(channel, who);
}

void SharedListener::look(const Place& place) {
  connections_.at(place)->look();
}

void SharedListener::catch_up(const Place& place, std::function<void()> done) {
  connections_.at(place)->catch_up(std::move(done));
}

bool SharedListener::can_carry() const {
  return std::ranges::all_of(connections_, [](const auto& one) { return one.second->can_carry(); });
}

CarriedConnection SharedListener::carry(const Place& place, const TakeSocket& take) {
  return connections_.at(place)->carry(take);
}

std::optional<SharedListener::Place> SharedListener::adopt(CarriedConnection& carried,
                                                           UniqueFd socket, bool is_for_all) {
  std::unique_ptr<Backend> backend = revive_connection(services_, carried, std::move(socket));
  if (backend == nullptr) return std::nullopt;
  const BackendKey& key = backend->key();
  Place place{backend->servers(), key.database, key.on_nodes ? "" : key.user,
              std::string(SessionState::value_in(key.fixed, "client_encoding").value_or("")),
              is_for_all ? 0U : 1U};
  while (connections_.contains(place)) ++place.origin;
  auto& connection = connections_[place];
  connection = std::make_unique<Connection>(services_, waiters_, place);
  connection->adopt(std::move(backend));
  return place;
}

void SharedListener::resume() {
  for (auto& [place, connection] : connections_) connection->resume();
}

void SharedListener::nodes_changed() {
  for (auto& [place, connection] : connections_) connection->look_at_nodes();
}

void SharedListener::sweep(Monotonic now) {
  for (auto& [place, connection] : connections_) connection->sweep(now);
}

} // namespace weir::child
