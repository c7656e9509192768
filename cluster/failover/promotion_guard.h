// The check before every promotion. It asks the servers whether Patroni manages them, and the
// standbys whether they still hear from the primary.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "cluster/cluster_context.h"
#include "cluster/failover/receiver_ping.h"
#include "cluster/failover/standby_report.h"

namespace weir::cluster {

class PromotionGuard {
public:
  // `objection` says why the primary may be alive; it is empty if there is none.
  using Done = std::function<void(const std::string& objection)>;

  explicit PromotionGuard(ClusterContext& cluster) : cluster_(cluster) {}

  // `lost` is the primary that is down, or -1 if it is known to be alive. Joins a check that is
  // running. `done` is called from the loop, within some seconds.
  void check(int lost, Done done);

private:
  struct Standby {
    std::unique_ptr<ServerQuery> query;
    std::optional<StandbyReport> first;
    std::unique_ptr<ReceiverPing> ping;
    bool pinged = false; // before the latest report
  };
  void ask_all();
  void judge();
  // Empty if that standby has no objection. Sets `settled` to false if waiting may change that.
  std::string objection_of(const StandbyReport& report, bool& settled);

  ClusterContext& cluster_;
  std::vector<Done> waiting_;
  int lost_ = -1;
  Monotonic deadline_{};
  std::map<int, Standby> standbys_;
  std::vector<StandbyReport> reports_; // of this round
  std::size_t due_ = 0;
  Timer next_{cluster_.host.loop, [this] { ask_all(); }};
};

} // namespace weir::cluster
