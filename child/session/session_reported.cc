// What the client is told by ParameterStatus: see client_session.h.
#include <algorithm>
#include <utility>

#include "child/backend/internal_query.h"
#include "child/session/client_session.h"
#include "child/state/replay_messages.h"
#include "common/base/log.h"
#include "common/wire/backend.h"
#include "common/wire/encode.h"

namespace weir::child {

// BACKEND, which has caught up with the session, may have other defaults than the client knows.
void ClientSession::tell_new_defaults(const Backend& backend) {
  login_change_ = backend.login_change;
  for (const auto& [name, value] : backend.parameters) tell_parameter(backend, name, value);
}

void ClientSession::keep_told(const LoginInfo& info) {
  if (info_.get() != &info || state_ == ClientState::Closing) return;
  for (const auto& parameter : info.parameters) {
    const bool own = std::any_of(told_.begin(), told_.end(),
                                 [&](const auto& told) { return told.first == parameter.first; });
    if (!own && told_.size() < ReportedParameters::kMaxNames) told_.push_back(parameter);
  }
}

bool ClientSession::on_parameter(Backend& backend, Bytes message) {
  const auto parameter = wire::parse_parameter_status(message.subspan(5));
  if (!parameter) return false;
  const bool taken = backend.parameters.note(parameter->name, parameter->value);
  if (discarding_ || !taken) return false;
  return note_parameter(backend, parameter->name, parameter->value);
}

// True if the client must be told: only what changes its last knowledge, and never what is the
// standby's own.
bool ClientSession::note_parameter(const Backend& backend, std::string_view name,
                                   std::string_view value) {
  static constexpr std::string_view kPrimarys[] = {"in_hot_standby", "server_version",
                                                   "server_encoding", "integer_datetimes",
                                                   "default_transaction_read_only"};
  const bool primary = backend.node() == services_.cluster.nodes().primary;
  if (!primary &&
      std::find(std::begin(kPrimarys), std::end(kPrimarys), name) != std::end(kPrimarys))
    return false;
  for (auto& [known, last] : told_) {
    if (known != name) continue;
    if (last == value) return false;
    last = value;
    return true;
  }
  if (info_ != nullptr) {
    for (const auto& [known, last] : info_->parameters) {
      if (known == name && last == value) return false;
    }
  }
  if (told_.size() >= ReportedParameters::kMaxNames) return false;
  told_.emplace_back(name, value);
  return true;
}

void ClientSession::tell_parameter(const Backend& backend, std::string_view name,
                                   std::string_view value) {
  if (!note_parameter(backend, name, value)) return;
  std::string out;
  wire::encode_parameter_status(out, name, value);
  stream_.write(out);
}

// RESET and DISCARD return to the values of the client's startup packet, which the server does not
// know as such: they are set again before the client learns that the exchange is done, so that it
// never sees the server's own.
void ClientSession::restore_startup(Backend& backend) {
  std::string messages;
  if (state_of_session_.before_queries()) {
    SessionState::Parameters owed = state_of_session_.owed_startup();
    std::erase_if(
        owed, [this](const auto& parameter) { return state_of_session_.has_set(parameter.first); });
    messages = restore_by_set(owed, state_of_session_.owed_local());
  }
  if (messages.empty())
    messages = restore_messages(state_of_session_.owed_startup(), state_of_session_.owed_local());
  start_internal(backend, std::move(messages), 1, [this, raw = &backend](InternalResult& result) {
    // Without it the next connection gets them with the rest of the session's state.
    if (result.error && !result.lost)
      log::print(log::Level::Warning, log_context(),
                 "the startup parameters could not be set again: {}", result.error->one_line());
    state_of_session_.startup_restored();
    raw->prepared.erase(std::string());
    if (!result.lost) tell_new_defaults(*raw);
    if (!result.lost) ready_status_ = result.status;
    std::string ready;
    wire::encode_ready_for_query(ready, ready_status_);
    stream_.write(ready);
    settle(*raw);
    if (result.lost) return on_backend_lost(*raw, *result.error);
    give_back();
  });
}

} // namespace weir::child
