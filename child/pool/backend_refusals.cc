// Standbys that take no logins of a database and user, though they may be well: a line of
// pg_hba.conf, a limit, a role that is not there yet. Reads go elsewhere meanwhile. This child goes
// on asking, so that no client has to, and who reads elsewhere is told when it is over.
#include <algorithm>
#include <utility>

#include "child/pool/backend_cache.h"
#include "child/pool/leases.h"
#include "common/base/log.h"

namespace weir::child {
namespace {

log::Context about(const BackendGroup& group) {
  return {.client = {},
          .database = group.key.target.database,
          .user = group.key.target.user,
          .application = {},
          .node = group.key.node};
}

} // namespace

// USUAL: the client's own startup parameters had no part in it.
void BackendCache::note_refusal(Group& group, const std::optional<auth::Secret>& secret, bool usual,
                                const LoginFailure& failure) {
  const auto [database, user, node] = group.key.name();
  // One that is full is another matter, and so is the primary, for which clients wait.
  if (failure.kind == LoginFailure::Kind::Saturated || node == services_.cluster.nodes().primary)
    return;
  RefusalBackoff& refusal = group.refusal ? *group.refusal : group.refusal.emplace();
  const bool again = refusal.on_failure(services_.runtime.loop().now(), secret);
  // What concerns the whole server health sees as well, and says so: here only if it does not.
  if (refusal.logged() || !usual || (!failure.is_refusal() && !again) ||
      !services_.cluster.node_accepts(node))
    return;
  refusal.set_logged();
  log::print(
      log::Level::Warning, about(group),
      "node {} takes no connection of user \"{}\" to database \"{}\", and is not read by it meanwhile: {}",
      node, user, database, failure.error.one_line());
}

void BackendCache::note_taken(Group& group) {
  if (!group.refusal) return;
  const auto [database, user, node] = group.key.name();
  if (group.refusal->logged())
    log::print(log::Level::Log, about(group),
               "node {} takes connections of user \"{}\" to database \"{}\" again", node, user,
               database);
  group.refusal.reset();
  services_.cluster.draw_readers_anew();
}

// Once a second.
void BackendCache::ask_refusing(Monotonic now) {
  if (services_.runtime.draining()) return;
  for (auto& [key, group] : groups_) {
    const int node = key.node;
    if (!group->refusal || !group->refusal->retry_is_due(now) ||
        !services_.cluster.node_accepts(node) || !may_login(node))
      continue;
    if (!group->refusal->secret()) {
      group->refusal->let_clients_retry();
      services_.cluster.draw_readers_anew();
      continue;
    }
    const bool under_way =
        std::any_of(attempts_.begin(), attempts_.end(),
                    [asked = group.get()](const auto& one) { return one->group == asked; });
    ledger::LeaseId lease = -1;
    if (under_way || leases_->ask(*group, now, false, lease) != Leases::Answer::Granted) continue;
    Waiting nobody;
    nobody.key.set_target(key.target);
    nobody.secret = group->refusal->secret();
    open(*group, std::move(nobody), lease);
  }
}

} // namespace weir::child
