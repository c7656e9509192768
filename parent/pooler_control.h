// Owns the state of PAUSE, DISABLE, KILL and SHUTDOWN, and publishes it to the children.
#pragma once

#include <memory>

#include "common/base/result.h"
#include "common/process/role_context.h"
#include "common/shmem/mapping.h"

namespace weir::parent {

class PoolerControl {
public:
  explicit PoolerControl(const process::RoleContext& context) : context_(context) {}

  // Logs the command. An error changes nothing.
  Status apply(const shmem::PoolerRequest& request, std::string_view asked_by);

  // The state from before an upgrade.
  void restore(std::unique_ptr<shmem::PoolerState> state);

  bool shutting_down() const { return state_->shutdown != shmem::PoolerAction::None; }
  // What SHUTDOWN waits for has happened.
  bool may_exit() const;
  // During a PAUSE, and until health has had time to see the servers after it. Call it regularly.
  bool holds_failover(Monotonic now);

private:
  void publish() const;

  const process::RoleContext& context_;
  std::unique_ptr<shmem::PoolerState> state_ = std::make_unique<shmem::PoolerState>();
  Monotonic shutdown_at_{};
  Monotonic held_until_{};
};

} // namespace weir::parent
