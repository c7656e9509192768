#include "common/config/indexed.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <iterator>
#include <utility>

#include "common/base/ascii.h"
#include "common/base/check.h"
#include "common/config/parameter.h"
#include "common/config/units.h"

namespace weir::config {
namespace {

constexpr int kMaxNode = 127;
using Part = NumberedParameter::Part;
constexpr NumberedParameter kNumbered[] = {
    {"backend_hostname", Part::Backend, "",
     "Host name or address of the server, or the directory of its Unix socket."},
    {"backend_port", Part::Backend, "0",
     "Port of the server. 0 means that the node is not configured."},
    {"backend_weight", Part::Backend, "1",
     "Share of reads sent to this node, relative to the weights of the other nodes. The default is 0 in a file of "
     "Pgpool-II or PgBouncer, and without streaming replication."},
    {"backend_data_directory", Part::Backend, "",
     "Data directory of the server, used by failover commands and online recovery."},
    {"backend_flag", Part::Backend, "ALLOW_TO_FAILOVER",
     "Flags separated by |: ALLOW_TO_FAILOVER or DISALLOW_TO_FAILOVER, and optionally ALWAYS_PRIMARY, which always "
     "treats the node as the primary."},
    {"backend_application_name", Part::Backend, "",
     "The application_name of this standby's replication connection to the primary."},
    {"backend_promote_priority", Part::Backend, "1",
     "Among standbys with the same WAL position, the one with the highest priority is promoted. A standby with "
     "priority 0 is promoted only if an operator names it."},
    {"backend_site", Part::Backend, "",
     "Name of the data center or zone of the server. Synchronous standbys are those outside the primary's site."},
    {"health_check_timeout", Part::PerNode, "", "Overrides health_check_timeout for this node."},
    {"health_check_max_retries", Part::PerNode, "",
     "Overrides health_check_max_retries for this node."},
    {"health_check_retry_delay", Part::PerNode, "",
     "Overrides health_check_retry_delay for this node."},
    {"connect_timeout", Part::PerNode, "", "Overrides connect_timeout for this node."},
    {"health_check_period", Part::PerNode, "", "Overrides health_check_period for this node."},
    {"health_check_user", Part::PerNode, "", "Overrides health_check_user for this node."},
    {"health_check_password", Part::PerNode, "", "Overrides health_check_password for this node."},
    {"health_check_database", Part::PerNode, "", "Overrides health_check_database for this node."},
    {"hostname", Part::Pgweir, "",
     "Host of watchdog member N; use the same list on every machine. The file pgpool_node_id holds the local member's number."},
    {"wd_port", Part::Pgweir, "9000",
     "etcd peer port of watchdog member N. The next higher port is its etcd client port, to which pgweir connects."},
    {"pgpool_port", Part::Pgweir, "9999",
     "Port on which watchdog member N accepts client connections."},
    {"heartbeat_hostname", Part::Retired, "", "Leases in etcd detect failed watchdog members."},
    {"heartbeat_port", Part::Retired, "9694", "Leases in etcd detect failed watchdog members."},
    {"heartbeat_device", Part::Retired, "", "Leases in etcd detect failed watchdog members."}};

// "backend_port1" -> ("backend_port", 1); -1: no number at the end.
std::pair<std::string, int> split(std::string_view name) {
  std::size_t end = name.size();
  while (end > 0 && is_digit(name[end - 1])) --end;
  int id = -1;
  if (end < name.size() && name.size() - end <= 4)
    std::from_chars(name.data() + end, name.data() + name.size(), id);
  return {lower(name.substr(0, end)), id};
}

// Stores VALUE if it is an integer within the bounds. `what` names it in the error.
Status set_integer(std::int64_t& field, const std::string& value, std::int64_t least,
                   std::int64_t most, std::string_view what) {
  const auto number = parse_integer(value, "");
  if (!number || *number < least || *number > most)
    return invalid_setting(fmt::format("\"{}\" is not a valid {}", value, what));
  field = *number;
  return {};
}

Status set_flags(BackendConfig& node, const std::string& value) {
  node.allow_to_failover = true;
  node.always_primary = false;
  for (const std::string& flag : split_list(value, '|')) {
    if (flag == "ALLOW_TO_FAILOVER") {
      node.allow_to_failover = true;
    } else if (flag == "DISALLOW_TO_FAILOVER") {
      node.allow_to_failover = false;
    } else if (flag == "ALWAYS_PRIMARY" || flag == "ALWAYS_MASTER") {
      node.always_primary = true;
    } else {
      return invalid_setting(fmt::format(
          "\"{}\" is not one of: ALLOW_TO_FAILOVER, DISALLOW_TO_FAILOVER, ALWAYS_PRIMARY", flag));
    }
  }
  return {};
}

} // namespace

std::span<const NumberedParameter> numbered_parameters() {
  return kNumbered;
}

const NumberedParameter* find_numbered(std::string_view name) {
  const auto* it = std::ranges::find(kNumbered, split(name).first, &NumberedParameter::name);
  return it == std::end(kNumbered) ? nullptr : it;
}

void copy_per_node_settings(const Config& config, BackendConfig& node) {
  node.connect_timeout = config.connect_timeout;
  node.health_check_period = config.health_check_period;
  node.health_check_timeout = config.health_check_timeout;
  node.health_check_max_retries = config.health_check_max_retries;
  node.health_check_retry_delay = config.health_check_retry_delay;
  node.health_check_user = config.health_check_user;
  node.health_check_password = config.health_check_password;
  node.health_check_database = config.health_check_database;
}

bool Indexed::is_indexed(std::string_view name) {
  return split(name).second >= 0 && find_numbered(name) != nullptr;
}

std::string Indexed::nearest(std::string_view name) {
  const auto [base, id] = split(name.substr(0, 100));
  if (id < 0) return {};
  std::vector<std::string_view> names;
  for (const NumberedParameter& numbered : kNumbered) names.push_back(numbered.name);
  const std::string best = nearest_name(base, names, base.size() / 4);
  return best.empty() ? best : fmt::format("{}{}", best, id);
}

Status Indexed::set(const std::string& name, const std::string& value) {
  const auto [base, id] = split(name);
  if (id < 0) {
    return invalid_setting(fmt::format("the name must end with a node number, as in {}0", base));
  }
  if (id > kMaxNode) {
    return invalid_setting(fmt::format("the node number must be between 0 and {}", kMaxNode));
  }
  switch (find_numbered(base)->part) {
  case Part::Backend: return set_backend(base, id, value);
  case Part::Pgweir: return set_pgweir(base, id, value);
  case Part::Retired: return {};
  case Part::PerNode: break;
  }
  Config scratch;
  WEIR_TRY(set_parameter(scratch, *find_parameter(base), value));
  overrides_[id].emplace_back(base, value);
  return {};
}

Status Indexed::set_pgweir(const std::string& base, int id, const std::string& value) {
  PgweirConfig& pgweir = pgweirs_[id];
  if (base == "hostname") {
    pgweir.hostname = value;
    return {};
  }
  // etcd needs the next port too.
  return set_integer(base == "wd_port" ? pgweir.wd_port : pgweir.pgpool_port, value, 1, 65534,
                     "port (1 to 65534)");
}

Status Indexed::set_backend(const std::string& base, int id, const std::string& value) {
  BackendConfig& node = nodes_[id];
  if (base == "backend_hostname") {
    node.hostname = value;
    hosts_.insert(id);
  } else if (base == "backend_data_directory") {
    node.data_directory = value;
  } else if (base == "backend_application_name") {
    node.application_name = value;
  } else if (base == "backend_site") {
    node.site = value;
  } else if (base == "backend_port") {
    return set_integer(node.port, value, 0, 65535, "port (0 to 65535)");
  } else if (base == "backend_weight") {
    const auto weight = parse_real(value);
    if (!weight || *weight < 0 || *weight > 1e9) {
      return invalid_setting(
          fmt::format("\"{}\" is not a valid weight (a number from 0 to 1000000000)", value));
    }
    node.weight = *weight;
  } else if (base == "backend_promote_priority") {
    return set_integer(node.promote_priority, value, 0, 1000000,
                       "priority (an integer from 0 to 1000000)");
  } else {
    return set_flags(node, value);
  }
  return {};
}

void Indexed::apply(Config& config) const {
  if (!pgweirs_.empty())
    config.pgweirs.resize(static_cast<std::size_t>(pgweirs_.rbegin()->first) + 1);
  for (const auto& [id, pgweir] : pgweirs_) config.pgweirs[static_cast<std::size_t>(id)] = pgweir;
  if (!nodes_.empty()) config.backends.resize(static_cast<std::size_t>(nodes_.rbegin()->first) + 1);
  for (const auto& [id, node] : nodes_) config.backends[static_cast<std::size_t>(id)] = node;
  for (BackendConfig& node : config.backends) copy_per_node_settings(config, node);
  for (const auto& [id, settings] : overrides_) {
    if (id >= std::ssize(config.backends)) break;
    Config own = config;
    for (const auto& [name, value] : settings)
      WEIR_CHECK(set_parameter(own, *find_parameter(name), value).has_value());
    copy_per_node_settings(own, config.backends[static_cast<std::size_t>(id)]);
  }
}

} // namespace weir::config
