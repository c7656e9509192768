// The part of the new program's check that needs the servers.
#pragma once

#include "common/base/result.h"
#include "common/pgclient/service_login.h"
#include "upgrade/generation.h"

namespace weir::upgrade {

// A new program learns the roles anew, and so does an old one that it returns to. So each node
// whose role the running health check has read must accept a login with the new settings. Blocks.
Status check_node_logins(const std::vector<NodeState>& nodes, const config::Config& config,
                         const security::ServiceCredentials& credentials);

} // namespace weir::upgrade
