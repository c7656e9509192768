#include "child/runtime/login_cache.h"

#include <algorithm>

#include "common/shmem/mapping.h"

namespace weir::child {

LoginInfo& LoginCache::entry(const std::string& database, const std::string& user) {
  auto& slot = logins_[{user, database}];
  if (slot == nullptr) {
    slot = LoginInfoPtr(new LoginInfo);
    slot->limits = time_limits(runtime_.config(), database, user);
  }
  slot->used_at = runtime_.loop().now();
  return *slot;
}

const LoginInfo* LoginCache::find(const std::string& database, const std::string& user) const {
  const auto it = logins_.find({user, database});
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
  const auto it = logins_.lower_bound({user, ""});
  return it != logins_.end() && it->first.first == user;
}

void LoginCache::expire(Monotonic now, const Release& release) {
  std::erase_if(logins_, [&](const auto& entry) {
    LoginInfo& info = *entry.second;
    if (info.use_count() > 1) {
      info.used_at = now;
      return false;
    }
    return (now - info.used_at >= kUnusedLifetime || logins_.size() > kMaxEntries) &&
           release(entry.first.second, entry.first.first);
  });
}

void LoginCache::config_changed() {
  for (auto& [pair, info] : logins_)
    info->limits = time_limits(runtime_.config(), pair.second, pair.first);
}

} // namespace weir::child
