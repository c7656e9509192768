// One client connection, as the worker sees it. It reads the socket, passes the input to
// SessionLogin and then to RequestLoop, and ends or suspends the session.
#pragma once

#include "child/session/session_login.h"

namespace weir::child {

struct CarriedSession;

class ClientSession final : private StreamHandler, private ClientConnection {
public:
  // What becomes of the client's next transaction.
  enum class Gate : std::uint8_t {
    Open,
    HeldExceptTurns, // as Held, unless the session has just taken an advisory lock
    Held,            // it waits for the end of an upgrade
    Ending,          // the session is shut down instead
  };

  ClientSession(const SessionServices& services, int slot, UniqueFd fd, std::string peer,
                int peer_port);
  // Resumes an idle client that was suspended or comes from another process.
  ClientSession(const SessionServices& services, int slot, Transport transport,
                SessionSnapshot snapshot, Monotonic active_at);
  // For arrive(). It is Held.
  ClientSession(const SessionServices& services, int slot, UniqueFd socket);
  ~ClientSession() = default;
  ClientSession(const ClientSession&) = delete;
  ClientSession& operator=(const ClientSession&) = delete;

  int slot() const { return slot_; }
  ClientState state() const { return core_.phase; }
  const ClientIdentity& identity() const { return client_.identity; }
  CancelKey cancel_key() const { return client_.cancel_key; }
  const LoginInfoPtr& login_info() const { return client_.login; }
  int fd() const { return stream_.fd(); }
  const TlsSession* tls() const { return stream_.tls(); }

  // Events from the worker. `received_ms` is on the monotonic clock.
  void cancel(std::int64_t received_ms);
  void nodes_changed(bool grown) { requests_.nodes_changed(grown); }
  void config_changed() { requests_.config_changed(); }
  void limits_changed() { requests_.limits_changed(); } // of statements
  void cancel_for_administrator();
  // Call before the reported parameters in `info` change.
  void keep_told(const LoginInfo& info) {
    if (client_.login == &info) core_.parameters.copy_shared_values();
  }
  // Enforces the time limits. Returns when to call it again.
  Monotonic check_times(Monotonic now);
  void shut_down() { requests_.kill(); }
  // While this is set, the session is shut down instead of starting another transaction.
  void end_after_transaction(bool ends) {
    if (ends || gate_ == Gate::Ending) gate_ = ends ? Gate::Ending : Gate::Open;
  }
  // A transaction, a batch that waits for its turn, or a reply that the socket has not taken yet.
  bool has_open_work() const {
    return !between_transactions() || core_.reader.has_batch() || stream_.pending() > 0;
  }
  // WAIT_CLOSE waits for the outdated connections that the session has now.
  void on_wait_close() { is_awaited_ = has_outdated_connection(); }
  bool has_job_state() const { return parts_.tracking.has_job_state(); }
  // These cancel what the client runs, and disconnect it with this message or error.
  void kill(std::string_view why) { requests_.kill(why); }
  void kill(Error error) { requests_.kill(std::move(error)); }
  StateSize state_size() const { return parts_.state_size(login_.console_memory()); }
  bool is_console() const { return login_.console() != nullptr; }

  // For shared memory and the console.
  const SessionReport& report() const { return parts_.statistics.report; }
  void publish() const { report().publish(slot_); }
  void publish_phase() const { report().publish_phase(slot_); }
  admin::SocketFacts facts() const;
  bool waits() const { return core_.waits(); }
  std::span<const std::unique_ptr<Backend>> held() const { return core_.connections.all(); }
  const NodeChanges& node_changes() const { return parts_.recovery.nodes; }
  bool between_transactions() const { return core_.between_transactions(); }

  // Suspension and migration. After leave() the session must be destroyed.
  enum class For : std::uint8_t { ThisProcess, Another };
  bool can_sleep() const;
  std::optional<std::string> snapshot(For whom) const;
  Transport leave();
  void wake() { on_readable(); }
  void trim_buffers() { stream_.trim(); }
  Monotonic active_at() const { return core_.timers.active_at(); }
  Monotonic idle_until() const { return core_.timers.idle_until(); }
  bool idle_for(Monotonic now, Milliseconds limit) const { return core_.idle_for(now, limit); }
  bool keeps_its_set() const { return !client_.shares_connections() && !core_.connections.empty(); }
  void note_too_large() { too_large_at_ = active_at(); } // holds until the next activity
  bool is_too_large() const {
    return too_large_at_ == active_at() || parts_.tracking.listen.active();
  }
  bool may_move() const { return client_.shares_connections() && tls() == nullptr; }
  void should_move(int child) { requests_.should_move(child); } // -1: it stays
  int move_to() const { return requests_.move_to(); }

  // An upgrade. Repeat hold() until can_be_carried(); describe_work() tells why it is not.
  void hold(Gate gate);
  void release_hold();
  bool can_be_carried() const;
  std::string describe_work() const;
  // A replication connection cannot be carried. Its two streams are relayed instead.
  bool is_streaming() const;
  const SharedListener::Place* listener() const { return parts_.tracking.listen.place(); }
  // After either of these the session must be destroyed.
  CarriedSession carry(const TakeSocket& take);
  std::pair<Stream::Remains, Stream::Remains> detach_stream(); // the client's, and the server's
  // `sockets` are those of its connections. The session may end.
  void arrive(CarriedSession& carried, SessionSnapshot snapshot, std::span<UniqueFd> sockets,
              const SharedListener::Place* listener);

private:
  bool passes_gate();
  bool is_stopped() const;
  bool may_pause() const;
  Stream::Remains detach();
  void continue_session(CarriedSession& carried, std::span<UniqueFd> sockets,
                        const SharedListener::Place* listener);
  bool has_outdated_connection() const {
    return core_.connections.find(BackendCache::is_out_of_date) != nullptr;
  }
  std::string_view delayed_command() const;
  void end_idle_pin(std::string_view command, Monotonic now);
  void on_readable() override;
  void on_drained() override;
  void receive();
  void run();
  bool advance();
  void on_end_of_input(Stream::Outcome outcome);
  bool owes_replies() const;
  bool closing() const { return core_.closing(); }

  Stream& stream() override { return stream_; }
  void resume_input() override;
  void fail(Error error) override;
  void end(std::string_view why) override { end(why, nullptr); }
  void end(std::string_view why, const Error* last);

  const int slot_;
  Gate gate_ = Gate::Open;
  bool is_awaited_ = false; // see on_wait_close()
  Monotonic too_large_at_ = Monotonic::max();
  ClientContext client_;
  Stream stream_;
  InputScheduler scheduler_{client_.loop(), [this] { run(); }};
  RequestLoop requests_{client_, slot_, *this, stream_, scheduler_};
  SessionParts& parts_ = requests_.parts();
  SessionCore& core_ = parts_.core;
  SessionLogin login_{client_, slot_, *this, requests_};
};

} // namespace weir::child
