// A proxy's part in a budget that several share: its claims on the servers, its grant from etcd,
// and the leader's rounds while it leads.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "budget/carried_budget.h"
#include "budget/leader_round.h"
#include "budget/server_presence.h"
#include "common/shmem/budget_board.h"

namespace weir::budget {

class SharedBudget {
public:
  // `on_news` is called when a grant or a claim may have changed.
  SharedBudget(EventLoop& loop, std::unique_ptr<etcd::Kv> store, const config::Config& config,
               std::string proxy, std::function<void()> on_news);

  // Sends the report. As the leader, also starts a round, whose state goes to `on_round`.
  void exchange(const std::shared_ptr<const config::Config>& config, std::vector<TenantUse> use,
                std::uint64_t turn, std::function<void(const Proxies&)> on_round);
  void assume(Grant grant) { exchange_.assume(std::move(grant)); }
  // The leader's last grant, or the fallback_grant() once there has been no leader for a while.
  const Grant& grant() const { return fallback_ ? *fallback_ : exchange_.grant(); }
  bool has_leader() const { return exchange_.has_leader(); }
  bool leads() const { return exchange_.leads(); }
  bool uses_fallback() const { return fallback_.has_value(); }
  // In place of exchange(), for a proxy that holds and needs no connection. It ends the sessions on
  // the servers and resigns as the leader. Then it sends nothing, so its report expires.
  void withdraw();

  // The part of grant() that is safe to use. Call applied() once the ledger has it for all nodes.
  ledger::NodeGrant usable(int node);
  void applied() { applied_ = exchange_.revision(); }
  ServerPresence& presence(int node);
  void keep_nodes(const std::vector<int>& nodes);
  shmem::NodeBudget status(int node);

  CarriedBudget save();
  void restore(const CarriedBudget& carried);

private:
  void note_overrides(const config::Config& config);

  EventLoop& loop_;
  std::string proxy_;
  std::function<void()> on_news_;
  std::unique_ptr<etcd::Kv> store_;
  GrantExchange exchange_;
  LeaderRound round_;
  std::map<int, ServerPresence> presences_;
  std::vector<TenantOverride> overrides_;
  std::shared_ptr<const config::Config> overrides_of_;
  etcd::Revision applied_ = 0;
  Monotonic had_leader_at_ = monotonic_now();
  std::optional<Grant> fallback_;
};

} // namespace weir::budget
