#include "common/config/indexed.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <charconv>
#include <iterator>
#include <type_traits>
#include <utility>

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
    {"backend_weight", Part::Backend, "0",
     "Share of reads sent to this node, relative to the weights of the other nodes."},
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

const NumberedParameter* find_numbered(std::string_view base) {
  const auto* it =
      std::find_if(std::begin(kNumbered), std::end(kNumbered),
                   [&](const NumberedParameter& numbered) { return numbered.name == base; });
  return it == std::end(kNumbered) ? nullptr : it;
}

// "backend_port1" -> ("backend_port", 1); -1: no number at the end.
std::pair<std::string, int> split(std::string_view name) {
  std::size_t end = name.size();
  while (end > 0 && std::isdigit(static_cast<unsigned char>(name[end - 1])) != 0) --end;
  int id = -1;
  if (end < name.size() && name.size() - end <= 4)
    std::from_chars(name.data() + end, name.data() + name.size(), id);
  std::string base(name.substr(0, end));
  for (char& c : base) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return {std::move(base), id};
}

} // namespace

std::span<const NumberedParameter> numbered_parameters() {
  return kNumbered;
}

bool Indexed::is_indexed(std::string_view name) {
  const auto [base, id] = split(name);
  return id >= 0 && find_numbered(base) != nullptr;
}

std::string_view Indexed::documentation(std::string_view name) {
  const NumberedParameter* numbered = find_numbered(split(name).first);
  return numbered != nullptr ? numbered->documentation : std::string_view();
}

std::string Indexed::nearest(std::string_view name) {
  const auto [base, id] = split(name.substr(0, 100));
  if (id < 0) return {};
  std::string best;
  std::size_t least = std::max<std::size_t>(2, base.size() / 4) + 1;
  const auto consider = [&](std::string_view known, const std::string& wanted) {
    const std::size_t distance = edit_distance(wanted, known);
    if (distance >= least) return;
    least = distance;
    best = known;
  };
  for (const NumberedParameter& numbered : kNumbered) consider(numbered.name, base);
  return best.empty() ? best : fmt::format("{}{}", best, id);
}

Indexed::Outcome Indexed::set(const std::string& name, const std::string& value,
                              std::string& message) {
  const auto [base, id] = split(name);
  const NumberedParameter* numbered = find_numbered(base);
  if (numbered == nullptr) return Outcome::Unknown;
  if (id < 0) {
    message = fmt::format("the name must end with a node number, as in {}0", base);
    return Outcome::Bad;
  }
  if (id > kMaxNode) {
    message = fmt::format("the node number must be between 0 and {}", kMaxNode);
    return Outcome::Bad;
  }
  switch (numbered->part) {
  case Part::Backend: return set_backend(base, id, value, message);
  case Part::PerNode: return set_override(base, id, value, message);
  case Part::Pgweir: return set_pgweir(base, id, value, message);
  case Part::Retired: break;
  }
  // an empty one asks for nothing that is missing
  return value.empty() ? Outcome::Set : Outcome::Retired;
}

Indexed::Outcome Indexed::set_pgweir(const std::string& base, int id, const std::string& value,
                                     std::string& message) {
  PgweirConfig& pgweir = pgweirs_[id];
  if (base == "hostname") {
    pgweir.hostname = value;
    return Outcome::Set;
  }
  const auto port = parse_integer(value, "");
  if (!port || *port < 1 || *port > 65534) { // etcd needs the next one too
    message = fmt::format("\"{}\" is not a valid port (1 to 65534)", value);
    return Outcome::Bad;
  }
  (base == "wd_port" ? pgweir.wd_port : pgweir.pgpool_port) = *port;
  return Outcome::Set;
}

