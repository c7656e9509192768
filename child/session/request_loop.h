// Takes each batch of a client that has logged in through the steps
//   read, route, admit, acquire, check, set up, send, relay, finish, release.
// The parts decide, and return a Step. request_loop.cc has the path of a request, and
// request_loop_events.cc what interrupts it. See doc/internals/architecture.md.
#pragma once

#include "child/runtime/client_connection.h"
#include "child/session/session_parts.h"

namespace weir::child {

class AccessCheck;

class RequestLoop final : Waiter, WaitingRead, BackendUser, BackendWaiter, ReadHost, SessionParts {
public:
  RequestLoop(ClientContext& client, int slot, ClientConnection& connection, Stream& stream,
              InputScheduler& scheduler);
  ~RequestLoop();
  RequestLoop(const RequestLoop&) = delete;
  RequestLoop& operator=(const RequestLoop&) = delete;

  SessionParts& parts() { return *this; }
  const SessionParts& parts() const { return *this; }

  // Handles the next piece of input. False if the loop must wait for an event.
  bool advance();
  // Call when advance() has done what it can.
  void after_input();
  bool blocked() const {
    return relay.blocks_input() || (core.exchange.idle() && scheduler_.yielded());
  }
  // Runs the loop after the current event, if there is anything for it to do.
  void resume();

  // For the login.
  void hold(std::unique_ptr<Backend> backend);
  void on_welcomed();

  // Events from the worker.
  void cancel_batch();
  void nodes_changed(bool grown);
  void config_changed();
  void limits_changed();
  // Cancels what the client runs, and disconnects it with this error.
  void kill(Error error);
  void kill(std::string_view why = "terminating connection due to administrator command");
  // The child to which the client moves when it holds no connection; -1: it stays.
  void should_move(int child) { move_to_ = child; }
  int move_to() const { return move_to_; }

  // For an upgrade. If nothing of the waiting batch has happened yet, it becomes unread input
  // again.
  void take_back_batch();
  // A transaction that was chained to the last one leaves the primary, and is only deferred.
  void leave_unused_transaction();
  // As hold(), and closes these statements on the connection.
  void hold(std::unique_ptr<Backend> backend, const std::vector<std::string>& obsolete);

  // One of these is the last call.
  void close();
  void leave() { client_.services.waiters.remove(*this); }

private:
  // The path of a request.
  Step serve(Batch& batch);
  Step route(Batch& batch, RoutePlan& plan);
  Step examine_moved_primary();
  Step acquire();
  Step::Kind request_connection(int node);
  Step set_up(Backend& backend, Batch& batch, const RoutePlan& plan);
  bool skips_nothing(Backend& backend, const Batch& batch);
  Step send(Backend& backend, Batch& batch, const RoutePlan& plan);
  std::size_t on_backend_bytes(Backend& backend, Bytes bytes) override;
  std::size_t hold_reply(Backend& backend, Bytes bytes);
  void release_reply();
  std::size_t relay_prelude(Backend& backend, Bytes bytes);
  std::size_t relay_replies(Backend& backend, Bytes bytes);
  void on_ready(Backend& backend);
  void finish(Outcome outcome);
  void finish_read(Outcome outcome);
  void release();
  void release_unpinned(Pin pin);
  void set_phase(ClientState phase);

  // Reads from the query cache, and on a shared connection.
  void serve_again_soon() override;
  void on_read_done(Monotonic sent_at) override;
  void on_channel_offered() override;
  void on_shared_lost(const Backend& backend, Monotonic sent_at) override {
    recovery.crashes.on_shared_lost(backend, sent_at);
  }

  // Waiting, setup queries and failures.
  bool take(Step step);
  void serve_again();
  void on_backend_drained(Backend&) override { resume(); }
  void on_backend(std::unique_ptr<Backend> backend) override;
  void on_backend_failed(int node, const AcquireFailure& failure) override;
  void on_backend_lost(Backend& backend, const Error& error) override;
  void resume_parked() override;
  void resume_read() override;
  bool awaits_login_check(Batch& batch);
  void on_login_checked(const Status& outcome);
  void start(SetupQueryPtr query);
  void roll_back_abandoned();
  void on_setup_done(SetupQuery& query, InternalResult& result);
  void follow(SetupOutcome outcome, Backend& backend, InternalResult& result);
  void refuse(Error error, bool on_server = false);
  void lose(Backend& backend, const Error& error, CloseCause cause);
  void recover(Recovery::Verdict verdict, Outcome answered);
  void finish_aside(bool failed);
  void resolve_commit();
  void answer_commit(std::string_view status);
  bool resolves_commit() const { return recovery.commit.pending(); }
  bool follow_route();
  void enforce_limits();
  void fail(Error error) { connection_.fail(std::move(error)); }
  void fail_internally();
  bool closing() const { return core.closing(); }

  ClientContext& client_;
  ClientConnection& connection_;
  Stream& stream_;
  InputScheduler& scheduler_;
  const int slot_;
  int move_to_ = -1;
  std::unique_ptr<AccessCheck> login_check_;
};

} // namespace weir::child
