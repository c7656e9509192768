// The state machine of every change of the primary. It is pure: primary_change.h supplies the facts
// and starts each step's task. advance() may be called at any time and any number of times.
//
//   step        failover  PROMOTE  SWITCHOVER  what happens
//   Checking       x         x         x       the standbys are asked about the primary and Patroni
//   Probing                  x         x       roles, privileges and replication are checked
//   Choosing       x                           the old primary is fenced; the best standby is found
//   Agreeing       x         x         x       the other members stop using the old primary
//   Rechecking     x                           the target has their last commits (synchronous_mode)
//   Draining                           x       new writes wait, and open transactions finish
//   Abandoning                         x       after a TIMEOUT, those that only read are given up
//   Fencing                  x         x       the old primary is fenced, or made read-only
//   Following                          x       the target replays the last WAL
//   Cascading                          x       the other standbys leave the old primary
//   Promoting      x         x         x       pg_promote() or the failover command runs
//   Verifying      x         x         x       a health check sees the new primary
//   Repointing     x         x         x       the other standbys follow it; a commit is tested
//
// A promotion that has been requested has not failed while its server runs, however long it takes.
// After a failed step, a failover chooses another standby or gives up, PROMOTE reports the error,
// and a switchover makes the old primary writable again (Reopening).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cluster/failover/failover_plan.h"
#include "cluster/nodes/node_id.h"
#include "common/base/clock.h"
#include "common/base/enum_text.h"

namespace weir::cluster {

enum class ChangeKind : std::uint8_t { Failover, Promotion, Switchover };
enum class ChangeStep : std::uint8_t {
  Idle,
  Checking,
  Probing,
  Choosing,
  Agreeing,
  Rechecking,
  Draining,
  Abandoning,
  Fencing,
  Following,
  Cascading,
  Promoting,
  Verifying,
  Repointing,
  Reopening
};
enum class ChangeFailure : std::uint8_t { None, TaskFailed, Timeout, PrimaryLost, TargetLost };
BOOST_DESCRIBE_ENUM(ChangeStep, Idle, Checking, Probing, Choosing, Agreeing, Rechecking, Draining,
                    Abandoning, Fencing, Following, Cascading, Promoting, Verifying, Repointing,
                    Reopening)
BOOST_DESCRIBE_ENUM(ChangeFailure, None, TaskFailed, Timeout, PrimaryLost, TargetLost)

// Failed: the server is unchanged. Uncertain: a promotion failed, but may still take effect.
enum class TaskState : std::uint8_t { Running, Done, Failed, Uncertain };

// What lasts over the attempts to replace a lost primary. It is cleared when there is a primary.
struct Outage {
  std::optional<Monotonic> down_since;
  std::optional<Monotonic> all_down_at; // the last time that every server was down
  Monotonic checked_until{};            // the result of Checking is valid until then
  std::string objection;                // that result: why the primary may be alive
  Monotonic retry_at{};
  std::optional<Monotonic>
      unchanged_since; // of ChangeFacts::unchanged, after the command has ended
  int failures = 0;
  bool command_ran = false;  // its effect is unknown, so it runs again only if its target is lost
  std::vector<int> excluded; // standbys that could not be promoted in this attempt
  // Any of these may return writable. Only the first that does is used.
  std::vector<int> contenders;
};

struct ChangeState {
  ChangeStep step = ChangeStep::Idle;
  ChangeKind kind = ChangeKind::Failover;
  NodeId primary;  // the last known one. It becomes the target when Verifying ends.
  NodeId replaced; // the primary before that
  NodeId target;
  Monotonic since{}; // in this step. Verifying continues the time of Promoting.
  std::optional<Monotonic> deadline;
  ChangeFailure failure = ChangeFailure::None; // of an operator's command
  ChangeStep failed_step = ChangeStep::Idle;
  bool target_in_doubt = false; // the failed command may have promoted it
  std::uint64_t floor = 0;      // the most WAL that any standby had that was chosen in this outage
  Outage outage;

  // An operator's command has neither failed nor made its target the primary.
  bool runs_command() const;
  // Clients must wait for the primary as if there were none.
  bool holds_clients() const;
  // A failover's target has not become writable within promote_timeout, and is still awaited.
  bool is_overdue() const;
  // An operator's command may begin.
  bool is_free() const;
};

// Whether this pgweir may start a failover. Elsewhere: another member leads, or may by now.
enum class Mandate : std::uint8_t { Off, Promote, RunCommand, Elsewhere };

struct ChangeFacts {
  Monotonic now{};
  NodeId primary; // of the node table
  bool all_checked = false;
  bool all_down = false;
  bool primary_lost = false; // ChangeState::primary
  bool target_lost = false;
  bool target_writable = false;
  bool drained = false;
  bool counted = false;   // `drained` reflects the current node table
  bool unchanged = false; // the old primary is back, and the target streams from it
  bool needs_recheck = false;
  TaskState task = TaskState::Running; // of the current step
  std::string task_error;
  Mandate mandate = Mandate::Off;
  FailoverPlan plan;
  std::uint64_t candidate_lsn = 0; // of the plan's candidate
};

// A time limit of zero means none.
struct ChangeLimits {
  Milliseconds delay{0}; // from the loss of the primary to the failover
  Milliseconds promotion{0};
  Milliseconds command{0}; // from the start of the failover command to a writable server
  Milliseconds switchover{0};
  Milliseconds site_recovery{0}; // for the primary to return after all servers were down
  bool abandons_readers = false; // at the end of `switchover`
};

struct Transition {
  ChangeState next;
  // These take effect before the next step's task starts.
  std::vector<NodeId> fence;
  std::vector<NodeId> release;
  bool check_nodes = false; // the step waits for new health checks
  std::string message;      // for the log; it repeats while its cause lasts
};

Transition advance(const ChangeState& state, const ChangeFacts& facts, const ChangeLimits& limits);

// What the operator can do while ChangeState::is_overdue().
std::string overdue_promotion_text(NodeId target);

// Begins an operator's command. Requires state.is_free().
ChangeState begin_command(ChangeState state, ChangeKind kind, NodeId primary, NodeId target);

} // namespace weir::cluster
