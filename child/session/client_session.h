// One client connection. It owns the parts, one for each subfolder, receives all events and runs
// the loop
//   read, route, admit, acquire, check, set up, send, relay, finish, release.
// The loop is in client_session.cc. client_session_events.cc handles what interrupts it, and
// client_session_lifecycle.cc the login, suspension and end. See doc/internals/architecture.md.
#pragma once

#include "child/session/core/half_close.h"
#include "child/session/core/input_scheduler.h"
#include "child/session/local/local_part.h"
#include "child/session/reads/read_path.h"
#include "child/session/relay/relay_part.h"
#include "child/session/setup/client_signal.h"
#include "child/session/setup/setup_part.h"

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
  ClientState state() const { return phase_; }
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
  // Cancels what the client runs, and disconnects it with this message.
  void kill(std::string_view why);
  StateSize state_size() const;
  // Cancels what the client runs, and disconnects it with this error.
  void kill(Error error);
  bool is_console() const { return console_ != nullptr; }

  // For shared memory and the console.
  void publish() const { statistics_.report.publish(slot_); }
  void publish_phase() const { statistics_.report.publish_phase(slot_); }
  admin::SocketFacts facts() const;
  admin::Activity activity() const { return statistics_.report.activity(); }
  bool has_statement(std::uint64_t fingerprint) const {
    return statistics_.report.has_statement(fingerprint);
  }
  bool waits() const { return phase_ >= ClientState::AwaitBackend; }
  std::int64_t waited_us() const { return statistics_.report.waited_us(); }
  bool cancelling() const { return core_.cancel.in_progress(); }
  bool answered() const { return core_.exchange.idle(); }
  std::span<const std::unique_ptr<Backend>> held() const { return core_.connections.all(); }
  const Backend* linked() const;
  const NodeChanges& node_changes() const { return recovery_.nodes; }
  bool between_transactions() const;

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
    return phase_ == ClientState::Idle && now - active_at() >= limit;
  }
  bool keeps_its_set() const { return !client_.shares_connections() && !core_.connections.empty(); }
  void note_too_large() { too_large_at_ = active_at(); } // holds until the next activity
  bool is_too_large() const { return too_large_at_ == active_at() || tracking_.listen.active(); }
  bool may_move() const { return client_.shares_connections() && tls() == nullptr; }
  void should_move(int child) { move_to_ = child; } // -1: it stays
  int move_to() const { return move_to_; }

private:
  enum class Step : std::uint8_t {
    Next,    // continue with the next step
    Restart, // read again: the same batch, or the next one if this one is done
    Wait,    // an event will run the loop again
  };
  enum class Outcome : std::uint8_t {
    Relayed, // a server has answered
    Local,   // pgweir has answered the current batch
    Lost,    // pgweir has answered what was sent to a lost server
    Retry,   // the client has seen nothing, and the batch is served again
  };

  // The loop.
  void on_readable() override;
  void receive();
  void run();
  bool blocked() const;
  bool server_is_full() const;
  Step read();
  Step read_raw();
  Step serve(Batch& batch);
  Step begin(Batch& batch);
  Step route(Batch& batch, RoutePlan& plan);
  Step make_plan(Batch& batch, RoutePlan& plan);
  Step answer_locally(const Batch& batch);
  Step run_own_commands(const Batch& batch, std::string& out);
  Step finish_local_statement(const Batch& batch, std::string& out);
  Step send_local_reply(const Batch& batch, LocalReply reply, std::string& out);
  Step admit(const Batch& batch, const RoutePlan& plan);
  Step admit_pipelined(const Batch& batch, const RoutePlan& plan);
  Step locate_signalled(const Batch& batch);
  Step deliver_signal(Backend& backend);
  Step acquire();
  Step request_connection(int node);
  void hold(std::unique_ptr<Backend> backend);
  Step check(Backend& backend);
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
  Step await_shared_read();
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
  Step wait(ClientState reason);
  Step await_replay(const lb::Placement& placement = {}, int drawn = -1);
  Step apply_limits(const Batch& batch);
  Step await_termination_cause();
  Step admit_lagging(const Router::Choice& choice, const RoutePlan& plan);
  Step check_replay(Backend& backend);
  void watch_standbys();
  void review_lag_fallback();
  Step await_sync();
  Step await_primary();
  Step await_admission(const RoutePlan& plan);
  Step await_replies();
  Step add_sync();
  Step follow_ties(Router::TieVerdict& verdict);
  Step start(SetupQueryPtr query);
  void on_setup_done(SetupQuery& query, InternalResult& result);
  void follow(SetupOutcome outcome, Backend& backend, InternalResult& result);
  Step refuse(Error error, bool on_server = false);
  Step reject(Error error);
  void recover(Recovery::Verdict verdict, Outcome answered);
  void finish_aside(bool failed);
  void resolve_commit();

  void close(Backend& backend);
  void leave_drained_node();
  Step examine_moved_primary();
  void close_outdated(bool keep_primary);
  bool follow_route();
  void restrict_messages();
  void end(std::string_view why, const Error* last);
  Step use_startup_packet(const Batch& batch);
  void cancel_waiting();
  void cancel_batch();
  void enforce_limits();
  void time_out(Error error);
  void abort_work();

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
  bool closing() const { return phase_ == ClientState::Closing; }

  const int slot_;
  ClientState phase_ = ClientState::Startup;
  bool ends_after_transaction_ = false;
  int move_to_ = -1;
  Monotonic too_large_at_ = Monotonic::max();
  ClientContext client_;
  Stream stream_;
  std::unique_ptr<ClientLogin> login_;
  std::unique_ptr<DeferredCheck> login_check_;
  std::unique_ptr<ConsoleClient> console_;
  InputScheduler scheduler_{client_.loop(), [this] { run(); }};
  HalfClose half_close_;
  std::unique_ptr<ClientSignal> signal_; // of the current batch

  // Each part uses only those above it.
  SessionCore core_{client_, stream_};
  TrackingPart tracking_{core_, [this] { scheduler_.run_soon(); }};
  PreparedPart prepared_{core_, tracking_.effects};
  RoutingPart routing_{core_, tracking_, prepared_.statements};
  SetupPart setup_{core_, tracking_, prepared_};
  StatisticsPart statistics_{core_, phase_, tracking_.effects};
  RecoveryPart recovery_{core_, tracking_};
  RelayPart relay_{core_, tracking_, prepared_, recovery_, statistics_.meter};
  ReadPath reads_{core_,       tracking_, prepared_.statements, routing_, setup_.connection,
                  statistics_, *this};
  LocalPart local_{core_,    tracking_,      prepared_.statements,
                   routing_, reads_.cache(), client_.overrides};
};

} // namespace weir::child
