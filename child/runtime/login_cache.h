// What a child knows about each (database, user) pair from earlier logins.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "child/runtime/runtime.h"
#include "child/state/login_info.h"

namespace weir::child {

class LoginCache {
public:
  // Called before the reported parameters of an entry change, so that its sessions can keep the
  // values that their clients have seen.
  using BeforeUpdate = std::function<void(const LoginInfo&)>;

  LoginCache(Runtime& runtime, BeforeUpdate before_update)
      : runtime_(runtime), before_update_(std::move(before_update)) {}

  // Creates the entry if there is none.
  LoginInfo& entry(const DatabaseTarget& target);
  const LoginInfo* find(const DatabaseTarget& target) const;
  void update(LoginInfo& info, ParameterList parameters);
  void config_changed();
  bool has_user(const std::string& user) const;

  static constexpr std::chrono::minutes kUnusedLifetime{5};
  static constexpr std::size_t kMaxEntries = 10000;
  // Removes entries that have had no client for kUnusedLifetime, or at once beyond kMaxEntries, if
  // `release` agrees.
  using Release = std::function<bool(const DatabaseTarget& target)>;
  void expire(Monotonic now, const Release& release);

  // The number of statements, over all children, that may have changed login defaults.
  std::uint64_t changes() const;
  // Makes all entries of all children stale.
  void invalidate();
  bool is_stale(const LoginInfo& info) const {
    return info.check_again || info.checked_change < changes();
  }

private:
  struct UserFirst {
    bool operator()(const DatabaseTarget& a, const DatabaseTarget& b) const {
      return a.user != b.user ? a.user < b.user : a < b;
    }
  };

  Runtime& runtime_;
  BeforeUpdate before_update_;
  std::map<DatabaseTarget, LoginInfoPtr, UserFirst> logins_;
};

} // namespace weir::child
