// A session's LISTEN channels on the shared listening connection (shared_listen).
//
// LISTEN runs on a pooled connection like any statement, so the server validates it and its
// transaction. It is sent only after the shared connection has the channel, and the pooled
// connection runs UNLISTEN afterwards. The client thus misses nothing and hears nothing twice.
#pragma once

#include "child/notify/client_channels.h"
#include "child/notify/notification_queue.h"
#include "child/notify/shared_listener.h"
#include "child/routing/route_plan.h"
#include "child/runtime/callback_guard.h"
#include "child/session/core/session_core.h"

namespace weir::child {

class ListenState final : private Subscriber {
public:
  // `on_event` is called when there is something to deliver, or owes_ready() has ended.
  ListenState(SessionCore& core, std::function<void()> on_event)
      : core_(core), client_(core.client), on_event_(std::move(on_event)) {}

  bool active() const { return state_ != nullptr; }
  bool applies() const {
    return active() || (client_.shares_connections() && client_.config().shared_listen &&
                        !client_.standby_only);
  }
  bool listens() const { return active() && state_->channels.listens(); }
  // A reload has moved the database away from the server on which its channels are.
  bool is_stranded() const { return active() && state_->place.servers != client_.login->servers; }
  bool is_shared(std::string_view channel) const {
    return active() && state_->channels.is_reserved(channel);
  }
  // The shared connection delivers this NotificationResponse too.
  bool is_duplicate(Bytes message) const;
  // A NotificationResponse from the session's connection, with the login ID if it is the sender.
  std::string for_client(const Backend& backend, Bytes message) const;
  // ReadyForQuery waits for the client's own notifications.
  bool owes_ready() const { return active() && state_->owes_ready; }
  std::size_t memory() const { return active() ? state_->channels.memory() : 0; }

  // Subscribes to the batch's channels. After the attempt's deadline they stay on the session's
  // connection.
  Step before_send(const Batch& batch, const RoutePlan& plan);
  void stop();

  // For an upgrade, which takes the shared connection along.
  bool can_carry() const;
  const SharedListener::Place* place() const { return listens() ? &state_->place : nullptr; }
  void save(std::vector<std::string>& channels, std::vector<Notification>& queued) const;
  void restore(const SharedListener::Place& place, const std::vector<std::string>& channels,
               std::vector<Notification> queued);

  // The remaining functions require active().
  // Before a batch that notifies, waits for the notifications of the connection's earlier users.
  // Later ones from its process are the client's own. False while it waits.
  bool claim(const Backend& backend);
  // Ends that claim. False while the client's own notifications are outstanding; take_release()
  // then returns true once they have arrived.
  bool allows_release();
  bool take_release() { return !state_->owes_ready && std::exchange(state_->release_due, false); }
  // Makes pg_listening_channels() return the client's channels.
  SetupQueryPtr show_channels(Backend& backend, const RoutePlan& plan);
  void on_completed(const parser::Statement& statement, std::string_view tag) {
    state_->channels.on_completed(statement, tag);
  }
  void on_ready(const Backend& backend);
  // At the end of a transaction, writes the notifications that precede ReadyForQuery. True if it
  // has to wait for them, and will write ReadyForQuery itself.
  bool delays_ready(bool may_delay);
  // Removes the channels from the pooled connection.
  SetupQueryPtr unlisten();
  bool overflowed() const { return state_->queue.overflowed(); }
  // The shared connection was lost, which ends the session after its transaction.
  const std::optional<Error>& loss() const { return state_->loss; }
  // Writes queued notifications. Call only between transactions.
  void deliver();

private:
  struct State {
    SharedListener::Place place;
    NotificationQueue queue;
    ClientChannels channels{};
    CallbackGuard guard{};
    const Backend* ran_on = nullptr; // for comparison only
    enum class CatchUp : std::uint8_t { No, Requested, Done } catch_up = CatchUp::No;
    struct Claim {
      std::uint64_t connection = 0; // Backend::serial
      std::int32_t pid = 0;
      bool settled = false; // the notifications of earlier users have arrived
    } claim{};
    std::optional<Error> loss{};
    bool release_due = false;
    bool continues = false; // the batch runs more statements after its COMMIT
    bool notifies = false;  // the transaction may notify its own client
    bool owes_ready = false;
    bool shown = false;
  };

  void on_notification(const NotificationPtr& notification) override;
  void on_listener_lost(const Error& error) override;
  bool needs_idle_connection(const RoutePlan& plan) const;
  bool needs_catch_up(const RoutePlan& plan) const;
  bool subscribe(std::string_view channel);
  bool catch_up();
  void drop_if_unused();
  SharedListener& listener() const { return client_.services.shared_listener; }

  SessionCore& core_;
  const ClientContext& client_;
  std::function<void()> on_event_;
  std::unique_ptr<State> state_;
};

} // namespace weir::child
