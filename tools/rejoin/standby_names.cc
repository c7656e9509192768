#include "tools/rejoin/standby_names.h"

#include <fmt/format.h>

#include <algorithm>

#include "cluster/synchronous/synchronous_list.h"
#include "common/base/ascii.h"

namespace weir::rejoin {
namespace {

constexpr std::size_t kLongestName = 63;

bool is_slot_character(char c) {
  return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '_';
}

std::string slot_of_host(const SlotFacts& facts) {
  constexpr std::size_t kRoomForHost = 50;
  std::string host = lower(facts.host_name.substr(0, kRoomForHost));
  for (char& c : host) {
    if (!is_slot_character(c)) c = '_';
  }
  return fmt::format("pgweir_{}_{}", host, facts.port);
}

} // namespace

bool is_slot_name(std::string_view name) {
  return !name.empty() && name.size() <= kLongestName &&
         std::ranges::all_of(name, is_slot_character);
}

std::vector<std::string> slot_candidates(const SlotFacts& facts) {
  const std::string of_node = facts.node ? fmt::format("pgweir_node_{}", *facts.node) : "";
  // A data directory that was copied from another node has that node's slot.
  const bool inherited = facts.node && facts.own_slot.starts_with("pgweir_node_") &&
                         !(facts.own_slot + "_").starts_with(of_node + "_");
  std::vector<std::string> names;
  if (is_slot_name(facts.own_slot) && !inherited) names.push_back(facts.own_slot);
  for (const std::string& name : {of_node, slot_of_host(facts)}) {
    if (!name.empty() && !has_name(names, name)) names.push_back(name);
  }
  return names;
}

std::vector<std::string> synchronous_names(std::string_view setting) {
  // synchronous_mode lists a standby under any name, and this one must not take another's.
  if (cluster::is_managed_list(setting)) return {};
  return cluster::parse_synchronous_list(setting).names;
}

bool has_name(const std::vector<std::string>& names, std::string_view name) {
  return std::ranges::any_of(names,
                             [name](const std::string& one) { return lower(one) == lower(name); });
}

std::string choose_name(const NameFacts& facts) {
  if (!facts.own_name.empty()) return facts.own_name;
  const std::string short_host = facts.host_name.substr(0, facts.host_name.find('.'));
  for (const std::string& name : {facts.cluster_name, short_host, facts.host_name}) {
    if (has_name(facts.synchronous, name)) return name;
  }
  std::vector<std::string> unused = facts.synchronous;
  std::erase_if(unused, [&](const std::string& name) { return has_name(facts.taken, name); });
  if (unused.size() == 1) return unused.front();
  // Debian's default, such as 15/main, is the same on every machine.
  const bool distinctive =
      !facts.cluster_name.empty() && facts.cluster_name.find('/') == std::string::npos;
  return distinctive ? facts.cluster_name : short_host.substr(0, kLongestName);
}

} // namespace weir::rejoin
