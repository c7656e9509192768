// What an operator asks the parent to do with a node, and how the one who asks learns what came of
// it.
//
// There is one desk, with a few slots. One process asks (pcp, which speaks for its clients), the
// parent answers. A slot has one owner at any time, and its state says who: the asker while it is
// Free or Answered, the parent while it is Asked or Taken. So nobody waits for anybody, and a value
// is never read while it is written. Each side wakes the other after its step. The parent answers
// every request, at once or later (a graceful detach waits for clients); the asker never takes one
// back. Tickets name the use of a slot, so an answer that comes when its asker has died is
// nobody's.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "common/base/enum_text.h"
#include "common/shmem/pooler_state.h"
#include "common/shmem/views/node_view.h"

namespace weir::shmem {

// Promote: only what pgweir takes for the primary changes. PromoteAndSwitchover: the servers change
// their roles too. PromoteStandby and ForcePromoteStandby: a standby replaces a primary that is
// down. SignalPeers: the other watchdog members send the signal in `node` to their parent.
enum class NodeAction : std::uint32_t {
  Attach,
  Detach,
  DetachGracefully,
  Promote,
  PromoteAndSwitchover,
  Recover,
  PromoteStandby,
  ForcePromoteStandby,
  PauseFailover,
  ResumeFailover,
  SignalPeers,
  Drain,
  HandOver, // of the VIP, to the member in `node`; -1: to any
  Pooler    // see NodeRequest::pooler. It has no name, because it never goes to other members.
};
BOOST_DESCRIBE_ENUM(NodeAction, Attach, Detach, DetachGracefully, Promote, PromoteAndSwitchover,
                    Recover, PromoteStandby, ForcePromoteStandby, PauseFailover, ResumeFailover,
                    SignalPeers, Drain, HandOver)

struct NodeRequest {
  NodeAction action = NodeAction::Attach;
  std::int32_t node = -1;   // as the client said it: the parent checks the range
  std::int32_t timeout = 0; // seconds; 0: switchover_timeout, or no limit for Drain
  FixedText<64> asked_by;   // who, for the log: a user of PCP
  PoolerRequest pooler{};
  bool is_forced = false; // of PromoteAndSwitchover: it goes on despite losses and objections
};

struct NodeOutcome {
  bool accepted = false;
  // why not, in words that the operator is shown; no capital letter at its start. Accepted: what
  // there is to say
  FixedText<1024> reason;
};

inline NodeOutcome refusal(std::string_view reason) {
  NodeOutcome outcome;
  outcome.reason.assign(reason);
  return outcome;
}

class NodeRequestDesk {
public:
  static constexpr std::size_t kSlots = 16;

  struct Ticket {
    std::uint32_t slot = 0;
    std::uint32_t use = 0;
    bool operator==(const Ticket&) const = default;
  };

  // ---- the asker
  // It then wakes the parent. Nothing: all slots wait for answers.
  std::optional<Ticket> ask(const NodeRequest& request) {
    for (std::uint32_t i = 0; i < kSlots; ++i) {
      Slot& slot = slots_[i];
      if (slot.state.load(std::memory_order_acquire) != State::Free) continue;
      slot.request = request;
      const std::uint32_t use = last_use_.fetch_add(1, std::memory_order_relaxed) + 1;
      slot.use.store(use, std::memory_order_relaxed);
      slot.state.store(State::Asked, std::memory_order_release);
      return Ticket{i, use};
    }
    return std::nullopt;
  }
  // What came of it, once; the slot is free then. Nothing: not answered yet.
  std::optional<NodeOutcome> outcome(Ticket ticket) {
    Slot& slot = slots_[ticket.slot % kSlots];
    if (slot.state.load(std::memory_order_acquire) != State::Answered) return std::nullopt;
    const NodeOutcome outcome = slot.outcome;
    slot.state.store(State::Free, std::memory_order_release);
    return outcome;
  }

  // ---- the parent
  struct Asked {
    Ticket ticket;
    NodeRequest request;
  };
  // The oldest request that nobody has taken.
  std::optional<Asked> take() {
    // Most desks are never used, and reading their slots would allocate the pages.
    if (last_use_.load(std::memory_order_relaxed) == 0) return std::nullopt;
    std::optional<Ticket> oldest;
    for (std::uint32_t i = 0; i < kSlots; ++i) {
      if (slots_[i].state.load(std::memory_order_acquire) != State::Asked) continue;
      const std::uint32_t use = slots_[i].use.load(std::memory_order_relaxed);
      if (!oldest || static_cast<std::int32_t>(use - oldest->use) < 0) oldest = Ticket{i, use};
    }
    if (!oldest) return std::nullopt;
    Slot& slot = slots_[oldest->slot];
    const Asked asked{*oldest, slot.request};
    slot.state.store(State::Taken, std::memory_order_relaxed);
    return asked;
  }
  // It then wakes the asker. False: nobody waits for it any more.
  bool answer(Ticket ticket, const NodeOutcome& outcome) {
    Slot& slot = slots_[ticket.slot % kSlots];
    if (slot.state.load(std::memory_order_acquire) != State::Taken ||
        slot.use.load(std::memory_order_relaxed) != ticket.use)
      return false;
    slot.outcome = outcome;
    slot.state.store(State::Answered, std::memory_order_release);
    return true;
  }
  // When the asker is dead: what it asked and nobody took is dropped, and all slots are free for
  // its successor.
  void reset() {
    for (Slot& slot : slots_) slot.state.store(State::Free, std::memory_order_release);
  }

private:
  enum class State : std::uint32_t { Free, Asked, Taken, Answered };
  struct Slot {
    std::atomic<State> state{State::Free};
    std::atomic<std::uint32_t> use{0};
    NodeRequest request;
    NodeOutcome outcome;
  };
  std::atomic<std::uint32_t> last_use_{0};
  std::array<Slot, kSlots> slots_{};
};

} // namespace weir::shmem
