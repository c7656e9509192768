#include "child/balancer.h"

#include <algorithm>
#include <ctime>

#include "child/session_table.h"
#include "common/shmem/mapping.h"

namespace weir::child {
namespace {

constexpr Milliseconds kBetween{250};
// What a child has said counts for so long.
constexpr std::int64_t kFreshMs = 3000;

std::int64_t processor_time_ns() {
  timespec used{};
  ::clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &used);
  return std::int64_t{used.tv_sec} * 1'000'000'000 + used.tv_nsec;
}

} // namespace

Balancer::Balancer(Runtime& runtime, SessionTable& sessions)
    : runtime_(runtime), sessions_(sessions), measured_at_(monotonic_now()),
      used_at_then_ns_(processor_time_ns()) {
  publish(measured_at_); // the first clients are placed by it too
}

void Balancer::look(Monotonic now) {
  if (!measure(now)) return;
  read_loads(runtime_.context(), now, loads_);
  const Move move = choose_move(runtime_.context().slot, loads_);
  // Twice the same: one measurement is no load.
  const bool again = move.to >= 0 && move.to == last_.to;
  last_ = again ? Move{} : move;
  // Those that were told to go and have not had a quiet moment stay, if that is no longer the
  // advice.
  if (again || giving_) sessions_.migrate_share(again ? move.to : -1, move.thousandths);
  giving_ = again;
}

bool Balancer::measure(Monotonic now) {
  const auto passed =
      std::chrono::duration_cast<std::chrono::nanoseconds>(now - measured_at_).count();
  if (passed < std::chrono::nanoseconds(kBetween).count()) return false;
  const std::int64_t used = processor_time_ns();
  const auto busy = static_cast<int>(
      std::clamp<std::int64_t>((used - used_at_then_ns_) * 1000 / passed, 0, 1000));
  // The last half second counts half.
  busy_ = (busy_ + busy) / 2;
  measured_at_ = now;
  used_at_then_ns_ = used;
  publish(now);
  return true;
}

void Balancer::publish(Monotonic now) {
  shmem::ChildRow& row = runtime_.context().mapping->child_row(runtime_.context().slot);
  row.busy.store(static_cast<std::uint32_t>(busy_), std::memory_order_relaxed);
  row.busy_at_ms.store(monotonic_milliseconds(now), std::memory_order_relaxed);
}

void read_loads(const process::RoleContext& context, Monotonic now, std::vector<ChildLoad>& loads) {
  shmem::Mapping& mapping = *context.mapping;
  loads.resize(static_cast<std::size_t>(mapping.children()));
  for (int slot = 0; slot < mapping.children(); ++slot) {
    const shmem::ChildRow& row = mapping.child_row(slot);
    const std::int64_t age =
        monotonic_milliseconds(now) - row.busy_at_ms.load(std::memory_order_relaxed);
    ChildLoad& load = loads[static_cast<std::size_t>(slot)];
    load.clients = row.clients.load(std::memory_order_relaxed);
    load.serves = row.running() && age <= kFreshMs && load.clients < context.client_capacity;
    load.busy = static_cast<int>(row.busy.load(std::memory_order_relaxed));
    load.has_waiters = row.waiting.load(std::memory_order_relaxed) > 0;
  }
}

} // namespace weir::child
