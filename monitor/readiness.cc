#include "monitor/readiness.h"

#include <fmt/format.h>

#include <algorithm>

namespace weir::monitor {
namespace {

// The primary's budget decides, since logins and writes need it. During a failover, a part of any
// standby's budget is enough.
bool lacks_budget(const Snapshot& now) {
  const auto is_working_primary = [](const NodeState& node) { return node.primary && node.up(); };
  const bool has_primary = std::ranges::any_of(now.nodes, is_working_primary);
  const bool has_leader = now.coordination != "disconnected";
  bool lacks = false;
  for (const shmem::NodeBudget& budget : now.budgets) {
    const auto node = std::ranges::find(now.nodes, budget.node, &NodeState::id);
    if (node == now.nodes.end() || !node->up() || (has_primary && !node->primary)) continue;
    // A leader may grant slots as soon as there is demand.
    lacks = budget.starved || (budget.granted == 0 && !has_leader);
    if (!lacks) break;
  }
  return lacks;
}

// A node is up even if it refuses the check. Clients have their own passwords, but not their own
// TLS settings.
std::string missing_login(const Snapshot& now) {
  const auto first = std::ranges::find_if(now.nodes, &NodeState::up);
  if (now.has_logged_in || first == now.nodes.end()) return {};
  const auto may_serve = [](const NodeState& node) { return node.up() && !node.tls_failed; };
  if (!now.requires_login && std::ranges::any_of(now.nodes, may_serve)) return {};
  return fmt::format("no login to a server has succeeded yet; node {}: {}", first->id,
                     first->reason);
}

} // namespace

std::string why_not_ready(const Snapshot& now) {
  if (now.children == 0 || now.shutting_down) return "no child accepts clients";
  if (now.isolated) return "this member is isolated";
  // Clients wait for a drained node, so a load balancer must keep sending them.
  const auto serves = [](const NodeState& node) { return node.up() || node.drain.active(); };
  if (now.needs_nodes && std::ranges::none_of(now.nodes, serves)) return "no node is up";
  if (std::string text = now.needs_nodes ? missing_login(now) : ""; !text.empty()) return text;
  if (lacks_budget(now))
    return fmt::format("this proxy has no part of the connection budget{}{}",
                       now.budget_shortage.empty() ? "" : ": ", now.budget_shortage);
  if (!now.login_problem.empty()) return "clients cannot log in: " + now.login_problem;
  if (now.at_client_limit) return "clients cannot log in: max_client_conn is reached";
  if (now.full_children == now.children)
    return "clients cannot log in: the limit of open files is reached";
  return {};
}

} // namespace weir::monitor
