// Opens a connection of pgweir's own to the primary (rule 23 of the session rules): as
// sr_check_user or, without one, as health_check_user; outside of all pools.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "child/backend/backend.h"
#include "child/backend/backend_login.h"
#include "child/backend/backend_services.h"

namespace weir::child {

struct ServiceConnection {
  std::unique_ptr<Backend> backend;
  std::unique_ptr<BackendLogin> login; // while it logs in
};

enum class ServiceOpening {
  Begun,
  NoPrimary,
  NoUser,      // none is configured
  BadPassword, // the configured one cannot be used: the log tells why
};

// PARAMETERS: of the startup packet, beside application_name. DONE is told as BackendLogin does;
// only where this has Begun.
ServiceOpening open_service_connection(const BackendServices& services, int node,
                                       const std::string& database,
                                       std::vector<std::pair<std::string, std::string>> parameters,
                                       ServiceConnection& connection, BackendLogin::Done done);

} // namespace weir::child
