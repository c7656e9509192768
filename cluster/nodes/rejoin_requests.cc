#include "cluster/nodes/rejoin_requests.h"

#include <fmt/format.h>

#include "cluster/nodes/node_id.h"
#include "cluster/server_setting.h"
#include "common/base/log.h"

namespace weir::cluster {

bool needs_rejoin(const shmem::NodeView& view, int id,
                  const std::vector<shmem::Observation>& seen) {
  if (!view.has(id) || view.primary < 0 || id == view.primary) return false;
  const shmem::Node& node = view.at(id);
  const shmem::Observation& server = seen.at(NodeId(id).index());
  const shmem::Observation& primary = seen.at(NodeId(view.primary).index());
  const bool has_source =
      view.at(view.primary).usable() && !primary.storage_stalled() && primary.timeline != 0;
  const bool is_withdrawn =
      node.drain.active() || (node.admin != shmem::NodeAdmin::Ready && !node.fenced());
  const bool answers = server.belief == shmem::Belief::Up && !server.storage_stalled();
  if (!has_source || is_withdrawn || !answers || server.system != primary.system) return false;
  if (server.in_recovery == 0) return server.timeline != 0 && server.timeline < primary.timeline;
  const bool is_held_back =
      server.replication.follows_late() || server.replication.has_recovery_target;
  return !is_held_back && (node.not_following() || node.fenced());
}

void RejoinRequests::update(bool may_request, const std::vector<shmem::Observation>& seen) {
  const shmem::NodeView& view = cluster_.view();
  const auto is_needed = [&](int id) { return may_request && needs_rejoin(view, id, seen); };
  std::erase_if(requests_, [&](const auto& entry) { return !is_needed(entry.first); });
  const Monotonic now = monotonic_now();
  for (int id = 0; id < view.count; ++id) {
    if (!is_needed(id)) continue;
    const std::uint32_t timeline = seen.at(NodeId(view.primary).index()).timeline;
    const std::uint64_t replayed = seen.at(NodeId(id).index()).replication.replayed;
    Request& request = requests_[id];
    if (request.timeline != timeline || request.replayed != replayed)
      request = {timeline, replayed, now + kDelay};
    if (now >= request.connect_at) connect(id, request);
  }
}

void RejoinRequests::connect(int node, Request& request) {
  if (request.session == nullptr)
    log::info("node {} does not follow the primary: requesting a rejoin from its timer, if it has "
              "one. Otherwise run \"pgweir rejoin\" on its machine",
              node);
  const auto retry = [&request] { request.connect_at = monotonic_now() + kDelay; };
  request.connect_at = Monotonic::max();
  request.session = cluster_.new_query(node, security::ServiceRole::Monitor);
  request.session->on_idle_close(retry);
  request.session->ask_in_session(
      fmt::format("SET application_name = 'pgweir_follow_{}'", request.timeline), kStatementLimit,
      [retry](const Result<SqlRows>& rows) {
        if (!rows) retry();
      });
}

} // namespace weir::cluster
