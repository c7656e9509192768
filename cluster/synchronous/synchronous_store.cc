#include "cluster/synchronous/synchronous_store.h"

#include <utility>

#include "common/config/topology.h"

namespace weir::cluster {

void SynchronousStore::update(const config::Config& config) {
  if (!members_.has_members()) return;
  peer_promotes_alone_ = config::is_pair(config) && !config.wd_fence_command.empty();
  const shmem::SharedSynchronous shared = members_.shared_synchronous();
  const SynchronousSet in_etcd = set_in(shared.text.view());
  const bool offer_is_stored = !offer_.next.view().empty() && offer_.next == shared.text;
  if (offer_.expected != shared.text || members_.alone()) offer_.next = {};
  if (shared.known && (!file_.synchronous().local || offer_is_stored)) {
    file_.save({in_etcd, false});
  } else if (shared.known && !members_.alone() && file_.save()) {
    offer_to_etcd({in_etcd.version + 1, file_.synchronous().set.timeline, {}});
  }
  const bool is_on = synchronous_mode_of(config.synchronous_mode) != SynchronousMode::Off;
  offer_.version = is_on ? static_cast<std::int64_t>(file_.synchronous().set.version) : -1;
  offer_.overrules = file_.synchronous().local;
  members_.offer_synchronous(offer_);
}

StoreState SynchronousStore::state() const {
  const SynchronousRecord& own = file_.synchronous();
  const shmem::SharedSynchronous shared = members_.shared_synchronous();
  StoreState state{own.set, true, !members_.alone()};
  if (!shared.known || own.local) return state;
  state.set = set_in(shared.text.view());
  if (shared.overruled) state.set.names.clear();
  const bool peer_has_it =
      !members_.alone() &&
      (member_lacks_mode() || std::cmp_equal(shared.least_version, state.set.version));
  state.settled = !peer_promotes_alone_ || (peer_has_it && own.set == state.set);
  return state;
}

void SynchronousStore::offer(const SynchronousSet& set) {
  const SynchronousSet stored = state().set;
  if (set.version != stored.version + 1) return;
  if (!members_.has_members()) {
    file_.save({set, false});
  } else if (members_.alone()) {
    const bool peer_relies_on_it = peer_promotes_alone_ && !stored.names_on(set.timeline).empty();
    if (!peer_relies_on_it) file_.save({{set.version, set.timeline, {}}, true});
  } else if (!file_.synchronous().local && !members_.shared_synchronous().overruled) {
    offer_to_etcd(set);
  }
}

void SynchronousStore::offer_to_etcd(const SynchronousSet& set) {
  offer_.expected = members_.shared_synchronous().text;
  offer_.next.assign(set_text(set));
  members_.offer_synchronous(offer_);
}

const char* SynchronousStore::obstacle() const {
  if (members_.alone() && peer_promotes_alone_)
    return "the other member is absent, and wd_fence_command lets it promote alone";
  return members_.has_members() && !members_.alone()
             ? "etcd or another member does not accept the change"
             : "the status file cannot be written";
}

bool SynchronousStore::member_lacks_mode() const {
  return !members_.alone() && members_.shared_synchronous().least_version < 0;
}

} // namespace weir::cluster
