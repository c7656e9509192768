#include "common/ledger/service_budget.h"

#include <algorithm>
#include <utility>

namespace weir::ledger {
namespace {

using SlotState = ServiceSlot::State;

constexpr std::size_t use_index(ServiceUse use) {
  return static_cast<std::size_t>(use);
}

constexpr std::int64_t in_microseconds(Monotonic::duration time) {
  return std::chrono::duration_cast<std::chrono::microseconds>(time).count();
}

void keep_earliest(std::int64_t& earliest, std::int64_t time) {
  if (time != 0 && (earliest == 0 || time < earliest)) earliest = time;
}

} // namespace

bool service_slot_free(ServiceUse use, const ServiceCounts& held, int limit) {
  const int lookups = held[use_index(ServiceUse::Lookup)];
  if (use == ServiceUse::Lookup && lookups >= limit - 1) return false;
  return lookups + held[use_index(ServiceUse::Login)] < limit;
}

void ServiceSlot::set_idle(bool idle, Monotonic now) {
  if (idle == (idle_since_ != 0)) return;
  idle_since_ = idle ? in_microseconds(now.time_since_epoch()) : 0;
  changed();
}

void ServiceSlot::changed() const {
  if (const auto schedule = schedule_.lock()) (*schedule)();
}

void ServiceSlot::enter(State state) {
  if (std::exchange(state_, state) != state && on_state_) on_state_();
}

// The sum of all rows. Each child has at most one waiter for each use, and one idle connection.
struct ServiceBudget::Usage {
  struct Waiter {
    std::int64_t since;
    int child;
    ServiceUse use;
  };
  struct Idle {
    std::int64_t since;
    int child;
  };
  struct Forecast {
    ServiceCounts held;
    int blocked = 0;
  };

  // The outcome of serving the waiters that arrived before `time`.
  Forecast serve_until(std::int64_t time, int limit) const {
    Forecast result{held};
    for (const Waiter& waiter : waiters) {
      if (waiter.since >= time) break;
      ++(service_slot_free(waiter.use, result.held, limit) ? result.held[use_index(waiter.use)]
                                                           : result.blocked);
    }
    return result;
  }

