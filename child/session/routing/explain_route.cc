#include "child/session/routing/explain_route.h"

#include <algorithm>
#include <vector>

#include "lb/explain.h"

namespace weir::child {
namespace {

std::vector<int> standby_route_nodes(const SessionCore& core, const ReadBalancer& balancer) {
  const ClientContext& client = core.client;
  if (!core.connections.empty()) return {core.connections.all().front()->node()};
  std::vector<int> nodes;
  const lb::NodeSet usable = balancer.usable_standbys();
  const bool falls_back = usable.none() && client.route().client.standby_fallback;
  for (int id = 0; id < client.nodes().count; ++id) {
    if (falls_back ? id == client.nodes().primary : usable[static_cast<std::size_t>(id)])
      nodes.push_back(id);
  }
  return nodes;
}

} // namespace

RouteAnswer explain_route(SessionCore& core, const Router& router, const ReadBalancer& balancer,
                          const Batch& batch, std::string_view text) {
  constexpr std::size_t kMaxNames = 100;
  const ClientContext& client = core.client;
  Resolver& resolver = client.services.resolver;
  resolver.refresh();
  const Resolution& resolution = core.parsing.resolve(core.parsing.parse(text));
  const Router::Preview route = router.preview(batch, resolution, client.keeps_on_primary(text));

  RouteAnswer answer;
  answer.target = route.target;
  answer.nodes = balancer.candidates(route.target, route.current_node, route.lagging);
  const auto is_primary = [&](int node) { return node == client.nodes().primary; };
  if (std::ranges::all_of(answer.nodes, is_primary) &&
      answer.nodes != balancer.candidates(route.target, route.current_node, {}))
    answer.target = {.scope = lb::Scope::Primary,
                     .reason = lb::Reason::NotReplayed,
                     .cause = lb::Reason::NotReplayed};
  if (client.standby_only) {
    answer.target = lb::standby_route_target();
    answer.nodes = standby_route_nodes(core, balancer);
  }
  const parser::Statement* only = only_statement(resolution.facts);
  const bool is_empty = only != nullptr && only->kind == parser::StatementKind::Empty;
  answer.statements = is_empty ? 0 : route.item.facts->statements.size();
  for (const parser::StatementFacts* facts : {route.item.facts, route.item.executed}) {
    if (facts == nullptr) continue;
    for (auto& name : lb::explain_names(*facts, resolver.input(core.parsing.id()), client.policy(),
                                        resolver.catalog(), kMaxNames + 1))
      answer.names.push_back(std::move(name));
  }
  answer.more_names = answer.names.size() > kMaxNames;
  if (answer.more_names) answer.names.resize(kMaxNames);
  answer.session = lb::explain_session(route.session);
  answer.dry_run = client.config().routing_dry_run;
  return answer;
}

} // namespace weir::child
