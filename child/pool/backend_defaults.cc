// Connections whose login gave them other defaults than a new one would get: see backend_cache.h
// and login_defaults.h.
#include <utility>

#include "child/backend/internal_query.h"
#include "child/pool/backend_cache.h"
#include "child/state/login_defaults.h"

namespace weir::child {
namespace {

constexpr std::chrono::seconds kBehindPause{1};

} // namespace

void BackendCache::learn_login(Backend& backend) {
  LoginInfo& info = services_.logins.entry(backend.key().target());
  const bool primary = backend.node() == services_.cluster.nodes().primary;
  if (info.from_primary && !primary) return;
  // its parameters are its client's own
  if (!backend.key().replication.empty() || !backend.key().fixed.empty()) return;
  info.from_primary = primary;
  services_.logins.update(info, {backend.parameters.begin(), backend.parameters.end()});
}

void BackendCache::learn_from_sibling(Backend& backend) {
  const LoginInfo& info = services_.logins.entry(backend.key().target());
  if (!info.ready() && backend.applied == 0) learn_login(backend);
}

void BackendCache::login_has_changed(const LoginInfo& info) {
  for (auto it = groups_.lower_bound({info.target, -1}); it != groups_.end(); ++it) {
    auto& [key, group] = *it;
    if (key.target != info.target) break;
    ++group->generation;
    group->oldest_change = info.oldest_change;
    group->compared_change = 0;
    while (make_room(*group)) {
    }
  }
  serve_later();
}

// A standby may not have replayed yet what the primary has told of the pair.
bool BackendCache::must_compare(const Attempt& attempt) const {
  Backend& backend = *attempt.backend;
  const std::uint64_t changes = services_.logins.changes();
  const int primary = services_.cluster.nodes().primary;
  if (changes == 0 || primary < 0 || backend.node() == primary ||
      attempt.group->compared_change == changes)
    return false;
  const LoginInfo& info = services_.logins.entry(backend.key().target());
  if (info.checked_change == changes) return !info.fingerprint.empty();
  // Nobody knows yet what the pair's should be. Whoever finds out that it is another than before
  // will not use this one.
  backend.login_change = info.checked_change;
  return false;
}

// Even a standby that has the change by now may have been asked to log in before: this connection
// is not used. The client reads on another node meanwhile.
void BackendCache::compare_defaults(std::unique_ptr<Attempt> attempt) {
  const std::string question = ask_fingerprint(attempt->backend->key().user);
  ask_first(std::move(attempt), question,
            [this, changes = services_.logins.changes()](std::unique_ptr<Attempt>& done,
                                                         InternalResult* result) {
              if (result == nullptr || result->lost)
                return lost_while_asked(done, result != nullptr, "a question for its defaults");
              Group& group = *done->group;
              LoginInfo& info = services_.logins.entry(group.key.target);
              const bool same = result->rows.size() == 1 && result->rows[0].size() == 1 &&
                                result->rows[0][0] == info.fingerprint;
              if (same) {
                if (info.checked_change == changes) group.compared_change = changes;
              } else {
                group.saturated_until = services_.runtime.loop().now() + kBehindPause;
                info.check_again = true; // it may be the primary that has changed, unseen
              }
              Waiting waiting = std::move(done->waiting);
              discard(std::move(done->backend));
              if (waiting.waiter == nullptr) return;
              --waiting_;
              services_.rows.set_waiting(waiting_);
              waiting.waiter->on_backend_failed(group.key.node, {});
            });
}

} // namespace weir::child
