#include "child/routing/show_route.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "lb/choose.h"

namespace weir::child {
namespace {

std::string name_line(const lb::NameFact& fact) {
  std::string line(lb::use_text(fact.use));
  line += ' ';
  if (!fact.name.schema.empty()) (line += fact.name.schema) += '.';
  line += fact.name.name;
  switch (fact.verdict) {
  case lb::Verdict::Plain:
    return line + (fact.use == lb::NameUse::Written ? ": known" : ": safe on a standby");
  case lb::Verdict::Doubt:
    return line + ": needs the primary (" + lb::reason_name(fact.reason) + ")" +
           (fact.cause.empty() ? "" : " because of " + fact.cause);
  case lb::Verdict::Unknown: break;
  }
  return line + ": not known yet";
}

std::string facts_text(const RouteAnswer& answer) {
  std::vector<std::string> lines;
  for (const lb::NameFact& fact : answer.names) lines.push_back(name_line(fact));
  if (answer.more_names) lines.emplace_back("(further names omitted)");
  for (const std::string_view word : answer.session)
    lines.push_back("session: " + std::string(word));
  if (!answer.cache.empty()) lines.push_back(answer.cache);
  if (answer.dry_run)
    lines.emplace_back("routing_dry_run is on: the statement would still run on the primary");
  return fmt::format("{}", fmt::join(lines, "\n"));
}

std::string explanation(const lb::Target& target) {
  std::string text = lb::reason_text(target.reason);
  if (target.cause != target.reason) (text += ": ") += lb::reason_text(target.cause);
  return text;
}

} // namespace

std::vector<int> route_nodes(const lb::Target& target, const shmem::NodeView& view, int held,
                             int reader, const lb::NodeSet& excluded) {
  const std::vector<int> primary =
      view.primary >= 0 ? std::vector<int>{view.primary} : std::vector<int>{};
  const auto is_usable = [&](int id, lb::Candidates candidates) {
    return lb::eligible_node(view, id, candidates) && !excluded.test(static_cast<std::size_t>(id));
  };
  switch (target.scope) {
  case lb::Scope::Local: return {};
  case lb::Scope::Primary: return primary;
  case lb::Scope::SameNode: return held >= 0 ? std::vector<int>{held} : primary;
  case lb::Scope::Node:
    return is_usable(target.node, lb::Candidates::Readable) ? std::vector{target.node} : primary;
  case lb::Scope::AnyReadable: break;
  }
  const lb::Candidates candidates =
      target.prefer_standby ? lb::Candidates::Standbys : lb::Candidates::Readable;
  if (is_usable(reader, candidates)) return {reader};
  const lb::NodeSet allowed = lb::with_weight(view, lb::eligible(view, candidates) & ~excluded);
  std::vector<int> nodes;
  for (std::size_t id = 0; id < allowed.size(); ++id) {
    if (allowed.test(id)) nodes.push_back(static_cast<int>(id));
  }
  return nodes.empty() ? primary : nodes;
}

std::vector<admin::Column> route_columns() {
  return {{"target"},      {"nodes"}, {"reason"},
          {"explanation"}, {"cause"}, {"statements", admin::kInt4},
          {"facts"}};
}

admin::Rowset show_route(const RouteAnswer& answer) {
  std::string nodes = fmt::format("{}", fmt::join(answer.nodes, ","));
  return {route_columns(),
          {admin::Row{std::string(lb::scope_text(answer.target)), std::move(nodes),
                      lb::reason_name(answer.target.reason), explanation(answer.target),
                      lb::reason_name(answer.target.cause), std::to_string(answer.statements),
                      facts_text(answer)}}};
}

} // namespace weir::child
