// The step Promoting of change_machine.h:
//   1. With synchronous_mode, the target gets the list that it will need.
//   2. The operator's command runs, if there is one. In a failover it replaces the other steps.
//   3. If the command has promoted another standby, the target is left alone.
//   4. pg_promote(), until the same connection shows that the target has left recovery.
#pragma once

#include <functional>
#include <map>
#include <memory>

#include "cluster/cluster_context.h"
#include "cluster/failover/change_machine.h"

namespace weir::cluster {

class TargetPromotion {
public:
  using Done = std::function<void(TaskState, std::string error)>;
  // Begins at once. `done` is called once, unless the object is destroyed first.
  TargetPromotion(ClusterContext& cluster, const ChangeState& change, Milliseconds limit,
                  Done done);

  // Nothing more is started, and `done` is not called.
  void cancel();
  // The standbys that the command has promoted, beside the target, with the end of their old WAL.
  const std::map<int, std::uint64_t>& strays() const { return strays_; }

private:
  void run_command();
  void look_for_strays();
  int stopped_standby() const;
  void promote();
  // Ends the step with success, unless the target is still a standby.
  void ask_role(std::function<void()> if_standby);
  void request_promotion();
  void await_promotion();
  void give_up(const std::string& error);

  ClusterContext& cluster_;
  const ChangeState change_;
  const Milliseconds limit_;
  const Done done_;
  const Replicas standbys_; // before the command
  ServerQuery target_;
  Timer pause_;
  Monotonic command_ended_at_{};
  std::map<int, std::uint64_t> strays_;
  Monotonic until_{};         // for step 4
  bool is_requested_ = false; // the target may become writable at any time, also after an error
  int looks_ = 0;             // since the request
  std::shared_ptr<void> alive_ = std::make_shared<char>(); // the command can outlast this object
};

} // namespace weir::cluster
