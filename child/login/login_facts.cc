// What a login needs to know of its (database, user), from siblings or on a connection of its own
// that then goes to the pool: see client_login.h.
#include <algorithm>
#include <utility>

#include "child/backend/internal_query.h"
#include "child/login/client_login.h"
#include "child/state/login_info.h"
#include "child/state/replay_messages.h"

namespace weir::child {

// -----------------------------------------------------------------------------------------------------------
// siblings

// A connection of its own, for which it might have to wait, would tell it something that a sibling
// may know as well.
bool ClientLogin::lacks_facts() const {
  if (!info_->ready() || !info_->defaults_known) return true;
  if (!defaults_checked_ && services_.logins.is_stale(*info_)) return true;
  return !startup_checked_ && !startup_set_.empty() && !info_->startup_sets.contains(startup_set_);
}

void ClientLogin::load_shared_facts() {
  if (backend_ == nullptr && identity_.key.is_default() && lacks_facts())
    services_.logins.load_shared(*info_, startup_set_);
}

// A login stops waiting for a connection once another login has obtained the facts.
void ClientLogin::poll_facts_after(Milliseconds delay) {
  retry_.set(services_.runtime.loop(), [this, delay] {
    load_shared_facts();
    if (request_ != nullptr && lacks_facts())
      return poll_facts_after(std::min(2 * delay, Milliseconds(100)));
    request_.reset();
    proceed();
  });
  retry_.arm(delay);
}

// -------------------------------------------------------------------------------------------------
// startup parameters

void ClientLogin::note_startup_set() {
  startup_set_.clear();
  for (const auto& [name, value] : parameters_) {
    if (name == "application_name") continue; // any value is taken
    startup_set_ += name + '\x01' + value + '\x02';
  }
}

// A startup parameter may be wrong, and the server may report it in other words than the client's:
// it is asked once a set, and the next client with the same parameters needs no server.
void ClientLogin::check_startup_set() {
  if (startup_set_.empty()) {
    startup_checked_ = true;
    return proceed();
  }
  if (const auto known = info_->startup_sets.find(startup_set_);
      known != info_->startup_sets.end()) {
    reported_ = known->second;
    startup_checked_ = true;
    return proceed();
  }
  if (backend_ == nullptr) return open_backend(false);
  SessionState& state = state_;
  state.set_startup_parameters(parameters_);
  ReplayMessages messages;
  if (backend_->applied == Backend::kAsImage) {
    const StateImagePtr wanted = services_.backends.images().intern(state.image());
    messages = replay_messages(difference(backend_->image.get(), wanted.get()));
  } else {
    messages = replay_messages(state.difference(backend_->applied));
  }
  if (messages.ready == 0) return startup_set_applied({});
  if (messages.discards) backend_->forget_statements();
  backend_->prepared.erase(std::string()); // the messages close it
  internal_ = InternalQuery::start(services_, *backend_, std::move(messages.bytes), messages.ready,
                                   [this](InternalResult& result) {
                                     internal_ = nullptr;
                                     if (result.lost)
                                       return on_backend_lost(*backend_, *result.error);
                                     backend_->set_user(this);
                                     if (result.error) {
                                       backend_->tainted = true; // nobody knows what it has of both
                                       return fail(*result.error);
                                     }
                                     startup_set_applied(result.parameters);
                                   });
}

// TOLD: what the server has reported. On a connection that had something of this already it says
// less than a fresh one would.
void ClientLogin::startup_set_applied(const ParameterList& told) {
  backend_->applied = state_.version();
  for (const auto& [name, value] : backend_->parameters) {
    if (name == "application_name") continue;
    const auto is_name = [&own = name](const auto& parameter) { return parameter.first == own; };
    const auto usual = std::find_if(info_->parameters.begin(), info_->parameters.end(), is_name);
    const bool differs = usual == info_->parameters.end() || usual->second != value;
    if (differs || std::any_of(told.begin(), told.end(), is_name))
      reported_.emplace_back(name, value);
  }
  if (info_->startup_sets.size() < kMaxStartupSets)
    info_->startup_sets.emplace(startup_set_, reported_);
  startup_checked_ = true;
  proceed();
}

// --------------------------------------------------------------------------------------------------
// its own connection

// A client that has asked for nothing yet holds no connection: the one that told what there was to
// know is anybody's, and it is the client's own again at once if that asks now. In session pooling,
// too, its image tells the next one what to undo.
void ClientLogin::give_backend_back() {
  Backend& backend = *backend_;
  if (backend.status != 'I' || !backend.alive())
    return services_.backends.discard(std::move(backend_));
  if (backend.applied == state_.version()) {
    backend.image = services_.backends.images().intern(state_.image());
    backend.applied = Backend::kAsImage;
  }
  if (backend.applied != 0 && backend.applied != Backend::kAsImage)
    return services_.backends.release(std::move(backend_));
  services_.backends.give_back(std::move(backend_));
}

} // namespace weir::child
