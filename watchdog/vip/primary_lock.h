// The session that competes for the VIP's advisory lock on the primary. The server ends it when its
// heartbeats stop, which frees the lock of a frozen or unreachable member.
//
// A short stall ends the session too. The member that has the VIP therefore announces itself with a
// second lock, and a member that is still waiting to take over then releases the first.
#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "common/base/spaced_reports.h"
#include "common/pgclient/server_query.h"
#include "watchdog/vip/vip_arbiter.h"

namespace weir::watchdog {

class PrimaryLock {
public:
  using Login = std::function<ServerLogin(int node)>;
  using OnHeartbeat = std::function<void(const LockHeartbeat&)>;

  // Members with the same `name` compete. `on_heartbeat` may call use().
  PrimaryLock(EventLoop& loop, std::string_view name, Login login, OnHeartbeat on_heartbeat);
  enum class Role : std::uint8_t { Contender, Holder }; // of the VIP
  // Competes on `node` from now on; -1 closes the session. The server ends it after
  // `idle_timeout` of silence.
  void use(int node, Role role, Milliseconds idle_timeout);

private:
  void beat();
  Milliseconds query_limit() const;
  void answered(const Result<SqlRows>& rows, Monotonic sent);

  EventLoop& loop_;
  const std::int32_t key_;
  const Login login_;
  const OnHeartbeat on_heartbeat_;
  int node_ = -1;
  Role role_ = Role::Contender;
  Milliseconds idle_timeout_ = kLockIdleTimeout;
  int failures_ = 0; // in a row
  std::unique_ptr<ServerQuery> session_;
  Timer next_;
  SpacedReports reports_{std::chrono::seconds(30)};
};

} // namespace weir::watchdog
