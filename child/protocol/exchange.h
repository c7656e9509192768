// What a session has sent to its active server connection and how far the replies have come.
// An exchange ends with ReadyForQuery; a pipeline has several in progress. Does no I/O.
#pragma once

#include "child/protocol/batch.h"
#include <span>
#include <utility>

namespace weir::child {

// Why a batch stays in the input after it was sent. Later input waits meanwhile.
enum class Retention : std::uint8_t {
  None,
  ForPrelude,      // until the server has accepted the settings sent ahead of it
  UnlessPipelined, // until the client sends more
  ForRetry,        // it runs on a standby, which may refuse it
};

// Where a failed batch runs again. Its remaining replies are discarded.
enum class Rerun : std::uint8_t { No, Elsewhere, OnPrimary, Reprepare, AfterWait };

class Exchange {
public:
  // A Query, Execute or FunctionCall.
  struct Running {
    FactsPtr facts; // null if unknown
    parser::StatementCursor next{};
    bool query = false;
    bool oversize = false;
  };
  // Valid until the next call of start() or finish().
  struct Completion {
    const parser::Statement* statement = nullptr; // null if unknown
    bool unparsed = false;                        // only the command tag shows what ran
    std::span<const Running> running;             // starting with the statement's own message
    // No further statement has been sent.
    bool is_last() const;
  };
  enum class Failure : std::uint8_t {
    None,
    InText, // the error points into the query string
    BeforeExecution,
    DuringExecution,
  };

  const ReplyTracker& replies() const { return tracker_; }
  bool idle() const { return tracker_.idle(); }
  // Idle, and the server does not wait for a Sync.
  [[gnu::always_inline]] bool at_sync_point() const {
    return idle() && !tracker_.unsynced() && !tracker_.skipping();
  }
  bool client_waits() const {
    return tracker_.exchanges() > 0 || retains() || (now_.client_flushed && !idle());
  }
  std::span<const Running> running() const { return std::span(running_).subspan(head_); }
  bool begins_transaction() const;
  // Applies to running(). Looks at each message once, however long the pipeline is.
  bool may_change_settings() const;
  // Since the connection was last idle, the client has sent more than one request, several
  // statements besides BEGIN, or a named Parse whose reply it has not awaited before the Execute.
  // Drivers differ in what they take for done when an error interrupts that.
  bool is_pipeline() const { return now_.pipelined || (now_.awaits_named && now_.has_statement); }
  // The client has all replies to an exchange without Sync, and no portal is open.
  bool has_only_prepared() const { return idle() && !tracker_.skipping() && !now_.has_portal; }
  // Counts the finished exchanges.
  std::uint64_t number() const { return number_; }

  // Sending: start(), then one call for each message in wire order.
  void start(const Batch& batch);
  // `added_sync`: this Query may need a Sync; see ReplyTracker::sent_query_and_sync().
  void sent(const BatchItem& item, bool added_sync);
  // The withheld Sync message if there is one, else empty. The caller must send it.
  Bytes take_withheld_sync() {
    return as_bytes(std::string_view("S\0\0\0\4", tracker_.take_withheld_sync() ? 5 : 0));
  }
  void injected(Sent what, std::uint64_t label = 0) { tracker_.sent(what, true, label); }
  void sent_copy_end() { tracker_.sent(Sent::CopyEnd); }
  // That many injected statements open the client's transaction.
  void opens_transaction(std::size_t statements) { now_.opening = statements; }
  // The client's BEGIN follows injected messages, and is skipped if one of them fails.
  void guards_begin() { now_.guards_begin = true; }
  // Something other than a plain read was sent, by the catalog as it was then.
  void sent_possible_write() { now_.may_write = true; }
  bool may_write() const { return now_.may_write; }
  void set_oversize_facts(const FactsPtr& facts);
  // The next batch depends on this one's result.
  void forbid_pipelining() { now_.barrier = true; }
  // The connection has the settings of its image, which need not be the session's, and an error
  // may roll some back. So the next batch needs its own set-up.
  void keep_image() { now_.keeps_image = now_.barrier = true; }
  bool keeps_image() const { return now_.keeps_image; }
  // Behind a BEGIN that may still fail, the next batch would commit by itself.
  bool allows_pipelining() const { return !now_.barrier && !now_.guards_begin && !opening(); }
  // True, once, if the server needs a Flush to send the outstanding replies.
  bool take_flush() { return tracker_.exchanges() == 0 && !std::exchange(now_.flushed, true); }
  void retain(Retention retention) { now_.retention = retention; }
  Retention retention() const { return now_.retention; }
  bool retains() const { return now_.retention != Retention::None; }

  // Receiving.
  Progress feed(char tag);
  Completion complete(std::string_view tag);
  // A COMMIT or ROLLBACK has completed in the current exchange.
  bool ended_transaction() const { return now_.ended_transaction; }
  bool completed_any() const { return now_.completed_any; }
  // The client has the whole result of its only request, and no error.
  bool lacks_only_ready() const;
  // The client has seen a part of the reply, so the batch cannot run again.
  void begin_reply() { now_.reply_begun = true; }
  bool reply_begun() const { return now_.reply_begun; }
  // The client gets the error. `injected`: it belongs to a message that pgweir added.
  void fail(Failure failure, bool injected);
  Failure failure() const { return now_.failure; }
  bool failed() const { return now_.failure != Failure::None; }
  // The client's transaction is not open on the server yet.
  bool opening() const { return now_.opening > 0; }
  void discard(Rerun rerun) { now_.rerun = rerun; }
  Rerun rerun() const { return now_.rerun; }
  bool discarding() const { return now_.rerun != Rerun::No; }
  void forward_fatal() { now_.forwarded_fatal = true; }
  bool forwarded_fatal() const { return now_.forwarded_fatal; }

  // No further reply will come.
  void drop_replies() { tracker_.clear(); }
  // Ends the oldest exchange, and resets everything if it was the last.
  void finish();

private:
  struct Flags {
    std::size_t opening = 0;
    Retention retention = Retention::None;
    Rerun rerun = Rerun::No;
    Failure failure = Failure::None;
    bool reply_begun = false;
    bool completed_any = false; // a statement completed, or failed during execution
    bool ended_transaction = false;
    bool guards_begin = false;
    bool barrier = false;
    bool keeps_image = false;
    bool may_write = false;
    bool client_flushed = false;
    bool flushed = false;
    bool forwarded_fatal = false;
    // Of the client's own messages.
    bool has_extended = false;
    bool has_portal = false;
    bool has_statement = false;
    bool awaits_named = false;
    bool pipelined = false;
  };
  void note_shape(const BatchItem& item);

  ReplyTracker tracker_;
  std::vector<Running> running_;
  std::size_t head_ = 0;
  mutable std::size_t examined_ = 0; // no message from head_ up to here changes settings
  std::uint64_t number_ = 0;
  Flags now_;
};

} // namespace weir::child
