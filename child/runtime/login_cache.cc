#include "child/runtime/login_cache.h"

#include <algorithm>

#include "common/shmem/mapping.h"

namespace weir::child {

LoginInfo& LoginCache::entry(const DatabaseTarget& target) {
  auto& slot = logins_[target];
  if (slot == nullptr) {
    slot = LoginInfoPtr(new LoginInfo);
    slot->target = target;
    slot->limits = time_limits(runtime_.config(), target.database, target.user);
  }
  slot->used_at = runtime_.loop().now();
  return *slot;
}

const LoginInfo* LoginCache::find(const DatabaseTarget& target) const {
  const auto it = logins_.find(target);
  return it != logins_.end() ? it->second.get() : nullptr;
}

std::uint64_t LoginCache::changes() const {
  return runtime_.context().mapping->status().login_changes.load(std::memory_order_acquire);
}

void LoginCache::invalidate() {
  runtime_.context().mapping->status().login_changes.fetch_add(1, std::memory_order_acq_rel);
}

void LoginCache::update(LoginInfo& info, ParameterList parameters) {
  std::sort(parameters.begin(), parameters.end());
  if (parameters == info.parameters) return;
  if (!info.parameters.empty()) before_update_(info);
  info.parameters = std::move(parameters);
}

bool LoginCache::has_user(const std::string& user) const {
  const auto it = logins_.lower_bound({0, "", user});
  return it != logins_.end() && it->first.user == user;
}

void LoginCache::expire(Monotonic now, const Release& release) {
  std::erase_if(logins_, [&](const auto& entry) {
    LoginInfo& info = *entry.second;
    if (info.use_count() > 1) {
      info.used_at = now;
      return false;
    }
    return (now - info.used_at >= kUnusedLifetime || logins_.size() > kMaxEntries) &&
           release(entry.first);
  });
}

void LoginCache::config_changed() {
  for (auto& [target, info] : logins_)
    info->limits = time_limits(runtime_.config(), target.database, target.user);
}

} // namespace weir::child
