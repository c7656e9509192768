// The session on one node through which a SlotClaim announces and looks.
#pragma once

#include <functional>
#include <memory>

#include "budget/slot_claim.h"
#include "common/pgclient/server_query.h"

namespace weir::budget {

class ServerPresence {
public:
  // `on_look` is called after each answer of the server.
  ServerPresence(EventLoop& loop, int node, std::string proxy, std::function<void()> on_look)
      : loop_(loop), node_(node), claim_(std::move(proxy)), on_look_(std::move(on_look)) {}

  SlotClaim& claim() { return claim_; }
  // Starts a look if one is due. A login with another address replaces the session.
  void look(const ServerLogin& login, std::int32_t held, ServiceNeed need, std::int32_t cap);
  // Why this proxy has no slot, if it has none.
  std::string shortage() const;

private:
  void on_answer(const Result<SqlRows>& rows, std::int32_t cap);

  EventLoop& loop_;
  int node_;
  SlotClaim claim_;
  std::function<void()> on_look_;
  std::unique_ptr<ServerQuery> query_;
  std::string address_;
  std::int64_t sent_ms_ = 0;
  std::string failure_; // of the last look; empty if it has succeeded
};

} // namespace weir::budget
