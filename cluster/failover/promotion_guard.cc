#include "cluster/failover/promotion_guard.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/log.h"

namespace weir::cluster {
namespace {

constexpr Milliseconds kReportLimit{3000};
constexpr Milliseconds kBetweenReports{200};
constexpr Milliseconds kCheckLimit{5000};

} // namespace

void PromotionGuard::check(int lost, Done done) {
  waiting_.push_back(std::move(done));
  if (waiting_.size() > 1) return;
  lost_ = lost;
  deadline_ = monotonic_now() + kCheckLimit;
  for (int id = 0; id < cluster_.view().count; ++id) {
    if (id != lost && cluster_.view().at(id).status == shmem::NodeStatus::Up)
      standbys_[id].query = cluster_.new_query(id, security::ServiceRole::Monitor);
  }
  next_.arm(Milliseconds::zero());
}

void PromotionGuard::ask_all() {
  reports_.clear();
  due_ = standbys_.size();
  if (due_ == 0) return judge();
  for (auto& [id, standby] : standbys_) {
    standby.pinged = standby.ping != nullptr && standby.ping->state() == ReceiverPing::State::Done;
    ask_standby(*standby.query, kReportLimit, [this, node = id](const Result<SqlRows>& rows) {
      if (auto report = rows ? standby_report(node, *rows) : std::nullopt)
        reports_.push_back(*std::move(report));
      if (--due_ == 0) judge();
    });
  }
}

std::string PromotionGuard::objection_of(const StandbyReport& report, bool& settled) {
  Standby& standby = standbys_.at(report.node);
  if (!standby.first) standby.first = report;
  const shmem::NodeView& view = cluster_.view();
  if (!view.has(lost_) || report.node >= view.count ||
      !receives_from(lost_, report, reports_, view))
    return {};
  switch (primary_sign(*standby.first, report, standby.pinged)) {
  case PrimarySign::Silent: return {};
  case PrimarySign::Alive:
    return fmt::format("node {} still receives WAL from {}:{}, so the primary is alive",
                       report.node, report.sender_host, report.sender_port);
  case PrimarySign::Unknown: break;
  }
  settled = false;
  if (standby.ping == nullptr && !report.last_message.empty()) {
    log::info("node {}: lowering wal_receiver_timeout briefly to probe the primary", report.node);
    standby.ping = std::make_unique<ReceiverPing>(cluster_.host.loop, cluster_.login(report.node),
                                                  report.silence);
  }
  return fmt::format("node {} is still connected to the primary, which may only be "
                     "idle; waiting up to the standby's wal_receiver_timeout",
                     report.node);
}

void PromotionGuard::judge() {
  if (std::ranges::any_of(reports_, &StandbyReport::patroni)) cluster_.note_patroni();
  std::string objection;
  bool settled = true;
  if (reports_.empty() && !standbys_.empty())
    objection = "could not query any standby to confirm that the primary is down";
  for (const StandbyReport& report : reports_) {
    // Patroni's servers are left as they are, without a ping.
    if (std::string text = cluster_.managed_by_patroni() ? "" : objection_of(report, settled);
        !text.empty())
      objection = std::move(text);
  }
  const bool pinging = std::ranges::any_of(standbys_, [](const auto& one) {
    return one.second.ping != nullptr && one.second.ping->state() == ReceiverPing::State::Running;
  });
  if (pinging || (!settled && monotonic_now() < deadline_)) return next_.arm(kBetweenReports);
  standbys_.clear();
  for (const Done& done : std::exchange(waiting_, {})) done(objection);
}

} // namespace weir::cluster
