// One row a child: load and counters, atomics that only this child writes. While the slot has no
// child the parent is the writer: it empties the row of a dead one and says which process is
// starting in it.
#pragma once

#include <atomic>
#include <bitset>
#include <chrono>
#include <cstdint>

#include "common/shmem/published.h"
#include "common/shmem/views/node_view.h"

namespace weir::shmem {

enum class ChildState : std::uint8_t { Empty, Starting, Running, Draining };

// What a child's clients still have on a node that is being drained, or on a primary that is held.
struct NodeWork {
  std::atomic<std::uint32_t> clients{0};   // with a statement or a transaction there
  std::atomic<std::int32_t> server_pid{0}; // of one of them
  std::atomic<std::uint32_t> pinned{0};    // clients with state that a restart of the server ends
  std::atomic<bool> is_busy{false}; // it has `clients`, or others that may still begin statements
};

// A drain or switchover expects a client to release an advisory lock within this time.
inline constexpr std::chrono::seconds kLongestLockTurn{3};

// Some of a child's clients, for the reply to an operator's command.
struct ClientList {
  std::uint32_t count = 0;
  std::array<FixedText<200>, 3> names{}; // of the first ones
};

// The first of a child's pools whose logins a standby keeps refusing.
struct RefusedLogin {
  std::bitset<kMaxNodes> nodes; // none: there is no such pool
  FixedText<64> database;
  FixedText<64> user;
  FixedText<256> error;
};

struct ChildRow {
  std::atomic<std::int32_t> pid{0};
  std::atomic<ChildState> state{ChildState::Empty};
  std::atomic<std::int64_t> started_at{0};       // epoch seconds
  std::atomic<std::uint32_t> clients{0};         // connected now
  std::atomic<std::uint32_t> unauthenticated{0}; // of those clients
  std::atomic<std::uint64_t> served{0};          // clients since the child started
  std::atomic<std::uint32_t> waiting{0};         // clients that wait for a server connection
  std::atomic<std::uint32_t> session_slots{0};   // rows ever used: those beyond were never touched
  std::atomic<std::uint32_t> backend_slots{0};
  std::atomic<std::uint32_t> busy{0}; // thousandths of the time that it uses a processor
  // when that was measured, by the monotonic clock; 0: never
  std::atomic<std::int64_t> busy_at_ms{0};
  std::atomic<std::uint32_t> asleep{0};     // of the clients: kept as snapshots
  std::atomic<std::uint64_t> moved_away{0}; // clients given to another child
  std::atomic<std::uint32_t> restarts{0};   // children that ended in this slot; the parent counts
  // While the primary is held: the epoch of a node table with which no client had work there. After
  // that, none begins.
  std::atomic<std::uint64_t> quiet_epoch{0};
  std::array<NodeWork, kMaxNodes> work{};
  // Of a primary that is held or drained: the clients that `work` counts, and those whose
  // transactions have been given up (NodeView::abandons_anchors).
  Published<ClientList> awaited;
  Published<ClientList> abandoned;
  std::atomic<std::uint64_t> work_epoch{0}; // of the node table by which these were counted
  Published<RefusedLogin> refused_login;
  // The ServerStatus::config_generation that it has applied.
  std::atomic<std::uint64_t> config_generation{0};
  // The WatchdogBoard::vip_closes_at_ms for which it has closed all clients of the VIP.
  std::atomic<std::int64_t> vip_closed_for{0};
  // Clients that other children have sent, or are about to send, and that this one has not read.
  // The sender adds, and then checks the state. This child sets Draining, and then checks this
  // count before it exits. So at least one of them sees the other.
  std::atomic<std::int32_t> arriving{0};
  // to each node: in use by clients, or being opened
  std::array<std::atomic<std::uint32_t>, kMaxNodes> connections{};
  // statements that wait or run on each node
  std::array<std::atomic<std::int32_t>, kMaxNodes> statements{};
  // of reads on each node, microseconds, smoothed
  std::array<std::atomic<std::uint32_t>, kMaxNodes> latency{};

  bool running() const { return state.load(std::memory_order_relaxed) == ChildState::Running; }

  // An announced client has arrived, or was not sent. reset() may have cleared the count since.
  void end_arrival() {
    std::int32_t count = arriving;
    while (count > 0 && !arriving.compare_exchange_weak(count, count - 1)) {
    }
  }

  // The parent, for a child that is gone. The slots used stay: the rows were touched.
  void reset() {
    pid = 0;
    state = ChildState::Empty;
    started_at = 0;
    clients = 0;
    unauthenticated = 0;
    served = 0;
    waiting = 0;
    busy = 0;
    busy_at_ms = 0;
    asleep = 0;
    moved_away = 0;
    quiet_epoch = 0;
    work_epoch = 0;
    config_generation = 0;
    arriving = 0;
    for (auto& count : connections) count.store(0, std::memory_order_relaxed);
    for (auto& count : statements) count.store(0, std::memory_order_relaxed);
    for (auto& time : latency) time.store(0, std::memory_order_relaxed);
  }
};

} // namespace weir::shmem
