// All that a member does about the VIP: holding it, handing it over, and cleaning up after a lost
// holder, for its clients and on the primary.
#pragma once

#include <memory>

#include "common/pgclient/service_login.h"
#include "watchdog/stale_sessions.h"
#include "watchdog/vip/handover.h"
#include "watchdog/vip/shared_clients.h"
#include "watchdog/vip/vip_keeper.h"

namespace weir::watchdog {

class VipService {
public:
  using Login = std::function<ServerLogin(int node, security::ServiceRole role)>;
  // `changed` asks for another call of update(). `estate` may be null.
  VipService(EventLoop& loop, process::RoleContext& context, Kv& store, Participant& participant,
             const Login& login, std::function<void()> changed, Estate* estate);

  // `facts` are as for VipKeeper. While `stop` is set, this member is stopping, and open
  // transactions have that long to finish.
  void update(const VipFacts& facts, std::optional<Milliseconds> stop);

  VipKeeper& keeper() { return keeper_; }
  Handover& handover() { return handover_; }

private:
  void list_backends(int primary);

  process::RoleContext& context_;
  Participant& participant_;
  VipKeeper keeper_;
  Handover handover_{participant_};
  StaleSessions stale_sessions_;
  std::unique_ptr<SharedClients> shared_clients_; // null without a VIP or wd_reset_clients
  Monotonic listed_at_{};
};

} // namespace weir::watchdog
