#include "upgrade/node_logins.h"

#include <fmt/format.h>

#include "common/config/topology.h"
#include "common/pgclient/libpq.h"

namespace weir::upgrade {
namespace {

std::optional<config::BackendConfig> backend_of(const NodeState& node,
                                                const config::Config& config) {
  const auto listed = std::ranges::find_if(config.backends, [&](const config::BackendConfig& one) {
    return one.hostname == node.hostname && one.port == node.port;
  });
  if (listed != config.backends.end()) return *listed;
  if (!config::wants_discovery(config)) return std::nullopt;
  config::BackendConfig found =
      config.backends.empty() ? config::BackendConfig() : config.backends.front();
  found.hostname = node.hostname;
  found.port = node.port;
  found.discovered = true;
  return found;
}

} // namespace

Status check_node_logins(const std::vector<NodeState>& nodes, const config::Config& config,
                         const security::ServiceCredentials& credentials) {
  for (const NodeState& node : nodes) {
    const std::optional<config::BackendConfig> backend = backend_of(node, config);
    if (!backend && node.is_primary)
      return invalid_setting(
          fmt::format("the configuration lacks the primary, {}:{}", node.hostname, node.port),
          "To replace it, reload first.");
    // Only the running instance has the results of a password command.
    if (!backend || !node.is_checked || !config.server_password_command.empty()) continue;
    const security::ServiceLogin login = security::service_login(
        config, *backend, node.address, credentials, security::ServiceRole::Health);
    if (login.user.empty()) continue;
    const BlockingConnection connection(login, security::service_conninfo(login));
    if (!connection.is_connected())
      return invalid_setting(
          fmt::format("the new program's health check cannot log in to {}:{}: {}", node.hostname,
                      node.port, connection.brief_error()));
  }
  return {};
}

} // namespace weir::upgrade
