// One client connection. It owns the components, receives all events and runs the loop
//   read, route, admit, acquire, set up, send, relay, finish, release.
// The loop is in client_session.cc. client_session_events.cc handles what interrupts it, and
// client_session_lifecycle.cc the login, suspension and end. See doc/architecture.md.
#pragma once

#include "child/session/core/half_close.h"
#include "child/session/core/input_scheduler.h"
#include "child/session/core/query_cancel.h"
#include "child/session/core/session_timers.h"
#include "child/session/local/local_executor.h"
#include "child/session/local/local_statements.h"
#include "child/session/local/local_transaction.h"
#include "child/session/reads/cached_reader.h"
#include "child/session/reads/plain_reader.h"
#include "child/session/reads/shared_reader.h"
#include "child/session/relay/batch_sender.h"
#include "child/session/relay/reply_relay.h"
#include "child/session/routing/load_meter.h"
#include "child/session/routing/replay_check.h"
#include "child/session/setup/client_signal.h"
#include "child/session/setup/connection_setup.h"
#include "child/session/setup/state_probe.h"
#include "common/admin/census.h"

namespace weir::child {

class ClientLogin;
class ConsoleClient;
class DeferredCheck;

enum class ClientState : std::uint8_t {
  // The loop reads input in these three.
  Startup,
  Idle,
  InExchange,
  Preparing, // a setup query runs
  Sharing,   // its read is on a shared connection
  Closing,
  // The reasons for waiting.
  AwaitBackend,  // a pool's queue, or a server login
  AwaitPrimary,  // admission
  AwaitListener, // the shared LISTEN connection
  AwaitSignal,   // the child that has the target of pg_cancel_backend()
  AwaitCatalog,
  AwaitFill,   // another session that fetches the same result for the query cache
  AwaitReplay, // a standby, or a sample of the primary's position
  AwaitCommit, // the outcome of a lost COMMIT
};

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
                            private SharedReadHost,
                            private CachedReadHost {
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
  // Call before the reported parameters in `info` change.
  void keep_told(const LoginInfo& info);
  // Enforces the time limits. Returns when to call it again.
  Monotonic check_times(Monotonic now);
  void shut_down();
  // Cancels what the client runs, and disconnects it with this message.
  void kill(std::string_view why);
  StateSize state_size() const;
  // Cancels what the client runs, and disconnects it with this error.
  void kill(Error error);
  bool is_console() const { return console_ != nullptr; }

  // For shared memory and the console.
  void publish() const;
  void publish_phase() const;
  admin::SocketFacts facts() const;
  bool waits() const { return phase_ >= ClientState::AwaitBackend; }
  std::int64_t waited_us() const;
  bool cancelling() const { return cancel_.in_progress(); }
  bool answered() const { return exchange_.idle(); }
  std::span<const std::unique_ptr<Backend>> held() const { return connections_.all(); }
  const Backend* linked() const;
  // The connection to the node, if a statement or a transaction is in progress on it.
  const Backend* busy_on(int node) const;
  // The session has state on the node that would end with its connection.
  bool is_pinned_to(int node) const;
  // The connection that a switchover must wait for, if any. A read that cannot write is marked to
  // finish on the old primary instead.
  const Backend* switchover_blocker();
  bool between_transactions() const;

  // Suspension and migration. After leave() the session must be destroyed.
  enum class For : std::uint8_t { ThisProcess, Another };
  bool can_sleep() const;
  std::optional<std::string> snapshot(For whom) const;
  Transport leave();
  void wake() { on_readable(); }
  void trim_buffers() { stream_.trim(); }
  Monotonic active_at() const { return timers_.active_at(); }
  Monotonic idle_until() const { return timers_.idle_until(); }
  bool idle_for(Monotonic now, Milliseconds limit) const {
    return phase_ == ClientState::Idle && now - active_at() >= limit;
  }
  bool keeps_its_set() const { return !client_.shares_connections() && !connections_.empty(); }
  void note_too_large() { too_large_at_ = active_at(); } // holds until the next activity
  bool is_too_large() const { return too_large_at_ == active_at() || listen_.active(); }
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
  Step route(Batch& batch, RoutePlan& plan);
  bool may_undo_settings() const;
  Step answer_locally(const Batch& batch);
  Step finish_local_statement(const Batch& batch, std::string& out);
  Step send_local_reply(const Batch& batch, LocalReply reply, std::string& out);
  Step admit(const Batch& batch, const RoutePlan& plan);
  Step admit_pipelined(const Batch& batch, const RoutePlan& plan);
  Step locate_signalled(const Batch& batch);
  Step deliver_signal(Backend& backend);
  Step acquire();
  Step request_connection(int node);
  void hold(std::unique_ptr<Backend> backend);
  Step set_up(Backend& backend, Batch& batch, const RoutePlan& plan);
  Step send(Backend& backend, Batch& batch, const RoutePlan& plan);
  std::size_t on_backend_bytes(Backend& backend, Bytes bytes) override;
  std::size_t relay_prelude(Backend& backend, Bytes bytes);
  std::size_t relay(Backend& backend, Bytes bytes);
  void on_ready(Backend& backend);
  void finish(Outcome outcome);
  void next_batch();
  void release();
  SetupQueryPtr next_probe();
  void release_unpinned(Pin pin);
  void set_phase(ClientState phase);
  void resume();

  // Reads from the query cache, and on a shared connection.
  Step answer_or_route(Batch& batch, RoutePlan& plan);
  Step read_cached(Batch& batch);
  void serve_again_soon() override;
  Step await_shared_read();
  void on_shared_read_done(Monotonic sent_at) override;
  void on_channel_offered() override;

  // Waiting, setup queries and failures.
  void on_drained() override;
  void on_backend_drained(Backend&) override { resume(); }
  void on_backend(std::unique_ptr<Backend> backend) override;
  void on_backend_failed(int node, const AcquireFailure& failure) override;
  void on_backend_lost(Backend& backend, const Error& error) override;
  void resume_parked() override;
  void resume_read() override;
  Monotonic wait_deadline() {
    return attempt_.deadline(client_.now(), client_.login->limits.query_wait);
  }
  Step wait(ClientState reason);
  Step await_replay(const lb::Placement& placement = {}, int drawn = -1);
  Step admit_lagging(const Router::Choice& choice, const RoutePlan& plan);
  Step check_replay(Backend& backend);
  Step await_sync();
  bool has_waited(Milliseconds limit) const {
    return client_.now() - timers_.query_since() >= limit;
  }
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
  bool is_in_use(const Backend& backend) const;
  bool only_reads(const Backend& backend) const;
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
  bool may_await_standby() const;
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
  bool has_cancellable_work() const;
  bool closing() const { return phase_ == ClientState::Closing; }
  std::string_view held_for() const;

  const int slot_;
  ClientState phase_ = ClientState::Startup;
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

  // Each component uses only those above it.
  BatchReader reader_;
  ClientWriter output_{stream_};
  Attempt attempt_;
  Exchange exchange_;
  SessionState state_;
  StatementNames names_;
  Transaction transaction_{state_};
  SessionTimers timers_{client_, state_, transaction_, exchange_};
  ParameterReporter parameters_{client_, output_};
  ParseContext parsing_{client_, state_};
  SetupRunner runner_{client_};
  ConnectionSet connections_{client_, runner_};
  QueryCancel cancel_{client_, exchange_, connections_};
  ListenState listen_{client_, transaction_, exchange_, connections_, parameters_, output_, [this] {
                        scheduler_.run_soon();
                      }};
  SideEffectTracker effects_{client_,      state_,  transaction_, exchange_,
                             connections_, listen_, parsing_};
  WriteTracker writes_{client_, transaction_, exchange_, effects_, parsing_};
  CausalReads causal_{client_, state_, writes_, connections_, attempt_};
  ClientStatements statements_{client_,  state_,   transaction_, exchange_,
                               parsing_, effects_, names_};
  ReadBalancer balancer_{client_, transaction_, attempt_, connections_, causal_};
  ReplayCheck replay_check_{client_, causal_, attempt_, balancer_.placer()};
  LoadMeter load_{client_, attempt_};
  Router router_{client_, state_,   transaction_, exchange_, names_,      parsing_, connections_,
                 listen_, effects_, writes_,      causal_,   statements_, attempt_, balancer_};
  StatementSetup preparer_{client_, state_, names_, effects_, statements_, transaction_, attempt_};
  StateSync sync_{client_, transaction_, attempt_, effects_, state_, parameters_};
  ConnectionSetup setup_{client_,     state_,  connections_, effects_,  transaction_, attempt_,
                         parameters_, listen_, sync_,        preparer_, parsing_};
  CacheAccess cache_access_{client_, state_,   transaction_, parameters_, parsing_, connections_,
                            listen_, effects_, writes_,      causal_,     router_,  sync_};
  LocalExecutor commands_{client_, transaction_,  causal_,     balancer_,
                          router_, cache_access_, statements_, client_.overrides};
  LocalTransaction local_transaction_{client_, names_,       router_,  sync_,
                                      state_,  transaction_, effects_, statements_};
  LocalStatements local_statements_{client_, connections_, state_,   transaction_,
                                    names_,  parameters_,  effects_, statements_};
  StatementMapper mapper_{client_, parsing_, effects_, exchange_, names_};
  TypeCheck types_{exchange_, names_, statements_};
  CommitResolver commit_{client_, exchange_, transaction_, output_};
  StatementRecorder recorder_{client_, parsing_};
  StatementMeter meter_{client_, parsing_, attempt_, exchange_, recorder_};
  BatchSender sender_{client_, state_,  attempt_, parsing_, transaction_, exchange_,
                      names_,  output_, effects_, writes_,  statements_,  mapper_,
                      sync_,   commit_, meter_,   types_};
  PlainReader plain_{client_, parsing_, connections_, causal_,     attempt_, exchange_, names_,
                     output_, effects_, writes_,      statements_, sync_,    meter_};
  SharedReader shared_{client_, state_, parameters_, setup_, reader_, attempt_, connections_,
                       causal_, sync_,  recorder_,   meter_, plain_,  *this};
  CachedReader cached_{client_, parsing_, transaction_, connections_, cache_access_, state_,
                       output_, causal_,  statements_,  recorder_,    *this};
  Recovery recovery_{client_,  exchange_, parsing_, state_,   transaction_,
                     attempt_, reader_,   output_,  effects_, commit_};
  ReplyRelay relay_{client_,      attempt_,  reader_,     mapper_, recovery_,   state_,
                    transaction_, exchange_, names_,      output_, parameters_, listen_,
                    effects_,     writes_,   statements_, commit_, meter_,      types_};
  StateProbe probe_{client_, connections_, parameters_, state_, effects_, statements_};
};

} // namespace weir::child
