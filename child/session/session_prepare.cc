// Brings backends to where the session is: see client_session.h.
#include <algorithm>

#include "child/backend/internal_query.h"
#include "child/session/client_session.h"
#include "child/state/overruled_state.h"
#include "child/state/replay_messages.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/wire/encode.h"

namespace weir::child {

// Outside of blocks only.
bool ClientSession::has_state_of_session(const Backend& backend) {
  return backend.applied == Backend::kAsImage ? backend.image == state_image()
                                              : state_of_session_.caught_up(backend.applied);
}

Replay ClientSession::lacking(const Backend& backend, bool before_block) {
  if (before_block && backend.applied == state_of_session_.block_version()) return {};
  if (backend.applied != Backend::kAsImage)
    return state_of_session_.difference(backend.applied, before_block);
  const StateImagePtr wanted =
      before_block ? services_.backends.images().intern(state_of_session_.image(true))
                   : state_image();
  return difference(backend.image.get(), wanted.get());
}

// Brings the backend to where the session is; true if there is nothing (left) to do.
bool ClientSession::prepare(Backend& backend) {
  if (internal_ != nullptr) return false;
  if (backend.status != 'I') return true;
  ReplayMessages messages;
  // A block that will be opened there brings along what it has changed itself.
  const bool before_block = held_ == HeldBlock::Held || block_node_ >= 0;
  const StateVersion version = batch_.state != 0 ? batch_.state
                               : before_block    ? state_of_session_.block_version()
                                                 : state_of_session_.version();
  if (backend.applied != version && (before_block || !has_state_of_session(backend)))
    messages = replay_messages(lacking(backend, before_block));
  if (messages.ready == 0) {
    backend.applied = version;
    if (login_change_ != backend.login_change) tell_new_defaults(backend);
    return true;
  }
  if (messages.discards) backend.forget_statements();
  backend.prepared.erase(std::string()); // the messages close it
  Backend* raw = &backend;
  start_internal(
      backend, std::move(messages.bytes), messages.ready,
      [this, raw, version, before_block](InternalResult& result) {
        if (result.lost) {
          remove_backend(*raw);
          batch_.node = -1;
        } else if (result.error && raw->node() != services_.cluster.nodes().primary &&
                   (block_node_ < 0 || batch_.aside)) {
          // The session's state may be such as a standby does not take: its primary does.
          log::print(log::Level::Info, log_context(),
                     "node {} does not take the state of the session: {}", raw->node(),
                     result.error->one_line());
          excluded_.set(static_cast<std::size_t>(raw->node()));
          remove_backend(*raw);
          batch_.node = -1;
        } else if (result.error && result.error->sqlstate == sqlstate::kInvalidParameterValue &&
                   raw->uses > 1 && unreplayable().empty() && block_node_ < 0) {
          // temp_buffers, say, where somebody has had a temporary table: a new connection takes it.
          remove_backend(*raw);
          batch_.node = -1;
        } else if (result.error) {
          if (prepare_without_overruled(*raw, before_block)) return;
          if (result.error->hint.empty())
            result.error->hint =
                "The session has set this before, and no connection takes it any more. RESET it, set it to something else, or DISCARD ALL.";
          refuse_batch(*result.error);
          return give_back(); // nobody else is to wait for what this session cannot have
        } else {
          raw->applied = version;
          // What the block has set since is still to be set there.
          if (!before_block) {
            for (const auto& [name, value] : result.parameters) tell_parameter(*raw, name, value);
          }
        }
        pump();
      });
  return false;
}

// The primary does not take what the session has set: a role is gone, say. What ends that state is
// run all the same, on BACKEND with the rest of it; a BEGIN can wait until it is known what the
// block begins with. False: the batch has to be refused.
bool ClientSession::prepare_without_overruled(Backend& backend, bool before_block) {
  if (batch_.state != 0 || batch_.begins_anywhere || block_node_ >= 0 ||
      batch_.end != Batch::End::Complete)
    return false;
  const StatementList statements = statements_of(batch_);
  if (statements.size() == 1 && statements.front()->kind == parser::StatementKind::Begin &&
      statements.front()->transaction == parser::TransactionModes{}) {
    batch_.begins_anywhere = true;
    pump();
    return true;
  }
  const OverruledState overruled = overruled_by(statements);
  if (overruled.none()) return false;
  const ReplayMessages messages = replay_messages(state_of_session_.without(
      overruled, backend.applied == Backend::kAsImage ? 0 : backend.applied, before_block));
  if (messages.discards) backend.forget_statements();
  start_internal(backend, messages.bytes, messages.ready,
                 [this, raw = &backend, overruled](InternalResult& result) {
                   if (result.lost) {
                     remove_backend(*raw);
                     batch_.node = -1;
                   } else if (result.error) {
                     refuse_batch(*result.error);
                     return give_back();
                   } else {
                     raw->applied = batch_.state = state_of_session_.version();
                     state_of_session_.leave_out(overruled);
                   }
                   pump();
                 });
  return true;
}

// What a connection holds that has caught up with the session. Outside of blocks only.
const StateImagePtr& ClientSession::state_image() {
  if (image_version_ != state_of_session_.version()) {
    image_ = services_.backends.images().intern(state_of_session_.image());
    image_version_ = state_of_session_.version();
  }
  return image_;
}

void ClientSession::start_internal(Backend& backend, std::string messages, int ready,
                                   std::function<void(InternalResult&)> done) {
  set_state(ClientState::Preparing);
  internal_backend_ = &backend;
  internal_ =
      InternalQuery::start(services_, backend, std::move(messages), ready,
                           [this, raw = &backend, then = std::move(done)](InternalResult& result) {
                             internal_ = nullptr;
                             internal_backend_ = nullptr;
                             internal_backend_done_ = raw;
                             if (!result.lost) raw->set_user(this);
                             set_state(ClientState::Idle);
                             pass_on(result.notifications);
                             then(result);
                           });
}

} // namespace weir::child
