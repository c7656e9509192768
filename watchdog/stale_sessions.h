// After a takeover, ends the sessions that the previous VIP holder has left on the primary with
// locks. TCP keepalives miss them if that member is frozen, or if a reply to it is unacknowledged.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "common/pgclient/server_query.h"
#include "watchdog/agreement/participant.h"

namespace weir::watchdog {

class StaleSessions {
public:
  using Login = std::function<ServerLogin(int node)>;
  StaleSessions(EventLoop& loop, Login login) : loop_(loop), login_(std::move(login)) {}

  // `held`: this member has the VIP.
  void update(const Participant& participant, bool held, int primary);

private:
  struct Holder {
    int member;
    LeaseId lease;
    int primary;
    std::vector<std::int32_t> pids;
    Monotonic seen;
    Monotonic replaced{};
  };
  void remember(const Participant& participant);
  void terminate(const Holder& holder);

  EventLoop& loop_;
  const Login login_;
  std::optional<Holder> holder_; // another member
  Monotonic heard_{};
  std::unique_ptr<ServerQuery> query_;
};

} // namespace weir::watchdog
