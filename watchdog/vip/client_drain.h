// Makes the children close their clients of the VIP (child/vip_clients.h), and reports when they
// have.
#pragma once

#include "common/base/clock.h"
#include "common/process/role_context.h"

namespace weir::watchdog {

class ClientDrain {
public:
  // Continues a drain that the parent or an earlier watchdog process has begun.
  explicit ClientDrain(process::RoleContext& context);

  // Open transactions have `grace` to finish. A later call can only shorten that time.
  void begin(Milliseconds grace);
  bool is_active() const { return closes_at_ms_ != 0; }
  // False without a drain. A child that does not respond is not awaited for long.
  bool is_done() const;
  // The children accept clients on the VIP again.
  void end();

private:
  void publish(std::int64_t closes_at_ms);

  process::RoleContext& context_;
  std::int64_t closes_at_ms_;
};

} // namespace weir::watchdog
