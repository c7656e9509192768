// The settings of every connection that pgweir or its tools open for themselves.
#pragma once

#include <string>
#include <string_view>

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

// `sql` as a Query whose first statement sets search_path until the transaction ends, and returns
// no row. All of pgweir's own queries go through this, also after service_settings_sql(): a pooler
// in front of the server may run each transaction on another connection. It leaves nothing there.
//
// ALTER SYSTEM is returned unchanged: it names no object, and cannot run in a transaction.
// A statement that is prepared, runs in a client's transaction or reads the session's search_path
// cannot use this. It must qualify every name, and write operators as OPERATOR(pg_catalog.=).
std::string with_safe_path(std::string_view sql,
                           ServiceSearchPath search_path = ServiceSearchPath::Catalog);
// The same as a statement of its own, for the extended protocol. It lasts until the next Sync.
std::string safe_path_statement(ServiceSearchPath search_path);

} // namespace weir
