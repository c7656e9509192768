#include "pcp/client/watchdog_text.h"

#include <fmt/format.h>

#include <boost/json.hpp>

#include "common/base/sqlstate.h"

namespace weir::pcp {
namespace {

namespace json = boost::json;

std::string text_of(const json::object& object, std::string_view name) {
  const json::value* value = object.if_contains(name);
  if (value == nullptr) return "";
  if (const json::string* text = value->if_string()) return std::string(text->data(), text->size());
  return json::serialize(*value);
}

std::int64_t number_of(const json::object& object, std::string_view name) {
  const json::value* value = object.if_contains(name);
  const std::int64_t* number = value != nullptr ? value->if_int64() : nullptr;
  return number != nullptr ? *number : 0;
}

std::string_view yes_or_no(const json::object& object, std::string_view name) {
  return number_of(object, name) != 0 ? "YES" : "NO";
}

std::string_view quorum_text(std::int64_t status) {
  switch (status) {
  case 1: return "QUORUM EXIST";
  case 0: return "QUORUM IS ON THE EDGE";
  case -1: return "QUORUM ABSENT";
  case -2: return "NO LEADER NODE";
  default: return "UNKNOWN";
  }
}

std::string titled_cluster(const json::object& all) {
  return fmt::format(
      "Watchdog Cluster Information \nTotal Nodes              : {}\nRemote Nodes             : {}\nMember Remote Nodes      : {}\n"
      "Alive Remote Nodes       : {}\nNodes required for quorum: {}\nQuorum state             : {}\nLocal node escalation    : {}\n"
      "Leader Node Name         : {}\nLeader Host Name         : {}\n\nWatchdog Node Information \n",
      number_of(all, "RemoteNodeCount") + 1, number_of(all, "RemoteNodeCount"),
      number_of(all, "MemberRemoteNodeCount"), number_of(all, "AliveNodeCount"),
      number_of(all, "NodesRequireForQuorum"), quorum_text(number_of(all, "QuorumStatus")),
      yes_or_no(all, "Escalated"), text_of(all, "LeaderNodeName"), text_of(all, "LeaderHostName"));
}

std::string titled_node(const json::object& node) {
  std::string out = fmt::format(
      "Node Name         : {}\nHost Name         : {}\nDelegate IP       : {}\nPgpool port       : {}\nWatchdog port     : {}\n"
      "Node priority     : {}\nStatus            : {}\nStatus Name       : {}\nMembership Status : {}\n",
      text_of(node, "NodeName"), text_of(node, "HostName"), text_of(node, "DelegateIP"),
      text_of(node, "PgpoolPort"), text_of(node, "WdPort"), text_of(node, "Priority"),
      text_of(node, "State"), text_of(node, "StateName"), text_of(node, "MembershipString"));
  if (node.contains("LifecheckStarted"))
    out += fmt::format("Lifecheck Started : {}\n", yes_or_no(node, "LifecheckStarted"));
  return out + "\n";
}

std::string node_line(const json::object& node) {
  std::string out = fmt::format(
      "{} {} {} {} {} {} {} {}", text_of(node, "NodeName"), text_of(node, "HostName"),
      text_of(node, "PgpoolPort"), text_of(node, "WdPort"), text_of(node, "State"),
      text_of(node, "StateName"), text_of(node, "Membership"), text_of(node, "MembershipString"));
  if (node.contains("LifecheckStarted"))
    out += fmt::format(" {}", yes_or_no(node, "LifecheckStarted"));
  return out + "\n";
}

} // namespace

Result<std::string> print_watchdog(std::string_view text, bool verbose) {
  json::error_code error;
  const json::value whole = json::parse(text, error);
  const json::object* all = error ? nullptr : whole.if_object();
  const json::value* nodes = all != nullptr ? all->if_contains("WatchdogNodes") : nullptr;
  if (nodes == nullptr || !nodes->is_array())
    return fail(make_error(sqlstate::kProtocolViolation,
                           "the server's reply lacks the list of watchdog members"));
  std::string out =
      verbose
          ? titled_cluster(*all)
          : fmt::format("{} {} {} {} {}\n\n", number_of(*all, "RemoteNodeCount") + 1,
                        number_of(*all, "MemberRemoteNodeCount") + 1, yes_or_no(*all, "Escalated"),
                        text_of(*all, "LeaderNodeName"), text_of(*all, "LeaderHostName"));
  for (const json::value& each : nodes->get_array()) {
    if (const json::object* node = each.if_object())
      out += verbose ? titled_node(*node) : node_line(*node);
  }
  return out;
}

} // namespace weir::pcp
