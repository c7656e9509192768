// What a child knows about each (database, user) pair from earlier logins, its own and those of
// other children (shmem::LoginFacts). Authentication does not depend on it.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>

#include "child/servers/server_group.h"
#include "child/state/login_info.h"
#include "child/state/session_snapshot.h"

namespace weir::child {

inline const PairFacts& facts_of_pair(const LoginInfo& info) {
  return info;
}

class LoginCache {
public:
  using Callback = std::function<void(const LoginInfo&)>;

  // `before_update` is called before the reported parameters of an entry change, so that its
  // sessions can keep the values that their clients have seen. `on_new_defaults` is called when its
  // open connections must not serve new sessions.
  LoginCache(Runtime& runtime, ServerGroups& groups, Callback before_update,
             Callback on_new_defaults)
      : runtime_(runtime), groups_(groups), before_update_(std::move(before_update)),
        on_new_defaults_(std::move(on_new_defaults)) {}

  // Creates the entry if there is none.
  LoginInfo& entry(const DatabaseTarget& target);
  const LoginInfo* find(const DatabaseTarget& target) const;
  void update(LoginInfo& info, ParameterList parameters);
  // The writer has reported these at a login of the route, before any connect_query.
  void share_reported(const config::Route& route, ParameterList parameters);
  // Applies the last of those in any child, once for each newer time of a server's verdict.
  void load_reported(LoginInfo& info, Monotonic verified_at);
  void config_changed();
  bool has_user(const std::string& user) const;

  // Publishes the entry and its startup sets, unless it is incomplete or stale.
  void share(LoginInfo& info);
  // Adds the facts, and the given startup set, that any child has published since the last
  // invalidate().
  void load_shared(LoginInfo& info, const std::string& startup_set);
  // Adds the facts that came with a migrated session. Appends to `reported` the parameters for
  // which its client has seen a different value than the entry's.
  void merge(LoginInfo& info, const PairFacts& facts, ParameterList& reported);
  // Discards the defaults and startup sets: they are different since `change`.
  void forget_defaults(LoginInfo& info, std::uint64_t change);
  // The primary has shown this fingerprint instead of the entry's, and the other children may not
  // know of a change yet.
  void on_new_fingerprint(LoginInfo& info, std::string_view fingerprint);

  static constexpr std::chrono::minutes kUnusedLifetime{5};
  static constexpr std::size_t kMaxEntries = 10000;
  // Removes entries that have had no client for kUnusedLifetime, or at once beyond kMaxEntries, if
  // `release` agrees. Renews the shared records of the others, and marks those that need a refresh.
  using Release = std::function<bool(const DatabaseTarget& target)>;
  void expire(Monotonic now, const Release& release);

  // The pairs that have logged in, also if their entries have expired. As in PgBouncer, a pair is
  // forgotten with its database, or after pool_idle_timeout or autodb_idle_timeout.
  void each_used_pair(const std::function<void(const DatabaseTarget&)>& visit) const;

  // The number of statements, over all children, that may have changed login defaults.
  std::uint64_t changes() const;
  // Makes all entries of all children stale.
  void invalidate();
  bool is_stale(const LoginInfo& info) const {
    return info.check_again || info.checked_change < changes();
  }
  // The same for changes that may have been made directly on the primary.
  std::uint64_t role_settings_changes() const;
  bool predates_role_settings(const LoginInfo& info) const {
    return info.servers->replicates() && info.checked_role_settings < role_settings_changes();
  }
  // The entry's sessions may have wrong defaults or lose their standbys until the primary is asked.
  bool needs_refresh(const LoginInfo& info) const;

private:
  struct UserFirst {
    bool operator()(const DatabaseTarget& a, const DatabaseTarget& b) const {
      return a.user != b.user ? a.user < b.user : a < b;
    }
  };

  Runtime& runtime_;
  ServerGroups& groups_;
  Callback before_update_;
  Callback on_new_defaults_;
  std::map<DatabaseTarget, LoginInfoPtr, UserFirst> logins_;
  std::set<DatabaseTarget> expired_; // at most kMaxEntries; later ones are not listed
};

} // namespace weir::child
