#include "common/admin/show_watchdog.h"

#include <cstddef>
#include <iterator>
#include <string>

namespace weir::admin {
namespace {

using Presence = shmem::PgweirView::Presence;
using shmem::WatchdogState;

constexpr std::string_view kMemberships[] = {"MEMBER", "REVOKED-SHUTDOWN", "REVOKED-NO-SHOW",
                                             "REVOKED-LOST"};

} // namespace

PgweirState pgweir_state(const shmem::WatchdogWord& word, int id) {
  if (word.alone && id == word.self)
    return word.has_address ? PgweirState{4, "LEADER"} : PgweirState{7, "STANDBY"};
  if (id == word.self && word.state == WatchdogState::Joining) return {2, "JOINING"};
  if (id == word.self && word.state == WatchdogState::NoQuorum) return {12, "NETWORK ISOLATION"};
  if (word.state == WatchdogState::NoQuorum &&
      word.pgweirs.at(static_cast<std::size_t>(id)).presence == Presence::There)
    return {8, "LOST"};
  if (id == word.leader && !word.alone) return {4, "LEADER"};
  switch (word.pgweirs.at(static_cast<std::size_t>(id)).presence) {
  case Presence::There: return {7, "STANDBY"};
  case Presence::Witness: return {7, "WITNESS"};
  case Presence::Left: return {10, "SHUTDOWN"};
  case Presence::Lost: return {8, "LOST"};
  case Presence::Unknown: break;
  }
  return {0, "DEAD"};
}

std::string_view membership_text(std::uint8_t revoked) {
  return kMemberships[revoked < std::size(kMemberships) ? revoked : 0];
}

Rowset show_watchdog(const config::Config& config, const shmem::WatchdogWord& word) {
  Rowset out;
  out.columns = {{"pgweir_id", kInt4}, {"hostname"}, {"pgpool_port", kInt4},
                 {"wd_port", kInt4},   {"state"},    {"membership"},
                 {"priority", kInt4},  {"is_local"}, {"has_delegate_ip"},
                 {"etcd_member"}};
  if (!config.use_watchdog) return out;
  for (std::size_t at = 0; at < config.pgweirs.size() && at < shmem::kMaxNodes; ++at) {
    const config::PgweirConfig& pgweir = config.pgweirs[at];
    if (pgweir.hostname.empty()) continue;
    const int id = static_cast<int>(at);
    const bool local = id == word.self;
    // Whether another holds the address is known by that alone.
    const std::string holds = config.delegate_ip.empty() ? ""
                              : local                    ? (word.has_address ? "yes" : "no")
                              : id == word.leader && !word.has_address ? ""
                                                                       : "no";
    const Presence presence = word.pgweirs[at].presence;
    const bool known = local || (word.state != WatchdogState::NoQuorum &&
                                 (presence == Presence::There || presence == Presence::Witness));
    const char* etcd = config.wd_etcd != "managed" || !known ? ""
                       : word.pgweirs[at].etcd_down          ? "down"
                                                             : "up";
    out.add(id, pgweir.hostname, pgweir.pgpool_port, pgweir.wd_port, pgweir_state(word, id).name,
            membership_text(word.pgweirs[at].revoked), word.pgweirs[at].priority,
            local ? "yes" : "no", holds, etcd);
  }
  return out;
}

} // namespace weir::admin
