// budget_enforce_roles: sets CONNECTION LIMIT on the primary. The earlier value is kept on the
// server, as the role's setting pgweir.connection_limit in template0, where no session sees it. So
// any leader can restore it, also after a failover. Ordinary roles cannot change such a setting.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "common/pgclient/server_query.h"

namespace weir::budget {

class RoleLimits {
public:
  using Limits = std::map<std::string, std::int32_t>; // by role

  explicit RoleLimits(EventLoop& loop) : loop_(loop) {}

  // Call regularly while this proxy decides. Roles that are not in `limits` get their own limit
  // back.
  void update(const ServerLogin& primary, const Limits& limits);
  // Whether it may have changed a role that is not restored yet.
  bool has_changes() const { return has_changes_; }
  // Another proxy decides now.
  void resign();

private:
  EventLoop& loop_;
  std::unique_ptr<ServerQuery> query_;
  std::string address_;
  std::optional<Limits> applied_;
  Monotonic sent_at_{};
  bool has_changes_ = false;
  bool failing_ = false;
};

} // namespace weir::budget