  ServiceCounts held{};
  std::vector<Waiter> waiters; // oldest first
  std::vector<Idle> idle;
};

ServiceBudget::ServiceBudget(std::vector<shmem::ServiceRow*> rows, int self,
                             std::function<void()> schedule, std::function<void(int)> wake)
    : rows_(std::move(rows)), own_(*rows_.at(static_cast<std::size_t>(self))),
      schedule_(std::make_shared<std::function<void()>>(std::move(schedule))),
      wake_(std::move(wake)) {}

std::shared_ptr<ServiceSlot> ServiceBudget::request(ServiceUse use, Monotonic now,
                                                    std::function<void()> on_state) {
  auto slot = std::make_shared<ServiceSlot>();
  slot->use_ = use;
  slot->since_ = in_microseconds(now.time_since_epoch());
  slot->on_state_ = std::move(on_state);
  slot->schedule_ = schedule_;
  slots_.push_back(slot);
  slot->changed();
  return slot;
}

ServiceBudget::Usage ServiceBudget::read(std::int64_t now) const {
  Usage usage;
  for (int child = 0; child < std::ssize(rows_); ++child) {
    const shmem::ServiceRow& row = *rows_[static_cast<std::size_t>(child)];
    const std::int64_t updated_at = row.updated_at;
    if (updated_at == 0 || now - updated_at > in_microseconds(kSlotExpiry)) continue;
    const bool responsive = now - updated_at <= in_microseconds(kQueueExpiry);
    for (std::size_t use = 0; use < usage.held.size(); ++use) {
      usage.held[use] += row.held[use];
      if (const std::int64_t since = row.waiting_since[use]; since != 0 && responsive)
        usage.waiters.push_back({since, child, static_cast<ServiceUse>(use)});
    }
    if (const std::int64_t since = row.idle_since; since != 0 && responsive)
      usage.idle.push_back({since, child});
  }
  std::ranges::sort(usage.waiters, {}, &Usage::Waiter::since);
  return usage;
}

// Returns whether the row changed.
bool ServiceBudget::publish(const Slots& slots, std::int64_t now) {
  ServiceCounts held{};
  std::array<std::int64_t, shmem::ServiceRow::kUses> waiting_since{};
  std::int64_t idle_since = 0;
  for (const auto& slot : slots) {
    if (slot->state_ == SlotState::Waiting)
      keep_earliest(waiting_since[use_index(slot->use_)], slot->since_);
    if (!slot->held()) continue;
    ++held[use_index(slot->use_)];
    keep_earliest(idle_since, slot->idle_since_);
  }
  bool changed = own_.idle_since.exchange(idle_since) != idle_since;
  for (std::size_t use = 0; use < held.size(); ++use) {
    if (own_.held[use].exchange(held[use]) != held[use]) changed = true;
    if (own_.waiting_since[use].exchange(waiting_since[use]) != waiting_since[use]) changed = true;
  }
  own_.updated_at = slots.empty() ? 0 : now;
  return changed;
}

void ServiceBudget::grant(const Slots& slots, int limit, std::int64_t now) {
  Usage usage = read(now);
  for (const auto& slot : slots) {
    if (slot->state_ != SlotState::Waiting) continue;
    const std::size_t use = use_index(slot->use_);
    if (!service_slot_free(slot->use_, usage.serve_until(slot->since_, limit).held, limit))
      continue;
    // Count first and check afterwards: of two children that race, at least one sees the other.
    ++own_.held[use];
    ServiceCounts others = read(now).held;
    --others[use];
    if (service_slot_free(slot->use_, others, limit)) {
      slot->since_ = now;
      slot->enter(SlotState::Granted);
    }
    publish(slots, now);
    usage = read(now);
  }
}

void ServiceBudget::revoke(const Slots& slots, const Usage& usage, int blocked, std::int64_t now) {
  for (const auto& slot : slots) {
    if (slot->state_ != SlotState::Granted) continue;
    bool yields = false;
    if (slot->idle_since_ != 0) {
      const auto older = std::ranges::count_if(
          usage.idle, [&](const Usage::Idle& idle) { return idle.since < slot->idle_since_; });
      yields = older < blocked || now - slot->idle_since_ >= in_microseconds(kIdleTimeout);
    } else {
      yields =
          blocked > std::ssize(usage.idle) && now - slot->since_ >= in_microseconds(kTimeSlice);
    }
    if (yields) slot->enter(SlotState::Revoked);
  }
}

void ServiceBudget::update(int limit, Monotonic now) {
  const std::int64_t time = in_microseconds(now.time_since_epoch());
  slots_.remove_if([](const auto& slot) { return slot.expired(); });
  const Slots slots(slots_.begin(), slots_.end());
  const auto waiting = [&] {
    return std::ranges::count_if(
        slots, [](const auto& slot) { return slot->state() == SlotState::Waiting; });
  };
  bool changed = publish(slots, time);
  if (const auto before = waiting(); before > 0) {
    grant(slots, limit, time);
    publish(slots, time);
    changed = changed || waiting() < before;
  }
  const Usage usage = read(time);
  const int blocked = usage.serve_until(INT64_MAX, limit).blocked;
  revoke(slots, usage, blocked, time);
  // Waking only after a change keeps two children from waking each other for ever.
  if (!changed) return;
  for (const Usage::Waiter& waiter : usage.waiters) {
    if (service_slot_free(waiter.use, usage.serve_until(waiter.since, limit).held, limit))
      wake_(waiter.child);
  }
  if (blocked == 0) return;
  for (const Usage::Idle& idle : usage.idle) wake_(idle.child);
}

void ServiceBudget::revoke_idle() {
  for (const auto& weak : slots_) {
    const auto slot = weak.lock();
    if (slot == nullptr || !slot->held() || slot->idle_since_ == 0) continue;
    slot->enter(SlotState::Revoked);
    slot->changed();
  }
}

} // namespace weir::ledger
