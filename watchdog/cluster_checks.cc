#include "watchdog/cluster_checks.h"

#include "watchdog/agreement/member_checks.h"

namespace weir::watchdog {
namespace {

constexpr std::chrono::seconds kAlarmPeriod{3};
constexpr Milliseconds kAlarmLimit{1000};
// Longer than a start or a takeover.
constexpr std::chrono::seconds kNoHolderPatience{10};
// The members are reloaded one after the other.
constexpr std::chrono::seconds kDifferencePatience{2};

} // namespace

shmem::ClusterFindings ClusterChecks::look(bool vip_is_accounted_for, Monotonic now) {
  const ParticipantSettings& settings = participant_.settings();
  const ClusterState& cluster = participant_.cluster();
  const bool is_current = participant_.has_quorum();
  if (is_current && now >= ask_at_) {
    ask_at_ = now + kAlarmPeriod;
    store_.ask_if_full(kAlarmLimit, [this](bool is_full) { etcd_is_full_ = is_full; });
  }
  // Of three members, the two others may be serving together.
  const bool may_be_elsewhere = is_current ? vip_holder(cluster) >= 0 : !settings.agreement.pair;
  if (vip_is_accounted_for || may_be_elsewhere) holder_seen_at_ = now;
  const std::string difference = is_current ? node_list_difference(cluster, settings.self) : "";
  if (difference.empty()) lists_agreed_at_ = now;

  shmem::ClusterFindings found;
  found.etcd_is_full = etcd_is_full_;
  found.no_vip_holder = now - holder_seen_at_ >= kNoHolderPatience + settings.times.grace;
  if (now - lists_agreed_at_ >= kDifferencePatience) found.node_list_difference.assign(difference);
  // A member whose etcd has failed for lack of space cannot update its record.
  found.low_disk_member = member_with_disk(cluster, settings.self, shmem::DiskSpace::Low);
  found.full_disk_member = member_with_disk(cluster, settings.self, shmem::DiskSpace::Full);
  if (is_current && !cluster.restarted.empty()) found.restarted_member = *cluster.restarted.begin();
  return found;
}

} // namespace weir::watchdog
