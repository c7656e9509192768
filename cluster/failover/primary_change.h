// Runs the state machine of change_machine.h: gathers its facts, applies its transitions, starts
// each step's task, and answers the operator. One change runs at a time.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "cluster/cluster_context.h"
#include "cluster/failover/cascade.h"
#include "cluster/failover/change_confirmation.h"
#include "cluster/failover/change_machine.h"
#include "cluster/failover/fork_check.h"
#include "cluster/failover/promotion_guard.h"
#include "cluster/failover/replay_unblocker.h"
#include "cluster/failover/switchover_servers.h"
#include "cluster/failover/switchover_survey.h"
#include "cluster/failover/switchover_wait.h"
#include "cluster/failover/target_promotion.h"
#include "cluster/standbys/followers.h"

namespace weir::cluster {

class PrimaryChange {
public:
  PrimaryChange(ClusterContext& cluster, Followers& followers)
      : cluster_(cluster), followers_(followers) {}

  // Adopts the status file's primary. Call it once, after the file is restored.
  void restore();
  // Begins a switchover or a promotion, on the leader. `request` has passed decide().
  void run(const shmem::NodeRequest& request, const Answer& answer);
  // Takes every step that is possible now. Call it when anything may have changed.
  void update();
  // Progress depends on time or on the children, so update() is needed again shortly.
  bool needs_polling() const;

  // The command has a TIMEOUT. Only then does a switchover give up transactions.
  bool has_own_timeout() const { return command_.request.timeout > 0; }

  ForkCheck& fork() { return fork_; }
  const ForkCheck& fork() const { return fork_; }
  const ChangeState& state() const { return state_; }
  // Whom a failover would promote now.
  FailoverPlan plan() const;
  // For the operator, while there is no primary and nothing blocks the failover.
  std::string progress() const;
  // Why a failover's promotion does not finish by itself; usually empty.
  std::string promotion_obstacle() const;

private:
  struct Command {
    shmem::NodeRequest request;
    Answer answer;
    NodeId known_primary;   // PROMOTE guesses one if this is none; an automatic failover must not
    std::string reply = {}; // if it succeeds
    Monotonic ended_at{};   // of the promotion
  };

  std::string objection_to(const shmem::NodeRequest& request) const;
  ChangeFacts facts() const;
  ChangeLimits limits() const;
  std::uint64_t stored_lsn() const;
  bool is_lost(NodeId node) const;
  shmem::Successor successor() const;
  void apply(Transition transition);
  void start_task();
  void watch_clients(SwitchoverWait::Clients clients);
  void log_outage(const ChangeState& before, const std::string& message);
  // Returns the callback that ends the current task. It does nothing once the step is left.
  std::function<void(TaskState, std::string)> task_end();
  // The same for a task that reports only an error, which is empty on success.
  std::function<void(const std::string&)> task_verdict();
  void promote();
  void check();
  void require_proof();
  void probe();
  void agree();
  void report_follow_command();
  std::string follow_failure() const; // empty if there is none
  std::string success_text() const;
  std::string outcome_text(const std::string& faults) const;
  void confirm();
  void fence_strays();
  void end_command(bool target_fenced);
  void report_outcome();
  void answer(bool accepted, const std::string& text);

  ClusterContext& cluster_;
  Followers& followers_;
  ChangeState state_;
  PromotionGuard guard_{cluster_};
  ForkCheck fork_{cluster_};
  ReplayUnblocker unblocker_{cluster_};
  std::optional<LastPrimary> stored_; // until a primary has answered in this run
  Command command_;                   // until it is answered
  TaskState task_ = TaskState::Running;
  std::string task_error_;
  std::uint64_t task_number_ = 0;
  std::string logged_; // the last message of a transition
  std::unique_ptr<TargetPromotion> promotion_;
  std::unique_ptr<ChangeConfirmation> confirmation_;
  // Of the last switchover.
  std::unique_ptr<SwitchoverServers> servers_;
  std::unique_ptr<SwitchoverSurvey> survey_;
  std::unique_ptr<SwitchoverWait> wait_;
  std::unique_ptr<Cascade> cascade_;
  Monotonic held_at_{};
  std::uint64_t held_epoch_ = 0;
  // When the wait for the clients ended.
  NamedClients awaited_;
  NamedClients abandoned_;
};

} // namespace weir::cluster
