// A connection catches up with the session in the same write as the batch: see client_session.h and
// prelude.h. That is for a connection that has nothing to lose. If the server refuses, it is
// closed, and the batch takes the long way (session_prepare.cc), which finds out why and tells the
// client.
#include <fmt/format.h>

#include <utility>

#include "child/session/client_session.h"
#include "child/state/replay_messages.h"
#include "common/base/sqlstate.h"

namespace weir::child {

bool ClientSession::may_send_prelude(const Backend& backend) const {
  const bool whole = batch_.end == Batch::End::Complete && batch_.state == 0 && !batch_.aside;
  const bool dispensable =
      backend.applied == Backend::kAsImage || backend.applied == 0 || !primary_backend(backend);
  const bool begins = status_ == 'I' || (held_ == HeldBlock::Held && opens_with_batch(backend));
  return whole && dispensable && begins && backend.status == 'I' && internal_ == nullptr &&
         listening_ == nullptr && !identity_.is_replication() &&
         login_change_ == backend.login_change &&
         prelude_refused_at_ != state_of_session_.version();
}

// From here on BACKEND counts as caught up: nothing but the batch may be sent to it next.
void ClientSession::plan_prelude(Backend& backend) {
  const bool before_block = status_ != 'I';
  const bool sequences = sequences_are_anothers(backend);
  if ((!sequences && !before_block && has_state_of_session(backend)) || !may_send_prelude(backend))
    return;
  Replay replay = lacking(backend, before_block);
  if (sequences) replay.statements.emplace_back("DISCARD SEQUENCES");
  if (replay.empty() || replay.discard_all) return;
  backend.prepared.erase(std::string()); // either way closes it
  if (!names_are_there(backend) || shape_in_doubt(backend)) return;
  prelude_ = std::make_unique<Prelude>();
  prelude_->messages = prelude_messages(replay);
  backend.applied = before_block ? state_of_session_.block_version() : state_of_session_.version();
  if (sequences) backend.drawn_by = 0;
}

void ClientSession::send_behind_prelude(Backend& backend, std::string_view bytes) {
  if (prelude_ != nullptr) bytes = prelude_->messages.append(bytes);
  backend.send_soon(as_bytes(bytes));
}

// The batch has been sent. It is kept until the server has taken the prelude, and longer if it may
// RUN_AGAIN for another reason.
ClientSession::Dispatch ClientSession::retain(bool run_again) {
  if (prelude_ != nullptr && !run_again) prelude_->retains = batch_.for_healing = true;
  batch_.retained = run_again || prelude_ != nullptr;
  return batch_.retained ? Dispatch::Retained : Dispatch::Sent;
}

std::size_t ClientSession::on_prelude_bytes(Backend& backend, Bytes bytes) {
  const auto [outcome, taken] = prelude_->answers.read(bytes, backend.parameters);
  switch (outcome) {
  case PreludeAnswers::Outcome::Pending: return taken;
  case PreludeAnswers::Outcome::Refused: run_without_prelude(backend); return bytes.size();
  case PreludeAnswers::Outcome::Invalid:
    lose_exchange(backend,
                  make_error(sqlstate::kProtocolViolation,
                             fmt::format("node {} sent a message out of turn", backend.node())));
    return bytes.size();
  case PreludeAnswers::Outcome::Done: break;
  }
  const bool sent_more = in_.size() > batch_.length;
  if (std::exchange(prelude_, nullptr)->retains || (sent_more && batch_.for_healing)) {
    names_before_.reset();
    finish_retained();
    if (sent_more) schedule_pump();
  }
  reports_from_another_ = true;
  return taken < bytes.size() ? taken + on_backend_bytes(backend, bytes.subspan(taken)) : taken;
}

void ClientSession::run_without_prelude(Backend& backend) {
  prelude_refused_at_ = state_of_session_.version();
  cancel_next_ = prelude_->cancelled; // it may have hit the prelude instead
  remove_backend(backend);
  if (status_ == 'T') hold_block_again();
  batch_.node = -1;
  take_back_exchange();
}

} // namespace weir::child
