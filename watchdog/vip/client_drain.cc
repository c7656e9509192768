#include "watchdog/vip/client_drain.h"

#include "common/shmem/mapping.h"

namespace weir::watchdog {
namespace {

// With the grace of a resignation, this is less than the lifetime of the address.
constexpr std::int64_t kChildPatienceMs = 1000;

} // namespace

ClientDrain::ClientDrain(process::RoleContext& context)
    : context_(context), closes_at_ms_(context.mapping->watchdog().vip_closes_at_ms) {}

void ClientDrain::begin(Milliseconds grace) {
  const std::int64_t deadline = monotonic_milliseconds(monotonic_now() + grace);
  if (closes_at_ms_ == 0 || deadline < closes_at_ms_) publish(deadline);
}

bool ClientDrain::is_done() const {
  if (closes_at_ms_ == 0) return false;
  if (monotonic_milliseconds(monotonic_now()) >= closes_at_ms_ + kChildPatienceMs) return true;
  for (int slot = 0; slot < context_.mapping->children(); ++slot) {
    const shmem::ChildRow& row = context_.mapping->child_row(slot);
    if (row.pid != 0 && row.vip_closed_for != closes_at_ms_) return false;
  }
  return true;
}

void ClientDrain::end() {
  if (closes_at_ms_ != 0) publish(0);
}

void ClientDrain::publish(std::int64_t closes_at_ms) {
  context_.mapping->watchdog().vip_closes_at_ms = closes_at_ms_ = closes_at_ms;
  context_.wake_children();
}

} // namespace weir::watchdog
