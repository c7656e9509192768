// The check before every promotion. It asks the servers whether Patroni manages them, and the
// standbys whether they still hear from the primary.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "cluster/failover/receiver_ping.h"
#include "cluster/failover/standby_report.h"
#include "common/pgclient/service_login.h"

namespace weir::cluster {

class PromotionGuard {
public:
  using Login = std::function<ServerLogin(int node, security::ServiceRole role)>;
  // `objection` says why the primary may be alive; it is empty if there is none.
  using Done = std::function<void(const std::string& objection)>;

  // `view` must stay valid and current.
  PromotionGuard(EventLoop& loop, const shmem::NodeView& view, Login login);

  // `lost` is the primary that is down, or -1 before a switchover. Joins a check that is running.
  // `done` is called from the loop, within some seconds.
  void check(int lost, Done done);
  // Some check has seen Patroni. That holds until pgweir restarts, because Patroni may be stopped
  // for maintenance.
  bool saw_patroni() const { return saw_patroni_; }
  void note_patroni();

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

  EventLoop& loop_;
  const shmem::NodeView& view_;
  const Login login_;
  std::vector<Done> waiting_;
  int lost_ = -1;
  Monotonic deadline_{};
  std::map<int, Standby> standbys_;
  std::vector<StandbyReport> reports_; // of this round
  std::size_t due_ = 0;
  Timer next_;
  bool saw_patroni_ = false;
};

} // namespace weir::cluster
