// A COMMIT whose server was lost before it had answered, with resolve_commit: see client_session.h.
// The number of the transaction is asked for in the COMMIT's own write, and the new primary knows
// what became of it: what it has replayed of a commit it will never lose. A number that it had not
// seen when it became the primary tells nothing: by now it may be another transaction's.
#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <utility>

#include "child/backend/internal_query.h"
#include "child/protocol/commit_outcome.h"
#include "child/session/client_session.h"
#include "child/state/overruled_state.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/config/config.h"
#include "common/wire/backend.h"
#include "common/wire/encode.h"

namespace weir::child {
namespace {

// Both since PostgreSQL 10.
constexpr std::string_view kXidQuestion = "SELECT pg_catalog.txid_current_if_assigned()";

} // namespace

// Nothing but the end of a block on the primary, all of whose answer pgweir can give itself.
bool ClientSession::asks_xid(const Backend& backend) const {
  if (!services_.runtime.config().resolve_commit || status_ != 'T' || held_ != HeldBlock::None ||
      block_node_ != backend.node() || block_on_standby())
    return false;
  if (batch_.end != Batch::End::Complete || batch_.aside || !tracker_.idle() ||
      tracker_.unsynced() || tracker_.skipping())
    return false;
  if (batch_.kind != Batch::Kind::Simple && batch_.kind != Batch::Kind::Extended) return false;
  const bool names =
      std::any_of(batch_.items.begin(), batch_.items.end(), [](const BatchItem& item) {
        return (item.what == Sent::Parse && !item.name.empty()) || item.what == Sent::Close;
      });
  const StatementList statements = statements_of(batch_);
  return !names && statements.size() == 1 &&
         statements.front()->kind == parser::StatementKind::Commit &&
         !statements.front()->transaction.chain;
}

std::string ClientSession::xid_question(Backend& backend) {
  std::string out;
  wire::encode_parse(out, "", kXidQuestion);
  wire::encode_bind(out, "", "", {});
  wire::encode_execute(out, "", 0);
  wire::encode_flush(out); // else the server keeps the answer until the COMMIT is done
  tracker_.sent(Sent::Parse, true);
  tracker_.sent(Sent::Bind, true);
  tracker_.sent(Sent::Execute, true);
  names_.close_sent("\x01portal", true);               // nothing of the session's is prepared by it
  backend.prepared.insert_or_assign(std::string(), 0); // an unnamed statement, and not the client's
  return out;
}

// ROW: the whole message.
void ClientSession::note_xid(Bytes row) {
  const auto values = wire::parse_data_row(row.subspan(5));
  if (!values || values->values.size() != 1 || !values->values.front()) return;
  const std::string_view text = *values->values.front();
  std::uint64_t xid = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), xid);
  if (error == std::errc() && end == text.data() + text.size()) commit_xid_ = xid;
}

// NODE is about to be left with a COMMIT under way. True: its client waits for what the next
// primary knows; TOLD is what it gets if that is nothing.
bool ClientSession::await_outcome(int node, const Error& told) {
  const std::uint64_t xid = std::exchange(commit_xid_, 0);
  if (xid == 0 || running_.size() != running_head_ + 1 || running_.back().facts == nullptr ||
      begun_)
    return false;
  std::string done;
  for (const Sent what : tracker_.outstanding()) {
    switch (what) {
    case Sent::Parse: wire::encode_parse_complete(done); break;
    case Sent::Bind: wire::encode_bind_complete(done); break;
    case Sent::DescribePortal: wire::encode_no_data(done); break;
    case Sent::Query:
    case Sent::Execute: wire::encode_command_complete(done, "COMMIT"); break;
    case Sent::Sync: break;
    default: return false;
    }
  }
  in_doubt_ = std::make_unique<CommitInDoubt>(CommitInDoubt{
      xid, node, services_.runtime.loop().now(), running_.back().facts, std::move(done), told});
  return true;
}

// Called whenever the nodes have changed, and now and then, until it is known.
void ClientSession::ask_outcome() {
  const shmem::NodeView& nodes = services_.cluster.nodes();
  const Monotonic now = services_.runtime.loop().now();
  switch (whom_to_ask(nodes, in_doubt_->node, in_doubt_->xid,
                      std::chrono::duration_cast<Milliseconds>(now - in_doubt_->since),
                      wait_deadline() <= now)) {
  case AskOutcome::Wait:
    if (state_ != ClientState::AwaitPrimary) set_state(ClientState::AwaitPrimary);
    return services_.waiters.wait(*this);
  case AskOutcome::GiveUp: return outcome_known({});
  case AskOutcome::Primary: break;
  }
  set_state(ClientState::Idle);
  Backend* backend = backend_at(nodes.primary);
  if (backend == nullptr) {
    // on_backend() or on_backend_failed() comes back here
    if (acquire(nodes.primary) != Dispatch::Sent) return;
    backend = backend_at(nodes.primary);
    if (backend == nullptr) return outcome_known({});
  }
  std::string question;
  wire::encode_query(question, fmt::format("SELECT pg_catalog.txid_status({})", in_doubt_->xid));
  backend->prepared.erase(std::string()); // a Query ends it
  start_internal(*backend, std::move(question), 1, [this](InternalResult& result) {
    if (result.lost) {
      remove_backend(*internal_backend_done_);
      return ask_outcome();
    }
    const bool told = !result.error && result.rows.size() == 1 && result.rows.front().size() == 1 &&
                      result.rows.front().front();
    outcome_known(told ? std::string_view(*result.rows.front().front()) : std::string_view());
  });
}

// STATUS: as the server says it; empty: nobody knows.
void ClientSession::outcome_known(std::string_view status) {
  const std::unique_ptr<CommitInDoubt> doubt = std::move(in_doubt_);
  log::print(log::Level::Log, log_context(),
             "transaction {}, whose COMMIT was under way when node {} was lost: {}", doubt->xid,
             doubt->node, status.empty() ? "it is not known whether it was carried out" : status);
  deadline_.reset();
  services_.waiters.remove(*this);
  if (status == "committed") {
    state_of_session_.on_completed(doubt->facts->facts.statements.front(), "COMMIT", {});
    wire::encode_ready_for_query(doubt->done, 'I');
    return end_lost_exchanges('I', true, false, doubt->done);
  }
  std::string out;
  wire::encode_error(out,
                     status == "aborted"
                         ? make_error(sqlstate::kSerializationFailure,
                                      "the server was lost, and the transaction was not committed",
                                      doubt->unknown.detail, "Run it again.")
                         : doubt->unknown);
  wire::encode_ready_for_query(out, 'I');
  end_lost_exchanges('I', true, true, out);
}

} // namespace weir::child
