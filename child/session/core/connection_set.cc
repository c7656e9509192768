#include "child/session/core/connection_set.h"

#include "common/base/invariant.h"

namespace weir::child {
namespace {

// Makes the image the whole description of the connection's state. False if it cannot be.
bool reduce_to_image(Backend& backend, StateVersion version, const StateImagePtr& image) {
  auto& prepared = backend.prepared;
  const bool is_unused = backend.applied == Backend::kAsImage; // by this session
  if ((!is_unused && backend.applied != version) || prepared.size() > 1) return false;
  if (!prepared.empty()) {
    auto& [name, generation] = *prepared.begin();
    if (!name.empty()) return false;
    generation = 0; // the next session must not use this unnamed statement
  }
  if (!is_unused && backend.image != image) backend.image = image;
  backend.applied = Backend::kAsImage;
  return true;
}

void return_to_pool(BackendCache& pool, std::unique_ptr<Backend> backend, StateVersion version,
                    const StateImagePtr& image) {
  if (!WEIR_INVARIANT(backend->status == 'I'))
    return pool.discard(std::move(backend), CloseCause::InternalError);
  if (!reduce_to_image(*backend, version, image)) return pool.release(std::move(backend));
  pool.give_back(std::move(backend));
}

} // namespace

BackendCache::Acquired ConnectionSet::request(int node, Monotonic deadline, StateImagePtr image,
                                              const Attempt& attempt, PoolStatement statement,
                                              bool in_transaction, BackendWaiter& waiter) {
  const bool has_no_alternative = node == client_.nodes().primary || client_.standby_only;
  // A session that holds no connection cannot deadlock, so it queues for its standby (rule 12). In
  // session pooling a connection rarely becomes free.
  const bool first_choice = attempt.excluded().none();
  const Milliseconds patience(client_.config().standby_wait_timeout);
  const bool queues = !has_no_alternative && first_choice && empty() &&
                      client_.shares_connections() && patience.count() > 0;
  if (queues)
    deadline =
        client_.now() + std::min<Monotonic::duration>(patience, (deadline - client_.now()) / 2);
  auto& groups = client_.login->groups;
  const auto index = static_cast<std::size_t>(node);
  if (groups.size() <= index) groups.resize(index + 1);
  waiter_ = &waiter;
  requested_node_ = node;
  return client_.services.backends.acquire(
      {.key = &client_.identity.key,
       .group = &groups[index],
       .node = node,
       .secret = &client_.secret,
       .may_wait = has_no_alternative || queues,
       .has_alternative = queues,
       .lent = client_.shares_connections(),
       .finishes_work = !empty() || (in_transaction && client_.refuses_new_transactions()),
       .has_had_turn = attempt.was_declined(),
       .image = std::move(image),
       .session = client_.number,
       .server = node == attempt.wanted().read_node ? attempt.wanted().read_server : 0,
       .deadline = deadline,
       .statement = statement,
       .sets = custom_settings_.so_far().set,
       .unset = unset_settings(),
       .has_converted =
           client_.config().isolate_custom_settings ? &custom_settings_.has_converted : nullptr},
      waiter);
}

void ConnectionSet::report_foreign_setting(const Backend& backend) const {
  if ((backend.custom_settings & custom_settings_.read_but_unset()) == 0) return;
  client_.warn_once(fmt::format("{}\nunset\n{}", client_.catalog(), client_.identity.key.user),
                    "a session reads a custom parameter that it has not set, and may get an empty "
                    "string instead of NULL because it cannot change its server connection; set "
                    "isolate_custom_settings = on if the application tells the two apart");
}

void ConnectionSet::withdraw() {
  if (!acquiring()) return;
  BackendGroup& group = *client_.login->groups[static_cast<std::size_t>(requested_node_)];
  client_.services.backends.withdraw(*std::exchange(waiter_, nullptr), group);
}

Backend& ConnectionSet::add(std::unique_ptr<Backend> backend) {
  waiter_ = nullptr;
  backend->custom_settings |= custom_settings_.so_far().set;
  if (backend->serial == unnamed_.serial) recover_unnamed(*backend);
  return *set_.emplace_back(std::move(backend));
}

void ConnectionSet::note_unnamed(const Backend& backend) {
  if (backend.prepared.size() != 1) return;
  const auto& [name, generation] = *backend.prepared.begin();
  if (name.empty() && generation != 0) unnamed_ = {backend.serial, backend.uses, generation};
}

void ConnectionSet::recover_unnamed(Backend& backend) {
  const LeftStatement left = std::exchange(unnamed_, {});
  const auto there = backend.prepared.find(std::string_view());
  if (backend.uses == left.uses + 1 && there != backend.prepared.end())
    there->second = left.generation;
}

[[gnu::always_inline]] inline std::unique_ptr<Backend> ConnectionSet::take(Backend& backend) {
  if (active_ == &backend) active_ = nullptr;
  backend.custom_settings |= custom_settings_.so_far().set;
  const auto it = std::ranges::find(set_, &backend, &std::unique_ptr<Backend>::get);
  std::unique_ptr<Backend> taken = std::move(*it);
  set_.erase(it);
  return taken;
}

std::unique_ptr<Backend> ConnectionSet::share(Backend& backend, StateVersion version,
                                              const StateImagePtr& image) {
  const bool is_idle = backend.status == 'I' && backend.alive() && backend.quiet();
  const bool is_reusable = !backend.tainted() && !backend.needs_reset &&
                           backend.ran_code_for == 0 && !client_.config().server_reset_query_always;
  if (set_.size() != 1 || !is_idle || !is_reusable) return nullptr;
  if (!reduce_to_image(backend, version, image)) return nullptr;
  backend.hold.finish();
  return take(backend);
}

void ConnectionSet::close(Backend& backend, CloseCause cause) {
  if (at(backend.node()) != &backend) return;
  runner_.abandon(backend);
  client_.services.backends.discard(take(backend), cause);
}

void ConnectionSet::release_all() {
  while (!empty()) {
    Backend& backend = *set_.front();
    if (is_busy(backend) || backend.state() != BackendState::Busy) {
      const SetupQuery* awaited = runner_.foreground();
      const bool in_background =
          is_busy(backend) && (awaited == nullptr || &awaited->backend != &backend);
      close(backend, in_background ? CloseCause::Interrupted : CloseCause::ClientEnded);
    } else {
      client_.services.backends.release(take(backend));
    }
  }
}

bool ConnectionSet::release_unpinned(Pin pin, StateVersion version, const StateImagePtr& image) {
  for (std::size_t i = set_.size(); i-- > 0;) {
    Backend& backend = *set_[i];
    backend.hold.finish();
    if (!is_busy(backend) && (pin == Pin::None || !client_.is_home(backend))) {
      note_unnamed(backend);
      return_to_pool(client_.services.backends, take(backend), version, image);
    } else {
      backend.hold.set_holder(pin);
    }
  }
  // SHOW PINS counts each change of the reason.
  if (empty()) pin = Pin::None;
  if (pin == Pin::LookUp || std::exchange(counted_pin_, pin) == pin || pin == Pin::None)
    return false;
  if (pin == Pin::Listen) {
    for (const auto& held : set_) client_.services.backends.note_listener(*held);
  }
  client_.traffic.count_pin(static_cast<std::size_t>(pin));
  ++client_.services.runtime.events().pinned[static_cast<std::size_t>(pin)];
  return true;
}

} // namespace weir::child
