// The secrets with which a child checks clients and logs in to servers.
#pragma once

#include "child/runtime/runtime.h"
#include "common/auth/key_cache.h"
#include <map>
#include <optional>

namespace weir::child {

class CredentialStore {
public:
  explicit CredentialStore(Runtime& runtime)
      : runtime_(runtime), keys_(runtime.context().salt_seed) {
    reload();
  }

  void reload();
  std::optional<auth::Secret> find(const std::string& user) const;
  auth::KeyCache& keys() { return keys_; }

private:
  Runtime& runtime_;
  auth::KeyCache keys_;
  std::map<std::string, auth::Secret, std::less<>> secrets_;
};

} // namespace weir::child
