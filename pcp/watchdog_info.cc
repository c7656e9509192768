#include "pcp/watchdog_info.h"

#include <fmt/format.h>

#include <boost/json.hpp>
#include <cstddef>
#include <string_view>
#include <vector>

#include "common/admin/show_watchdog.h"

namespace weir::pcp {
namespace {

using Presence = shmem::PgweirView::Presence;
using shmem::WatchdogState;

std::string json_quoted(std::string_view text) {
  return boost::json::serialize(boost::json::string(text));
}

std::string name_of(const config::PgweirConfig& pgweir) {
  return fmt::format("{}:{}", pgweir.hostname, pgweir.pgpool_port);
}

std::string node_json(const config::Config& config, const shmem::WatchdogWord& word, int id) {
  const config::PgweirConfig& pgweir = config.pgweirs.at(static_cast<std::size_t>(id));
  const shmem::PgweirView& view = word.pgweirs.at(static_cast<std::size_t>(id));
  const admin::PgweirState state = admin::pgweir_state(word, id);
  return fmt::format(
      R"({{"ID":{},"NodeName":{},"HostName":{},"DelegateIP":{},"WdPort":{},"PgpoolPort":{},"State":{},"StateName":"{}","Priority":{},"Membership":{},"MembershipString":"{}","LifecheckStarted":1}})",
      id, json_quoted(name_of(pgweir)), json_quoted(pgweir.hostname),
      json_quoted(config.delegate_ip), pgweir.wd_port, pgweir.pgpool_port, state.number, state.name,
      view.priority, view.revoked, admin::membership_text(view.revoked));
}

// 1: there is one; -1: there is not; -2: nobody leads.
int quorum_status(const shmem::WatchdogWord& word) {
  if (word.state == WatchdogState::Joining || word.state == WatchdogState::NoQuorum) return -1;
  return word.leader >= 0 ? 1 : -2;
}

} // namespace

std::string watchdog_json(const config::Config& config, const shmem::WatchdogWord& word, int id) {
  std::vector<int> listed;
  int members = 0;
  int alive = 0;
  for (int each = 0; each < static_cast<int>(config.pgweirs.size()) && each < shmem::kMaxNodes;
       ++each) {
    const auto index = static_cast<std::size_t>(each);
    if (config.pgweirs[index].hostname.empty()) continue;
    listed.insert(each == word.self ? listed.begin() : listed.end(), each);
    if (each == word.self) continue;
    members += word.pgweirs[index].revoked == 0 ? 1 : 0;
    const shmem::PgweirView& view = word.pgweirs[index];
    const bool there = view.presence == Presence::There || view.presence == Presence::Witness;
    alive += there && !view.etcd_down && !word.alone ? 1 : 0;
  }
  const int total = static_cast<int>(listed.size());
  if (id >= total) return {};
  if (id >= 0) listed = {listed[static_cast<std::size_t>(id)]};
  std::string nodes;
  for (const int each : listed) nodes += (nodes.empty() ? "" : ",") + node_json(config, word, each);
  const int leader_id = !word.alone ? word.leader : word.has_address ? word.self : -1;
  const bool led = leader_id >= 0 && static_cast<std::size_t>(leader_id) < config.pgweirs.size();
  const config::PgweirConfig leader =
      led ? config.pgweirs[static_cast<std::size_t>(leader_id)] : config::PgweirConfig{};
  return fmt::format(
      R"({{"RemoteNodeCount":{},"MemberRemoteNodeCount":{},"NodesRequireForQuorum":{},"QuorumStatus":{},"AliveNodeCount":{},"Escalated":{},"LeaderNodeName":{},"LeaderHostName":{},"NodeCount":{},"WatchdogNodes":[{}]}})",
      total - 1, members, (members + 1) / 2 + 1, quorum_status(word), alive,
      word.has_address ? 1 : 0, json_quoted(led ? name_of(leader) : "Not Set"),
      json_quoted(led ? leader.hostname : "Not Set"), listed.size(), nodes);
}

} // namespace weir::pcp
