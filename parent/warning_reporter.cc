#include "parent/warning_reporter.h"

#include <fmt/ranges.h>

#include <filesystem>
#include <memory>

#include "common/base/log.h"
#include "common/base/server_defaults.h"
#include "common/config/database_route.h"
#include "common/shmem/views/recent_writes.h"
#include "watchdog/settings.h"

namespace weir::parent {
namespace {

using findings::finding;
using shmem::DiskSpace;

struct SpaceLimits {
  std::uint64_t low_megabytes;
  std::uint64_t full_megabytes;
};
// etcd allocates its log in files of 64 MB.
constexpr SpaceLimits kWithEtcd{256, 8};
constexpr SpaceLimits kWithoutEtcd{8, 1};

// Nothing if all nodes have the primary's defaults.
std::optional<findings::Finding> test_defaults(const WarningFacts& facts) {
  if (facts.primary < 0) return {};
  const std::string& primary = facts.defaults.at(static_cast<std::size_t>(facts.primary));
  for (std::size_t node = 0; node < facts.defaults.size(); ++node) {
    if (const auto names = different_defaults(facts.defaults[node], primary); !names.empty())
      return finding<findings::Kind::DefaultsDiffer>(node,
                                                     fmt::format("{}", fmt::join(names, ", ")));
  }
  return {};
}

void read_defaults(shmem::Mapping& mapping, WarningFacts& facts) {
  const auto view = std::make_unique<shmem::NodeView>();
  if (!mapping.node_table().read(*view) || !view->has(view->primary)) return;
  facts.primary = view->primary;
  for (int node = 0; node < view->count; ++node) {
    shmem::Observation seen;
    const bool serves =
        view->at(node).keeps_connections() && mapping.observations().read(node, seen);
    facts.defaults.emplace_back(serves ? seen.replication.defaults.view() : "");
  }
}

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

std::optional<findings::Finding> StateDisk::shortage() const {
  if (space() == DiskSpace::Enough) return std::nullopt;
  const char* effect = has_etcd ? "etcd fails, and no standby is promoted"
                                : "pgweir cannot record which server must not be written to";
  return space() == DiskSpace::Full
             ? finding<findings::Kind::DiskFull>(directory, free_bytes >> 20U, effect)
             : finding<findings::Kind::DiskLow>(directory, free_bytes >> 20U, effect);
}

shmem::Warnings find_warnings(const WarningFacts& facts) {
  using enum findings::Kind;
  static_assert(std::tuple_size_v<shmem::Warnings> == static_cast<std::size_t>(NotReady));
  shmem::Warnings found{};
  const auto add = [&found](const std::optional<findings::Finding>& one) {
    if (one) found.at(static_cast<std::size_t>(one->kind)).assign(one->message());
  };
  const shmem::ClusterFindings& cluster = facts.cluster;
  if (facts.disk) add(facts.disk->shortage());
  if (cluster.full_disk_member >= 0) {
    add(finding<MemberDiskFull>(cluster.full_disk_member));
  } else if (cluster.low_disk_member >= 0) {
    add(finding<MemberDiskLow>(cluster.low_disk_member));
  }
  if (cluster.etcd_is_full) add(finding<EtcdFull>());
  if (cluster.no_vip_holder) add(finding<NoVipHolder>(facts.vip));
  if (!facts.vip_obstacle.empty()) add(finding<VipUnusable>(facts.vip_obstacle));
  if (!cluster.node_list_difference.view().empty())
    add(finding<NodeListsDiffer>(cluster.node_list_difference.view()));
  if (!facts.pending_restart.empty()) add(finding<RestartPending>(facts.pending_restart));
  if (!facts.file_refusal.empty()) add(finding<FileRefused>(facts.file_refusal));
  if (facts.has_writes_without_vip) add(finding<WritesWithoutVip>(facts.vip));
  add(test_defaults(facts));
  return found;
}

void WarningReporter::look(const config::Config& config, shmem::Mapping& mapping,
                           std::string pending_restart, std::string file_refusal) {
  WarningFacts facts{StateDisk::of(config), {}, config.delegate_ip, std::move(pending_restart)};
  if (config.use_watchdog) {
    const auto word = std::make_unique<shmem::WatchdogWord>();
    const std::int64_t written_at_ms =
        shmem::RecentWrites::attach(mapping.recent_writes_region()).last_known_write();
    const bool is_read = mapping.watchdog().watchdog.read(*word);
    if (is_read) facts.cluster = word->findings;
    const bool relies_on_vip = !config.delegate_ip.empty() && config.causal_reads == "global";
    facts.has_writes_without_vip =
        stray_writes_.update(!is_read || word->has_address, written_at_ms,
                             monotonic_milliseconds(monotonic_now())) &&
        relies_on_vip;
    facts.vip_obstacle = watchdog::vip_obstacle(config);
  }
  facts.file_refusal = std::move(file_refusal);
  read_defaults(mapping, facts);
  mapping.status().disk_space = facts.disk ? facts.disk->space() : DiskSpace::Enough;
  const shmem::Warnings now = find_warnings(facts);
  for (std::size_t i = 0; i < now.size(); ++i) {
    const std::string_view text = now.at(i).view();
    const bool is_logged_by_reload = i == static_cast<std::size_t>(findings::Kind::RestartPending);
    if (text.empty() == last_.at(i).view().empty() || is_logged_by_reload) continue;
    text.empty() ? log::warning("the warning {} has ended", findings::kList[i].code)
                 : log::warning("{}", text);
  }
  mapping.status().warnings.publish(last_ = now);
}

} // namespace weir::parent
