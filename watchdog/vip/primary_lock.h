// A session that holds an advisory lock on the primary. The server ends it when its heartbeats
// stop, which frees the lock of a frozen or unreachable member.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "common/base/spaced_reports.h"
#include "common/pgclient/server_query.h"
#include "watchdog/vip/vip_arbiter.h"

namespace weir::watchdog {

// The conditions for PrimaryLock::use(). Members with the same `name` mean the same locks.
//
// The session has the VIP's lock. A short stall ends the session too. The member that has the VIP
// therefore announces itself with a second lock, and a member that is still waiting to take over
// then releases the first.
enum class VipRole : std::uint8_t { Contender, Holder };
std::string has_vip_lock(std::string_view name, VipRole role);
// The session announces that member `self` has lost etcd, and so do those of all `members`.
std::string all_have_lost_store(std::string_view name, int self, int members);

class PrimaryLock {
public:
  using Login = std::function<ServerLogin(int node)>;
  using OnHeartbeat = std::function<void(const LockHeartbeat&)>;

  // `on_heartbeat` may call use().
  PrimaryLock(EventLoop& loop, Login login, OnHeartbeat on_heartbeat)
      : loop_(loop), login_(std::move(login)), on_heartbeat_(std::move(on_heartbeat)) {}
  // Each heartbeat evaluates `condition` on `node` from now on, and reports it as `held`; -1 closes
  // the session. The server ends it after `idle_timeout` of silence.
  void use(int node, std::string condition, Milliseconds idle_timeout);

private:
  void beat();
  Milliseconds query_limit() const;
  void answered(const Result<SqlRows>& rows, Monotonic sent);

  EventLoop& loop_;
  const Login login_;
  const OnHeartbeat on_heartbeat_;
  int node_ = -1;
  std::string condition_;
  Milliseconds idle_timeout_ = kLockIdleTimeout;
  int failures_ = 0; // in a row
  std::unique_ptr<ServerQuery> session_;
  Timer next_{loop_, [this] { beat(); }};
  SpacedReports reports_{std::chrono::seconds(30)};
};

} // namespace weir::watchdog
