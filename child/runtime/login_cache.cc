#include "child/runtime/login_cache.h"

#include "common/shmem/mapping.h"
#include <algorithm>

namespace weir::child {

LoginInfo& LoginCache::entry(const std::string& database, const std::string& user) {
  auto& slot = logins_[{database, user}];
  if (slot == nullptr) {
    slot = std::make_unique<LoginInfo>();
    slot->limits = time_limits(runtime_.config(), database, user);
  }
  return *slot;
}

const LoginInfo* LoginCache::find(const std::string& database, const std::string& user) const {
  const auto it = logins_.find({database, user});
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

void LoginCache::config_changed() {
  for (auto& [pair, info] : logins_)
    info->limits = time_limits(runtime_.config(), pair.first, pair.second);
}

} // namespace weir::child
