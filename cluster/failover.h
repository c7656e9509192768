// Acts when the primary is lost, and looks after servers that were overtaken. What is to be done is
// failover_step.h's and failover_plan.h's; here are the hands: node table, promotion, re-pointing,
// and the log.
#pragma once

#include <array>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "cluster/failover_step.h"
#include "cluster/node_table_writer.h"
#include "cluster/promote.h"
#include "cluster/promotion_guard.h"
#include "cluster/promotion_readiness.h"
#include "cluster/repoint.h"
#include "cluster/rights.h"
#include "cluster/rival_arbiter.h"
#include "common/base/event.h"
#include "common/base/wake.h"
#include "common/config/config.h"
#include "common/pgclient/service_login.h"
#include "common/shmem/mapping.h"

namespace weir::cluster {

using security::ServiceCredentials;

// How pgweir logs in to NODE to promote it or to have it follow another: recovery_user, else
// sr_check_user, else health_check_user. An empty user: there is none. Also for a planned change of
// the primary.
NodeAddress node_address(const config::Config& config, const shmem::NodeView& view, int node,
                         const ServiceCredentials& credentials);

// An operator's commands, in place of pgweir's own way.
struct FailoverHooks {
  // Of several pgweirs only one may act. Each of these is empty if this is the only one.
  std::function<bool()> may_lead;
  // It does not lead, but may promote if `agree` succeeds: it is alone and can fence its peer.
  std::function<bool()> may_fence;
  // It is one of a pair, and cannot reach the other.
  std::function<bool()> alone;
  std::function<bool()> has_quorum;
  // A promotion that was begun by another: who takes whose place; -1: there is none.
  std::function<std::pair<int, int>()> begun;
  // CANDIDATE shall take the place of LOST: calls back when all others know, or with the reason why
  // not.
  std::function<void(int candidate, int lost, std::function<void(Status)> agreed)> agree;
  // Whether one is configured for the loss of the primary; then RUN_PROMOTE is called in place of a
  // promotion. ENDED: once, when it has ended; an error if it failed or was killed. What it says is
  // never trusted: only a server that is seen writable counts.
  std::function<bool(const config::Config&)> has_promote;
  std::function<void(int lost, int candidate, std::function<void(Status)> ended)> run_promote;
  // Likewise for letting STANDBYS follow the new primary.
  std::function<bool(const config::Config&)> has_follow;
  std::function<void(int primary, int lost, std::vector<int> standbys, std::function<void()> ended)>
      run_follow;
};

class Failover {
public:
  // PUBLISH: makes what was changed in NODES known to everybody, at once.
  Failover(EventLoop& loop, shmem::Mapping& mapping, const Wake& health, NodeTableWriter& nodes,
           std::function<void()> publish, const ServiceCredentials& credentials);

  void set_hooks(FailoverHooks hooks) { hooks_ = std::move(hooks); }
  // The primary before this start.
  void remember(const std::optional<LastPrimary>& primary);
  void pause(bool paused) { paused_ = paused; }
  // Whenever the node table has changed, and once a second.
  void look(std::shared_ptr<const config::Config> config);
  // A planned change of the primary is under way, and looks after everything itself; false: from
  // now on this does again.
  void stand_still(bool still) { still_ = still; }
  // PRIMARY has become it by a planned change: the other standbys shall follow it, whatever
  // auto_promote says.
  void let_follow(int primary);
  // Who would take the primary's place if that were detached; an error says why nobody may.
  Result<int> successor() const;
  // For operators' promotions, which share it with the automatic ones.
  PromotionGuard& guard() { return guard_; }
  bool managed_by_patroni() const { return rights_.managed() || guard_.saw_patroni(); }
  // The primary, or the node that was it last; -1: none is known.
  int last_primary() const { return memory_.lost; }
  bool idle() const { return memory_.state == FailoverState::Idle; }
  FailoverState state() const { return memory_.state; }

private:
  shmem::FailoverMode mode() const;
  shmem::FailoverStatus status();
  std::string obstacle();
  void report_status();
  RivalArbiter::Policy rival_policy() const;
  std::int64_t delay_ms(const std::vector<shmem::Observation>& seen) const;
  void consult_guard(FailoverWorld& world, std::int64_t delay_ms);
  FailoverPolicy policy() const;
  FailoverWorld world(const std::vector<shmem::Observation>& seen) const;
  bool turn();
  void act(const FailoverAction& action);
  void promote(int candidate);
  void run_promotion(int candidate);
  std::vector<int> told_before() const;
  void repoint(int primary);
  void run_repointing(int primary, const std::vector<int>& standbys);
  void repointed(const std::vector<Repointing::Outcome>& outcomes);
  void look_after_overtaken();
  bool undo_abandoned_change(const std::vector<shmem::Observation>& seen);
  void look_after_left_behind(const std::vector<shmem::Observation>& seen);
  void say(const std::string& text);

  EventLoop& loop_;
  shmem::Mapping& mapping_;
  const Wake& health_;
  NodeTableWriter& nodes_;
  std::function<void()> publish_;
  const ServiceCredentials& credentials_; // the owner replaces them at a reload
  std::shared_ptr<const config::Config> config_;
  FailoverHooks hooks_;
  FailoverMemory memory_;
  Attempt attempt_ = Attempt::None;
  std::unique_ptr<Promotion> promotion_;
  std::unique_ptr<Repointing> repointing_;
  std::uint64_t runs_ = 0; // of commands: to know an answer that comes too late
  bool following_ = false; // a command lets the standbys follow
  RightsReporter rights_;
  PromotionGuard guard_;
  PromotionReadiness readiness_;
  RivalArbiter rivals_;
  struct Clearance {
    std::string objection;
    std::int64_t loss_ms = 0; // FailoverMemory::down_since_ms of the loss that it is about
    std::int64_t until_ms = 0;
  } clearance_;
  std::optional<LastPrimary> stored_;
  std::string reported_; // the last status in the log
  bool paused_ = false;
  // when a standby that follows nobody is helped; {}: none such
  std::array<Monotonic, shmem::kMaxNodes> repoint_at_{};
  std::array<Monotonic, shmem::kMaxNodes> behind_since_{}; // since repoint_at_ was first set
  std::int64_t abandoned_since_ms_ = 0; // a change that nobody looks after; 0: there is none
  Timer next_;
  std::string said_;
  bool still_ = false;
  bool planned_ = false; // the new primary is an operator's wish
  bool looking_ = false; // look() is on the stack
};

} // namespace weir::cluster
