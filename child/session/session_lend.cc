// Backends that are lent by the transaction (pool_mode = transaction and statement): see
// client_session.h.
#include <algorithm>
#include <utility>

#include "child/pool/leases.h"
#include "child/session/client_session.h"
#include "common/config/config.h"

namespace weir::child {
namespace {

constexpr std::chrono::seconds kLookUpPatience{1};

bool has_named(const Backend& backend) {
  return !backend.prepared.empty() &&
         (backend.prepared.size() > 1 || !backend.prepared.begin()->first.empty());
}

} // namespace

// Something of the session is on its primary connection that another connection would not have.
bool ClientSession::keeps_primary() const {
  return names_in_doubt_ || names_.has_unrepeatable() || routing_.open_cursor ||
         !unverified_.empty() || !unverified_now_.empty() || lasting_pin() != admin::Pin::None;
}

// Each time that a connection begins to be kept for another reason than before.
void ClientSession::count_pin() {
  const admin::Pin reason = set_.empty() ? admin::Pin::None : pin();
  if (reason == admin::Pin::LookUp || std::exchange(counted_pin_, reason) == reason ||
      reason == admin::Pin::None)
    return;
  traffic_.count_pin(static_cast<std::size_t>(reason));
}

bool ClientSession::part_with_surplus(Backend& backend) {
  services_.backends.notice_limits();
  if (!services_.backends.leases().is_evicted(backend)) return true;
  const Monotonic now = services_.runtime.loop().now();
  // What is looked up is known soon, or never.
  if (!unverified_.empty() &&
      (surplus_since_ == Monotonic{} || now - surplus_since_ < kLookUpPatience)) {
    if (surplus_since_ == Monotonic{}) surplus_since_ = now;
    set_state(ClientState::AwaitPrimary);
    services_.waiters.wait(*this);
    return false;
  }
  surplus_since_ = {};
  give_back();
  return internal_ == nullptr;
}

// Between two transactions no backend is the session's, those excepted that hold what cannot be
// replayed.
void ClientSession::give_back() {
  if (pool_mode_ == PoolMode::Session && !unverified_.empty() && services_.cluster.knows_roles())
    services_.waiters.wait(*this);
  if (pool_mode_ == PoolMode::Session) return settle_quiet_code();
  if (set_.empty() || state_ != ClientState::Idle || status_ != 'I' || held_ != HeldBlock::None)
    return;
  if (internal_ != nullptr || acquiring_ || cancel_ != nullptr || !tracker_.idle() ||
      tracker_.unsynced() || tracker_.skipping())
    return;
  if (server_left_ > 0 || stream_left_ > 0 || batch_.retained) return;
  if (listening_ != nullptr) unlisten();
  const bool unlistens =
      std::any_of(abandoned_.begin(), abandoned_.end(),
                  [this](const Abandoned& one) { return primary_backend(*one.backend); });
  if (unlistens || asks_what_is_left()) return;
  const bool keeps = keeps_primary() ||
                     std::any_of(set_.begin(), set_.end(),
                                 [this](const auto& backend) { return keeps_sequences(*backend); });
  // What the catalogue says of the names that were used is on its way.
  if (keeps && !unverified_.empty()) services_.waiters.wait(*this);
  for (std::size_t i = set_.size(); i-- > 0;) {
    if ((keeps && primary_backend(*set_[i])) || is_abandoned(*set_[i])) continue;
    std::unique_ptr<Backend> backend = std::move(set_[i]);
    set_.erase(set_.begin() + static_cast<std::ptrdiff_t>(i));
    if (active_ == backend.get()) active_ = nullptr;
    part_with(std::move(backend));
  }
  if (keeps || counted_pin_ != admin::Pin::None) count_pin();
  if (!set_.empty()) return;
  ordinary_ = is_ordinary();
  services_.host.on_idle();
  if (move_to_ >= 0) services_.host.migrate_soon(slot_);
}

// BACKEND is in no list any more.
void ClientSession::part_with(std::unique_ptr<Backend> backend) {
  if (backend->status != 'I' || !backend->alive())
    return services_.backends.discard(std::move(backend));
  if (backend->applied != state_of_session_.version() || has_named(*backend))
    return services_.backends.release(std::move(backend));
  // Whoever comes next has not prepared the unnamed statement, if there is one.
  if (!backend->prepared.empty()) backend->prepared.begin()->second = 0;
  if (backend->image != state_image()) backend->image = state_image();
  backend->applied = Backend::kAsImage;
  services_.backends.give_back(std::move(backend));
}

} // namespace weir::child
