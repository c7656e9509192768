// Divides max_service_connections among the children. Each child has one ServiceBudget, publishes
// what it holds and waits for in its ServiceRow, and decides from the rows of all. There is no lock
// and no I/O. The row of a child that stops updating it expires.
//
// Slots are granted in order of arrival. A waiter displaces the least recently used idle
// connection; if there is none, busy connections yield after their current query.
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <vector>

#include "common/base/clock.h"
#include "common/shmem/service_row.h"

namespace weir::ledger {

enum class ServiceUse : std::uint8_t { Login, Lookup };
using ServiceCounts = std::array<int, shmem::ServiceRow::kUses>; // indexed by ServiceUse

// Whether another connection may be opened. Lookups leave one slot for logins.
bool service_slot_free(ServiceUse use, const ServiceCounts& held, int limit);

// The right to one connection, or a place in the queue for it. Dropping the slot releases it. It
// may outlive its budget.
class ServiceSlot {
public:
  enum class State : std::uint8_t {
    Waiting,
    Granted,
    Revoked, // still counted: finish the current query, close the connection, drop the slot
  };

  ServiceSlot() = default;
  ~ServiceSlot() { changed(); }
  ServiceSlot(const ServiceSlot&) = delete;
  ServiceSlot& operator=(const ServiceSlot&) = delete;

  State state() const { return state_; }
  bool held() const { return state_ == State::Granted || state_ == State::Revoked; }
  // Repeating the current value has no effect.
  void set_idle(bool idle, Monotonic now);

private:
  friend class ServiceBudget;
  void changed() const;
  void enter(State state);

  ServiceUse use_ = ServiceUse::Login;
  State state_ = State::Waiting;
  std::int64_t since_ = 0; // requested, or granted
  std::int64_t idle_since_ = 0;
  std::function<void()> on_state_;
  std::weak_ptr<std::function<void()>> schedule_;
};

class ServiceBudget {
public:
  // Less than the 5 s for which DROP DATABASE waits for other sessions.
  static constexpr Milliseconds kIdleTimeout{3000};
  // How long a busy connection keeps its slot while others wait.
  static constexpr Milliseconds kTimeSlice{500};
  // A stalled child loses its place in the queue, and later its slots.
  static constexpr Milliseconds kQueueExpiry{1000};
  static constexpr Milliseconds kSlotExpiry{5000};

  // `schedule` must arrange a later call of update(). `wake` must make another child call it.
  ServiceBudget(std::vector<shmem::ServiceRow*> rows, int self, std::function<void()> schedule,
                std::function<void(int child)> wake);

  // `on_state` reports each change of state. It must not request or drop a slot.
  std::shared_ptr<ServiceSlot> request(ServiceUse use, Monotonic now,
                                       std::function<void()> on_state = {});
  // Grants and revokes slots. Call it several times a second unless empty().
  void update(int limit, Monotonic now);
  // The server needs room for clients.
  void revoke_idle();
  bool empty() const { return slots_.empty(); }

private:
  struct Usage;
  using Slots = std::vector<std::shared_ptr<ServiceSlot>>;

  Usage read(std::int64_t now) const;
  bool publish(const Slots& slots, std::int64_t now);
  void grant(const Slots& slots, int limit, std::int64_t now);
  static void revoke(const Slots& slots, const Usage& usage, int blocked, std::int64_t now);

  std::vector<shmem::ServiceRow*> rows_;
  shmem::ServiceRow& own_;
  std::shared_ptr<std::function<void()>> schedule_;
  std::function<void(int)> wake_;
  std::list<std::weak_ptr<ServiceSlot>> slots_; // in order of request
};

} // namespace weir::ledger
