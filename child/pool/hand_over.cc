#include "child/pool/hand_over.h"

#include <algorithm>
#include <utility>

#include "child/backend/address_watch.h"
#include "child/pool/backend_cache.h"
#include "child/pool/leases.h"
#include "child/runtime/siblings.h"
#include "common/process/role_context.h"

namespace weir::child {
namespace {

constexpr Milliseconds kBusyRetry{2};
constexpr Milliseconds kCheck{20};

} // namespace

HandOver::HandOver(const PoolServices& services, BackendCache& cache)
    : services_(services), cache_(cache) {
  timer_.set(services.runtime.loop(), [this] {
    take_in();
    check();
  });
  services_.siblings.take(Siblings::Kind::Connection,
                          [this](Bytes bytes, UniqueFd fd) { receive(bytes, std::move(fd)); });
}

// --------------------------------------------------------------------------------------------------------------
// giving

bool HandOver::may_give(const Backend& backend) const {
  const bool named =
      backend.prepared.size() > (backend.prepared.contains(std::string_view()) ? 1U : 0U);
  return backend.alive() && backend.tls() == nullptr && backend.quiet() && backend.lease >= 0 &&
         backend.pid > 0 && backend.state() == BackendState::Idle && backend.status == 'I' &&
         !backend.tainted() && !named && backend.key().is_default() &&
         !backend.has_buffered_input() && !backend.ignored.is_mid_message();
}

bool HandOver::give(std::unique_ptr<Backend>& backend, const ledger::CallIn& call) {
  const process::RoleContext& context = services_.runtime.context();
  if (cache_.leases().is_evicted(*backend)) return false;
  if (!call.same_pool || call.waiter_child == context.slot || !may_give(*backend)) return false;
  Parcel parcel;
  parcel.giver = context.slot;
  parcel.lease = backend->lease;
  parcel.node = backend->node();
  parcel.place = backend->place();
  parcel.database = backend->key().database;
  parcel.user = backend->key().user;
  parcel.facts = static_cast<const BackendFacts&>(*backend);
  parcel.route = backend->home->route->fingerprint;
  parcel.has_statements = !backend->shared.empty() || !backend->unusable.empty();
  parcel.has_drawn = backend->drawn_by != 0;
  parcel.connected_ms = monotonic_milliseconds(backend->connected_at);
  parcel.sent_ms = monotonic_milliseconds(services_.runtime.loop().now());
  parcel.parameters.assign(backend->parameters.begin(), backend->parameters.end());
  if (backend->image != nullptr) parcel.image = *backend->image;
  parcel.has_unknown_image = backend->ran_code_for != 0 || backend->image == unknown_image();
  parcel.ignored_replies = backend->ignored.outstanding();
  const std::string bytes = encode_parcel(parcel);
  if (bytes.size() > kMaxParcelBytes) return false;
  backend->set_user(nullptr);
  backend->pause_reading();
  backend->stream().send_queued(); // the end of its last transaction
  cache_.leases().begin_handing(*backend);
  if (!services_.siblings.send(call.waiter_child, Siblings::Kind::Connection, bytes,
                               backend->fd())) {
    cache_.leases().take_back(*backend);
    return false;
  }
  given_.push_back({std::move(backend), services_.runtime.loop().now()});
  if (!timer_.armed()) timer_.arm(kCheck);
  return true;
}

void HandOver::check() {
  for (std::size_t i = 0; i < given_.size();) {
    Given& one = given_[i];
    const bool over = services_.runtime.loop().now() - one.at >= kPatience;
    // Taken back, nobody can adopt it any more; if that fails, somebody just has.
    if (!cache_.leases().is_adopted(*one.backend) &&
        !(over && cache_.leases().take_back(*one.backend))) {
      ++i;
      continue;
    }
    std::unique_ptr<Backend> backend = std::move(one.backend);
    given_.erase(given_.begin() + static_cast<std::ptrdiff_t>(i));
    if (backend->lease < 0) backend->leave_to_another();
    cache_.handed_away(std::move(backend));
  }
  if (!given_.empty() && !timer_.armed()) timer_.arm(kCheck);
}

// --------------------------------------------------------------------------------------------------------------
// taking

void HandOver::receive(Bytes bytes, UniqueFd fd) {
  auto parcel = decode_parcel(bytes);
  // What is refused here its giver closes after a while.
  if (!parcel || !fd.valid() || services_.runtime.draining() ||
      !services_.cluster.keeps_connections(parcel->node))
    return;
  arrived_.push_back({std::move(*parcel), std::move(fd)});
  take_in();
}

void HandOver::take_in() {
  while (!arrived_.empty()) {
    // By the clock itself: this process may just have been stopped.
    const std::int64_t age =
        monotonic_milliseconds(monotonic_now()) - arrived_.front().parcel.sent_ms;
    if (age >= 0 && age < kPatience.count() && !adopt(arrived_.front()))
      return timer_.arm(kBusyRetry);
    arrived_.pop_front();
  }
}

bool HandOver::adopt(Arrived& arrived) {
  Parcel& parcel = arrived.parcel;
  // one of both has not heard yet that the node has moved
  if (parcel.place != services_.cluster.place(parcel.node)) return true;
  auto backend = std::make_unique<Backend>(services_, parcel.node,
                                           BackendKey{parcel.database, parcel.user, {}, {}});
  for (const auto& [name, value] : parcel.parameters) {
    if (!backend->parameters.note(name, value)) return true;
  }
  BackendGroup& group = cache_.group(backend->key(), parcel.node);
  // One of both has not seen the reload or the RECONNECT yet.
  if (parcel.route != group.route->fingerprint || parcel.connected_ms < group.reconnect_at / 1000)
    return true;
  switch (cache_.leases().adopt(parcel.giver, parcel.lease, group, backend->lease)) {
  case Leases::Answer::Wait: return false;
  case Leases::Answer::NoRoom: return true;
  case Leases::Answer::Granted: break;
  }
  services_.runtime.wake_child(parcel.giver);
  static_cast<BackendFacts&>(*backend) = std::move(parcel.facts);
  const std::int64_t now_ms = monotonic_milliseconds(services_.runtime.loop().now());
  backend->connected_at = Monotonic(Milliseconds(std::min(parcel.connected_ms, now_ms)));
  backend->generation = group.generation;
  backend->drawn_by = parcel.has_drawn ? Backend::kSeveral : 0;
  backend->image =
      parcel.has_unknown_image ? unknown_image() : cache_.images().intern(std::move(parcel.image));
  backend->applied = backend->image != nullptr ? Backend::kAsImage : 0;
  backend->ignored = IgnoredReplies(static_cast<std::uint32_t>(parcel.ignored_replies));
  backend->take_over(std::move(arrived.fd));
  services_.backend_rows.register_backend(*backend);
  services_.addresses.watch(*backend,
                            group.waiters.empty() ? group.secret : group.waiters.front().secret);
  cache_.leases().bind(*backend);
  cache_.take_in(std::move(backend), parcel.has_statements);
  return true;
}

} // namespace weir::child
