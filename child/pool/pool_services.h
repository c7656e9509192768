// The components that the connection pool uses. They outlive it.
#pragma once

#include "child/backend/access_cache.h"
#include "child/backend/backend_services.h"
#include "child/backend/detached_cancels.h"
#include "child/runtime/shared_rows.h"
#include "child/runtime/siblings.h"
#include "child/servers/login_cache.h"

namespace weir::child {

class RoleFinder;

struct PoolServices : BackendServices {
  SharedRows& rows;
  LoginCache& logins;
  AccessCache& access;
  Siblings& siblings;
  RoleFinder& roles;
  UsageCounts& usage;
};

} // namespace weir::child