Indexed::Outcome Indexed::set_override(const std::string& base, int id, const std::string& value,
                                       std::string& message) {
  Config scratch;
  const Parameter* parameter = find_parameter(base);
  const Status status = set_parameter(scratch, *parameter, value);
  if (!status) {
    message = status.error().message;
    return Outcome::Bad;
  }
  if (const auto* text = std::get_if<std::string Config::*>(&parameter->field)) {
    overrides_[id][base] = scratch.*(*text);
  } else {
    overrides_[id][base] = scratch.*std::get<std::int64_t Config::*>(parameter->field);
  }
  return Outcome::Set;
}

Indexed::Outcome Indexed::set_flags(BackendConfig& node, const std::string& value,
                                    std::string& message) {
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
      message = fmt::format(
          "\"{}\" is not one of: ALLOW_TO_FAILOVER, DISALLOW_TO_FAILOVER, ALWAYS_PRIMARY", flag);
      return Outcome::Bad;
    }
  }
  return Outcome::Set;
}

Indexed::Outcome Indexed::set_backend(const std::string& base, int id, const std::string& value,
                                      std::string& message) {
  BackendConfig& node = nodes_[id];
  if (base == "backend_hostname") {
    node.hostname = value;
    hosts_.insert(id);
  } else if (base == "backend_data_directory") {
    node.data_directory = value;
  } else if (base == "backend_application_name") {
    node.application_name = value;
  } else if (base == "backend_port") {
    const auto port = parse_integer(value, "");
    if (!port || *port < 0 || *port > 65535) {
      message = fmt::format("\"{}\" is not a valid port (0 to 65535)", value);
      return Outcome::Bad;
    }
    node.port = *port;
  } else if (base == "backend_weight") {
    const auto weight = parse_real(value);
    if (!weight || *weight < 0 || *weight > 1e9) {
      message = fmt::format("\"{}\" is not a valid weight (a number from 0 to 1000000000)", value);
      return Outcome::Bad;
    }
    node.weight = *weight;
  } else if (base == "backend_promote_priority") {
    const auto priority = parse_integer(value, "");
    if (!priority || *priority < 0 || *priority > 1000000) {
      message = fmt::format("\"{}\" is not a valid priority (an integer from 0 to 1000000)", value);
      return Outcome::Bad;
    }
    node.promote_priority = *priority;
  } else {
    return set_flags(node, value, message);
  }
  return Outcome::Set;
}

void Indexed::apply(Config& config) const {
  if (!pgweirs_.empty())
    config.pgweirs.resize(static_cast<std::size_t>(pgweirs_.rbegin()->first) + 1);
  for (const auto& [id, pgweir] : pgweirs_) config.pgweirs[static_cast<std::size_t>(id)] = pgweir;
  if (!nodes_.empty()) config.backends.resize(static_cast<std::size_t>(nodes_.rbegin()->first) + 1);
  for (const auto& [id, node] : nodes_) config.backends[static_cast<std::size_t>(id)] = node;
  for (std::size_t id = 0; id < config.backends.size(); ++id) {
    BackendConfig& node = config.backends[id];
    const auto own = overrides_.find(static_cast<int>(id));
    const auto take = [&](const char* name, auto& into, const auto& fallback) {
      into = fallback;
      if (own == overrides_.end()) return;
      const auto it = own->second.find(name);
      if (it != own->second.end()) into = std::get<std::decay_t<decltype(into)>>(it->second);
    };
    take("connect_timeout", node.connect_timeout, config.connect_timeout);
    take("health_check_period", node.health_check_period, config.health_check_period);
    take("health_check_timeout", node.health_check_timeout, config.health_check_timeout);
    take("health_check_max_retries", node.health_check_max_retries,
         config.health_check_max_retries);
    take("health_check_retry_delay", node.health_check_retry_delay,
         config.health_check_retry_delay);
    take("health_check_user", node.health_check_user, config.health_check_user);
    take("health_check_password", node.health_check_password, config.health_check_password);
    take("health_check_database", node.health_check_database, config.health_check_database);
  }
}

} // namespace weir::config
