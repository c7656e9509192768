#include "tools/rejoin/unattended.h"

#include <fmt/format.h>

#include <algorithm>

namespace weir::rejoin {

std::string sign_of_manual_work(const LocalState& local, const std::vector<Peer>& peers) {
  if (local.kind == LocalState::Kind::Restore) return "this server is being restored from a backup";
  if (local.divergence == Divergence::Restored) return kRestoredReason;
  if (local.kind == LocalState::Kind::Primary) return {};
  if (local.upstream.empty()) return "this standby's primary_conninfo names no server";
  const bool follows_cluster = std::ranges::any_of(peers, [&](const Peer& peer) {
    return !peer.is_local && std::ranges::count(local.upstream, peer.address) > 0;
  });
  if (follows_cluster) return {};
  return fmt::format("this standby's primary_conninfo names {}, which is not one of the cluster's "
                     "other servers",
                     local.upstream.front().text());
}

} // namespace weir::rejoin
