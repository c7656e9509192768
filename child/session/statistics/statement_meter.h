// Measures each statement of a session, from its arrival to its reply.
//
// A server sends the replies to a batch together, so the statements that end with one ReadyForQuery
// share its time equally. Those that only begin a transaction or set something get no share.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "child/routing/statement_cause.h"
#include "child/session/core/session_core.h"
#include "child/session/statistics/statement_recorder.h"

namespace weir::child {

class StatementMeter {
public:
  StatementMeter(const SessionCore& core, StatementRecorder& recorder)
      : core_(core), client_(core.client), recorder_(recorder) {}

  void on_new_batch() { arrived_at_ = client_.now(); }
  // Call for each batch that the server will run, and again if it is retried.
  void on_sent(const Backend& backend, const Batch& batch);
  // The last call has shared its connection, and began at this earlier time.
  void on_pipelined(Monotonic started_at);
  // The last message sent was too long to be parsed, and has been scanned by now.
  void on_scanned(const FactsPtr& facts);

  // A query of pgweir's own has ended. Its time counts for the session's next statement.
  void on_own_query(const Backend& backend, Monotonic sent_at);

  // Replies that the client gets, in order.
  void on_message(char tag, std::size_t size) {
    rows_ += tag == 'D' ? 1 : 0;
    bytes_ += size;
  }
  void on_completed(std::string_view command_tag);
  void on_error(Sent cause);
  // Records the statements that expect no further reply.
  void on_answered();

  // Calls `visit` with the facts of each statement that is still unanswered, in order. That
  // includes one that is only being prepared.
  template <typename Visit> void each_running(Visit visit) const {
    for (const Call& call : std::span(calls_).subspan(running_)) visit(call.facts);
    if (prepared_.facts != nullptr && !core_.exchange.idle()) visit(prepared_.facts);
  }

  // What was sent will be sent again. Its time counts as waiting.
  void on_retry() { clear(); }
  // What was sent will not be answered, so the running statement has failed.
  void on_lost();
  // pgweir has given up on the batch before a server could answer it.
  void on_refused(const Batch& batch);

private:
  enum class State : std::uint8_t { Sent, Completed, Failed };
  struct Call {
    FactsPtr facts; // null if unknown
    std::shared_ptr<const shmem::Obstacle> obstacle{};
    Monotonic sent_at{};
    std::uint64_t wait = 0;
    std::uint64_t rows = 0;
    std::uint64_t bytes = 0;
    lb::Reason reason = lb::Reason::PlainRead;
    State state = State::Sent;
    bool is_query = false; // it may have several completions
    bool does_work = true;
    bool pipelined = false;
  };

  void explain_primary(Call& call, const FactsPtr& facts);
  void complete_reason(Call& call) const;
  void take_reply(Call& call, std::uint64_t rows, State state);
  // Records and drops the calls before `end`.
  void settle(std::size_t end);
  shmem::StatementCall measured(const Call& call, std::uint64_t time) const;
  void log_slow(std::span<const Call> calls, std::uint64_t time) const;
  void drop_settled();
  void clear();

  const SessionCore& core_;
  const ClientContext& client_;
  StatementRecorder& recorder_;
  PrimaryReasons reasons_;

  std::vector<Call> calls_; // in the order of their replies
  std::size_t head_ = 0;    // the first that is not recorded yet
  std::size_t running_ = 0; // the one to which the next reply belongs
  Call prepared_;           // of a batch that only prepares; it counts if it fails
  std::uint64_t rows_ = 0;  // since the last completion
  std::uint64_t bytes_ = 0;
  std::uint64_t own_primary_time_ = 0; // these two are not recorded yet
  std::uint64_t own_standby_time_ = 0;
  Monotonic arrived_at_{};
  Monotonic settled_at_{}; // a pipelined statement starts no earlier
  int node_ = -1;
  shmem::StatementCall::Server server_ = shmem::StatementCall::Server::None;
};

} // namespace weir::child
