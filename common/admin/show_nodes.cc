#include "common/admin/show_nodes.h"

#include <algorithm>
#include <string>

#include "common/admin/show_text.h"

namespace weir::admin {
namespace {

// Whether its last answer came from a server that is there for clients.
bool answers(shmem::Answer answer) {
  switch (answer) {
  case shmem::Answer::Ok:
  case shmem::Answer::Saturated:
  case shmem::Answer::Error:
  case shmem::Answer::BadCredentials: return true;
  default: return false;
  }
}

std::string_view pg_status_text(const shmem::Observation& seen) {
  if (seen.answer == shmem::Answer::None) return "unknown";
  return answers(seen.answer) ? "up" : "down";
}

std::string_view pg_role_text(const shmem::Observation& seen) {
  if (!answers(seen.answer) || seen.in_recovery < 0) return "unknown";
  return seen.in_recovery == 1 ? "standby" : "primary";
}

// Nobody is behind but a standby.
std::string delay_of(const NodeFacts& facts, bool primary, DelayUnit unit) {
  const bool standby = !primary && facts.observation.in_recovery == 1;
  return standby ? delay_text(facts.delay, unit) : delay_text({0, 0, 1}, unit);
}

} // namespace

Rowset show_nodes(const shmem::NodeView& nodes, std::span<const NodeFacts> facts,
                  int load_balance_node, bool streaming, DelayUnit unit) {
  Rowset out;
  out.columns = {{"node_id", kInt4},
                 {"hostname"},
                 {"port", kInt4},
                 {"status"},
                 {"pg_status"},
                 {"lb_weight"},
                 {"role"},
                 {"pg_role"},
                 {"select_cnt", kInt8},
                 {"load_balance_node"},
                 {"replication_delay"},
                 {"replication_state"},
                 {"replication_sync_state"},
                 {"last_status_change"},
                 {"reason"},
                 {"connections", kInt4},
                 {"connection_limit", kInt4}};
  const int count = std::clamp<int>(nodes.count, 0, shmem::kMaxNodes);
  double total = 0;
  for (int id = 0; id < count; ++id) total += nodes.at(id).weight;
  for (int id = 0; id < count; ++id) {
    const shmem::Node& node = nodes.at(id);
    const NodeFacts known =
        id < std::ssize(facts) ? facts[static_cast<std::size_t>(id)] : NodeFacts{};
    const shmem::Observation& seen = known.observation;
    const bool is_drained = node.drain.active() && !node.detached();
    const std::string_view reason = is_drained && !node.needs_force
                                        ? "receives no new transactions until ATTACH NODE"
                                        : node.reason.view();
    out.add(id, node.hostname.view(), node.port, status_text(node), pg_status_text(seen),
            weight_text(node.weight, total), role_text(nodes, id, streaming), pg_role_text(seen),
            known.selects, id == load_balance_node ? "true" : "false",
            delay_of(known, id == nodes.primary, unit), seen.replication_state.view(),
            seen.sync_state.view(), time_text(node.changed_at),
            reason.empty() ? known.hindrance : reason, known.connections,
            number_or_null(known.connection_limit));
  }
  return out;
}

} // namespace weir::admin
