// The settings of every connection that pgweir or its tools open for themselves.
#pragma once

#include <cstdint>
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

// `sql` as a Query whose first statement sets search_path until the transaction ends, and returns
// no row. All of pgweir's own queries go through this, or through ServiceSession::query().
//
// ALTER SYSTEM is returned unchanged: it names no object, and cannot run in a transaction.
// A statement that is prepared, runs in a client's transaction or reads the session's search_path
// cannot use this. It must qualify every name, and write operators as OPERATOR(pg_catalog.=).
std::string with_safe_path(std::string_view sql,
                           ServiceSearchPath search_path = ServiceSearchPath::Catalog);

// Overrides whatever the server, database or role sets: a database's owner controls those defaults,
// and could otherwise run code as pgweir's role. A node may be a transaction pooler, so pgweir
// leaves state only in a session that it knows to be its own (rule 70). Pure.
//
//   send kOpeningQuery -> open() -> send its result, if any -> send each query()
class ServiceSession {
public:
  // Returns the server process, and whether a transaction must ask to write.
  static constexpr std::string_view kOpeningQuery =
      "SET TRANSACTION ISOLATION LEVEL READ COMMITTED; SELECT pg_catalog.pg_backend_pid(), "
      "CASE WHEN NOT pg_catalog.pg_is_in_recovery() "
      "THEN pg_catalog.current_setting('transaction_read_only') END";

  // Until open(), queries get only the search path.
  explicit ServiceSession(ServiceSearchPath search_path = ServiceSearchPath::Catalog)
      : search_path_(search_path) {}

  // `announced_pid` is from BackendKeyData, which a pooler makes up. The others are the columns of
  // kOpeningQuery. Returns a Query that must succeed before any other; empty behind a pooler.
  std::string open(const ServiceSettings& settings, std::int32_t announced_pid,
                   std::string_view pid, std::string_view read_only);
  // Prepared statements, locks and settings last from one transaction to the next.
  bool is_own() const { return is_own_; }
  // `sql` as a Query that begins with the settings of its transaction. These return no rows.
  std::string query(std::string_view sql) const;
  // How many statements that puts first, unless it returns `sql` unchanged.
  std::size_t leading_statements() const;

private:
  ServiceSearchPath search_path_;
  bool is_own_ = false;
  std::string local_settings_; // behind a pooler
};

} // namespace weir
