// The settings of every connection that pgweir or its tools open for themselves.
#pragma once

#include <string>

#include "common/base/clock.h"

namespace weir {

enum class ServiceSearchPath {
  Catalog, // only pg_catalog
  // pg_catalog, then the path that the role or database sets. Only for SQL that an administrator
  // wrote and that does not run without it.
  OfRole,
};

struct ServiceSettings {
  int server_version = 0;           // as server_version_num; 0 if unknown
  Milliseconds statement_timeout{}; // 0: none
  ServiceSearchPath search_path = ServiceSearchPath::Catalog;
};

// One Query that overrides whatever the server, database or role sets. It must be the first on the
// connection, and nothing else may be sent unless it has succeeded: a database's owner controls
// those defaults, and could otherwise run code as pgweir's role.
std::string service_settings_sql(const ServiceSettings& settings);

} // namespace weir
