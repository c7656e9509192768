// One client connection. It owns the parts, one for each subfolder, receives all events and runs
// the loop
//   read, route, admit, acquire, check, set up, send, relay, finish, release.
// The parts decide, and return a Step. client_session.cc has the path of a request,
// client_session_events.cc what interrupts it, and client_session_lifecycle.cc the login,
// suspension and end. See doc/internals/architecture.md.
#pragma once

#include "child/session/admission/admission_part.h"
#include "child/session/local/local_part.h"

namespace weir::child {

class ClientLogin;
class ConsoleClient;
class DeferredCheck;

// The estimated memory of a session's state.
struct StateSize {
  std::size_t bytes = 0;
  std::string_view largest_part; // empty if there is no state
};

class ClientSession final : private StreamHandler,
                            private ClientConnection,
                            private Waiter,
                            private WaitingRead,
                            private BackendUser,
                            private BackendWaiter,
                            private ReadHost {
public:
  ClientSession(const SessionServices& services, int slot, UniqueFd fd, std::string peer,
                int peer_port);
  // Resumes an idle client that was suspended or comes from another process.
  ClientSession(const SessionServices& services, int slot, Transport transport,
                SessionSnapshot snapshot, Monotonic active_at);
  ~ClientSession();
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
  void nodes_changed(bool grown);
  void config_changed();
  void limits_changed(); // of statements
  void cancel_for_administrator();
  // Call before the reported parameters in `info` change.
  void keep_told(const LoginInfo& info);
  // Enforces the time limits. Returns when to call it again.
  Monotonic check_times(Monotonic now);
  void shut_down();
  // While this is set, the session is shut down instead of starting another transaction.
  void end_after_transaction(bool ends) { ends_after_transaction_ = ends; }
  // A transaction, a batch that waits for its turn, or a reply that the socket has not taken yet.
  bool has_open_work() const {
    return !between_transactions() || core_.reader.has_batch() || stream_.pending() > 0;
  }
  bool has_job_state() const { return tracking_.has_job_state(); }
  // Cancels what the client runs, and disconnects it with this message.
  void kill(std::string_view why);
  StateSize state_size() const;
  // Cancels what the client runs, and disconnects it with this error.
  void kill(Error error);
  bool is_console() const { return console_ != nullptr; }

  // For shared memory and the console.
  const SessionReport& report() const { return statistics_.describe(); }
  void publish() const { report().publish(slot_); }
  void publish_phase() const { report().publish_phase(slot_); }
  admin::SocketFacts facts() const;
  bool waits() const { return core_.waits(); }
  std::span<const std::unique_ptr<Backend>> held() const { return core_.connections.all(); }
  const NodeChanges& node_changes() const { return recovery_.node_changes(); }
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
  bool idle_for(Monotonic now, Milliseconds limit) const {
    return core_.phase == ClientState::Idle && now - active_at() >= limit;
  }
  bool keeps_its_set() const { return !client_.shares_connections() && !core_.connections.empty(); }
  void note_too_large() { too_large_at_ = active_at(); } // holds until the next activity
  bool is_too_large() const { return too_large_at_ == active_at() || tracking_.listens(); }
  bool may_move() const { return client_.shares_connections() && tls() == nullptr; }
  void should_move(int child) { move_to_ = child; } // -1: it stays
  int move_to() const { return move_to_; }

private:
  // The loop.
  void on_readable() override;
  void receive();
  void run();
  bool blocked() const;
  Step read();
  Step read_raw();
  Step serve(Batch& batch);
  Step begin(Batch& batch);
  Step route(Batch& batch, RoutePlan& plan);
  Step acquire();
  Step::Kind request_connection(int node);
  void hold(std::unique_ptr<Backend> backend);
  Step set_up(Backend& backend, Batch& batch, const RoutePlan& plan);
  Step send(Backend& backend, Batch& batch, const RoutePlan& plan);
  std::size_t on_backend_bytes(Backend& backend, Bytes bytes) override;
  std::size_t relay_prelude(Backend& backend, Bytes bytes);
  std::size_t relay(Backend& backend, Bytes bytes);
  void on_ready(Backend& backend);
  void finish(Outcome outcome);
  void finish_read(Outcome outcome);
  void next_batch();
  void release();
  void release_unpinned(Pin pin);
  void set_phase(ClientState phase);
  void resume();

  // Reads from the query cache, and on a shared connection.
  void serve_again_soon() override;
  void on_read_done(Monotonic sent_at) override;
  void on_channel_offered() override;

  // Waiting, setup queries and failures.
  void on_drained() override;
  void on_backend_drained(Backend&) override { resume(); }
  void on_backend(std::unique_ptr<Backend> backend) override;
  void on_backend_failed(int node, const AcquireFailure& failure) override;
  void on_backend_lost(Backend& backend, const Error& error) override;
  void resume_parked() override;
  void resume_read() override;
  bool take(Step step);
  void start(SetupQueryPtr query);
  void roll_back_abandoned();
  void on_setup_done(SetupQuery& query, InternalResult& result);
  void follow(SetupOutcome outcome, Backend& backend, InternalResult& result);
  void refuse(Error error, bool on_server = false);
  void recover(Recovery::Verdict verdict, Outcome answered);
  void finish_aside(bool failed);
  void resolve_commit();
  void answer_commit(std::string_view status);
  bool resolves_commit() const { return recovery_.lost_commit().pending(); }

  void lose(Backend& backend, const Error& error, CloseCause cause);
  Step examine_moved_primary();
  bool follow_route();
  void restrict_messages();
  void end(std::string_view why, const Error* last);
  void cancel_batch();
  void enforce_limits();
  void fail_internally();

  // Lifecycle.
  Stream& stream() override { return stream_; }
  void resume_input() override;
  void fail(Error error) override;
  void end(std::string_view why) override;
  void welcome(LoginResult& login);
  bool begin_session(LoginResult& login, std::string& out);
  bool awaits_login_check(Batch& batch);
  void on_login_checked(const Status& outcome);
  void on_end_of_input(Stream::Outcome outcome);
  bool owes_replies() const;
  bool closing() const { return core_.closing(); }

  const int slot_;
  bool ends_after_transaction_ = false;
  int move_to_ = -1;
  Monotonic too_large_at_ = Monotonic::max();
  ClientContext client_;
  Stream stream_;
  std::unique_ptr<ClientLogin> login_;
  std::unique_ptr<DeferredCheck> login_check_;
  std::unique_ptr<ConsoleClient> console_;
  InputScheduler scheduler_{client_.loop(), [this] { run(); }};

  // Each part uses only those above it.
  SessionCore core_{client_, stream_};
  TrackingPart tracking_{core_, [this] { scheduler_.run_soon(); }};
  PreparedPart prepared_{core_, tracking_};
  RoutingPart routing_{core_, tracking_, prepared_, *this};
  SetupPart setup_{core_, tracking_, prepared_, routing_};
  StatisticsPart statistics_{core_, tracking_};
  AdmissionPart admission_{core_, prepared_, routing_, setup_, statistics_};
  PoolingPart pooling_{core_, client_, tracking_, routing_, setup_, statistics_};
  RecoveryPart recovery_{core_, tracking_, routing_, statistics_, pooling_};
  RelayPart relay_{core_, tracking_, prepared_, routing_, setup_, statistics_, recovery_};
  ReadPath reads_{core_, tracking_, prepared_, routing_, setup_, statistics_, relay_, *this};
  LocalPart local_{core_, tracking_, prepared_, routing_, reads_, client_.overrides, scheduler_};
};

} // namespace weir::child
