// The machine that acts when the primary is lost, without its hands: what is remembered × what is
// seen → what is remembered then, and what is to be done. Pure; failover.h does it. It is asked
// again whenever anything may have changed, so an event that comes twice or not at all does no
// harm.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cluster/failover_plan.h"
#include "common/base/enum_text.h"

namespace weir::cluster {

// Fencing: nobody uses the old primary any more, and positions are read again. Promoting: a standby
// is told, or the command runs. Verifying: it was told; health must see it writable. Repointing:
// there is a new primary, the others shall follow it.
enum class FailoverState : std::uint8_t { Idle, Fencing, Promoting, Verifying, Repointing };
BOOST_DESCRIBE_ENUM(FailoverState, Idle, Fencing, Promoting, Verifying, Repointing)

// How the attempt to promote stands. Refused: nothing has changed there. Failed: it may become
// writable all the same.
enum class Attempt : std::uint8_t { None, Running, Done, Refused, Failed };
BOOST_DESCRIBE_ENUM(Attempt, None, Running, Done, Refused, Failed)

struct FailoverMemory {
  FailoverState state = FailoverState::Idle;
  int lost = -1; // the primary, or who was it last
  int candidate = -1;
  std::int64_t since_ms = 0;      // in this state
  std::int64_t down_since_ms = 0; // the lost one; 0: it is not
  std::int64_t given_up_ms = 0;   // when nobody could be promoted; 0: not tried yet
  int failures = 0;               // tries in vain since there was a primary
  // an operator's command has had its turn: what it has done is not known, so it is not run again
  bool commanded = false;
  std::uint64_t floor = 0;   // WAL that the last candidate had when it was told
  std::vector<int> excluded; // who could not be promoted
  // any of them may come back writable, and only the first to do so may be used
  std::vector<int> contenders;
};

struct FailoverWorld {
  std::int64_t now_ms = 0;
  int primary = -1;          // of the node table
  bool lost_is_down = false; // by health's verdict
  bool candidate_is_down = false;
  std::uint64_t candidate_lsn = 0; // of the one in `plan`
  FailoverPlan plan;
  Attempt attempt = Attempt::None;
  bool by_command = false;  // an operator's command promotes
  bool may_act = false;     // there is a command, or auto_promote is on
  bool repointing = false;  // that is not over yet
  bool all_checked = false; // every node, since the start
  bool others_act = false;  // another pgweir leads, or may by now
};

struct FailoverTimes {
  std::int64_t delay_ms = 0; // promote_delay
  // promote_timeout, or search_primary_node_timeout after a command; 0: for ever
  std::int64_t promote_ms = 0;
};

struct FailoverAction {
  enum class Kind { Look, Fence, Release, Promote, Repoint };
  Kind kind;
  int node = -1; // Look: all
  bool operator==(const FailoverAction&) const = default;
};

struct FailoverStep {
  FailoverMemory next;
  std::vector<FailoverAction> actions;
  std::string say; // for the log, each time it changes; empty: nothing
};

FailoverStep step(const FailoverMemory& now, const FailoverWorld& world,
                  const FailoverTimes& times);

// How long after a failure the next try comes; twice that after the second, and so on, up to 32
// times.
inline constexpr std::int64_t kFailoverRetryMs = 10000;

} // namespace weir::cluster
