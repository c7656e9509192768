// Chooses the role and password of a connection that the parent or the watchdog opens.
#pragma once

#include <cstdint>
#include <memory>

#include "common/config/config.h"
#include "common/security/libpq_tls.h"
#include "common/shmem/views/node_view.h"

namespace weir::security {

struct ServiceCredentials {
  std::shared_ptr<const Settings> settings;
  std::shared_ptr<const LibpqTls> tls;
  TokenSource tokens{};
};

enum class ServiceRole : std::uint8_t {
  Monitor, // sr_check_user, else health_check_user
  Admin,   // recovery_user, else the same
  Health,  // health_check_user, else sr_check_user
};

// The user is empty if none is configured. `node` must be in both `config` and `view`.
ServiceLogin service_login(const config::Config& config, const shmem::NodeView& view, int node,
                           const ServiceCredentials& credentials, ServiceRole role);
// The same for a server that need not be a node. `address` is numeric or a socket directory.
ServiceLogin service_login(const config::Config& config, const config::BackendConfig& backend,
                           std::string_view address, const ServiceCredentials& credentials,
                           ServiceRole role);

} // namespace weir::security
