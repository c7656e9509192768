#include "parent/warning_reporter.h"

#include <fmt/format.h>

#include <filesystem>
#include <memory>

#include "common/base/log.h"
#include "common/config/database_route.h"
#include "watchdog/settings.h"

namespace weir::parent {
namespace {

using shmem::DiskSpace;
using shmem::Warning;

struct SpaceLimits {
  std::uint64_t low_megabytes;
  std::uint64_t full_megabytes;
};
// etcd allocates its log in files of 64 MB.
constexpr SpaceLimits kWithEtcd{256, 8};
constexpr SpaceLimits kWithoutEtcd{8, 1};

} // namespace

std::optional<StateDisk> StateDisk::of(const config::Config& config) {
  const bool has_etcd = config.use_watchdog && config.wd_etcd == "managed";
  std::vector<std::string> directories;
  if (config::has_nodes(config)) directories.push_back(config.resolve_path(config.work_dir));
  if (has_etcd) directories.push_back(watchdog::member_settings(config, 0).folder);
  std::optional<StateDisk> least;
  for (std::string& directory : directories) {
    std::error_code error;
    const std::uint64_t available = std::filesystem::space(directory, error).available;
    if (!error && (!least || available < least->free_bytes))
      least = StateDisk{std::move(directory), available, has_etcd};
  }
  return least;
}

DiskSpace StateDisk::space() const {
  const SpaceLimits limits = has_etcd ? kWithEtcd : kWithoutEtcd;
  const std::uint64_t megabytes = free_bytes >> 20U;
  if (megabytes < limits.full_megabytes) return DiskSpace::Full;
  return megabytes < limits.low_megabytes ? DiskSpace::Low : DiskSpace::Enough;
}

std::string StateDisk::shortage() const {
  return fmt::format("The disk of \"{}\" has {} MB free. On a full disk, {}", directory,
                     free_bytes >> 20U,
                     has_etcd ? "etcd fails, and no standby is promoted"
                              : "pgweir cannot record which server must not be written to");
}

shmem::Warnings find_warnings(const WarningFacts& facts) {
  shmem::Warnings found{};
  const auto add = [&found](Warning kind, const std::string& text) {
    found.at(static_cast<std::size_t>(kind)).assign(text);
  };
  const shmem::ClusterFindings& cluster = facts.cluster;
  if (facts.disk && facts.disk->space() != DiskSpace::Enough)
    add(facts.disk->space() == DiskSpace::Full ? Warning::DiskFull : Warning::DiskLow,
        facts.disk->shortage() + '.');
  if (cluster.full_disk_member >= 0) {
    add(Warning::MemberDiskFull,
        fmt::format("The disk of member {} is full.", cluster.full_disk_member));
  } else if (cluster.low_disk_member >= 0) {
    add(Warning::MemberDiskLow,
        fmt::format("The disk of member {} is nearly full.", cluster.low_disk_member));
  }
  if (cluster.etcd_is_full)
    add(Warning::EtcdFull,
        "etcd has reached its space quota and refuses writes, so no standby is promoted and no "
        "member can join. Compact and defragment it, then run \"etcdctl alarm disarm\".");
  if (cluster.no_vip_holder)
    add(Warning::NoVipHolder,
        fmt::format("No member holds the virtual IP {}. The members' logs have the reason.",
                    facts.vip));
  if (!cluster.node_list_difference.view().empty())
    add(Warning::NodeListsDiffer,
        fmt::format("The members have different nodes: {}. Give them the same list, and reload.",
                    cluster.node_list_difference.view()));
  if (!facts.pending_restart.empty())
    add(Warning::RestartPending,
        fmt::format("These changed parameters need a restart: {}.", facts.pending_restart));
  return found;
}

void WarningReporter::look(const config::Config& config, shmem::Mapping& mapping,
                           std::string pending_restart) {
  WarningFacts facts{StateDisk::of(config), {}, config.delegate_ip, std::move(pending_restart)};
  if (config.use_watchdog) {
    const auto word = std::make_unique<shmem::WatchdogWord>();
    if (mapping.watchdog().watchdog.read(*word)) facts.cluster = word->findings;
  }
  mapping.status().disk_space = facts.disk ? facts.disk->space() : DiskSpace::Enough;
  const shmem::Warnings now = find_warnings(facts);
  for (std::size_t i = 0; i < now.size(); ++i) {
    const std::string_view text = now.at(i).view();
    const bool is_logged_by_reload = static_cast<Warning>(i) == Warning::RestartPending;
    if (text.empty() == last_.at(i).view().empty() || is_logged_by_reload) continue;
    text.empty() ? log::info("the warning {} has ended", shmem::kWarningKinds.at(i).code)
                 : log::warning("{}", text);
  }
  mapping.status().warnings.publish(last_ = now);
}

} // namespace weir::parent
