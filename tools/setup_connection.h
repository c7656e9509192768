// A command's connection to a server, with the settings of pgweir's own connections.
#pragma once

#include <map>

#include "common/base/service_settings.h"
#include "common/pgclient/server_query.h"
#include "health/probe.h"

namespace weir::tools {

class SetupConnection : public BlockingConnection {
public:
  explicit SetupConnection(const std::string& conninfo,
                           const std::map<std::string, std::string>& overrides = {},
                           ServiceSearchPath search_path = ServiceSearchPath::Catalog);
  SetupConnection(BlockingConnection connection, ServiceSearchPath search_path);

  bool ok() const { return is_connected() && set_up_; }
  // The rows, or the server's error.
  Result<SqlRows> rows(const std::string& sql, const char* parameter = nullptr) const;
  // Runs any number of statements.
  Status run(const std::string& sql) const;
  // The first cell, or the server's error. Empty for NULL and for a result without rows.
  Result<std::string> value(const std::string& sql) const;
  // The same, and empty for an error.
  std::string text(const std::string& sql) const { return value(sql).value_or(""); }
  // The system identifier, which a primary and its standbys share.
  Result<std::string> cluster() const;
  Result<bool> is_standby() const;
  // Calls the function with which causal reads sample a standby, or a primary.
  Status test_wal_position(bool standby) const;
  // What pgweir's health check would find on this connection.
  health::ProbeAnswer health_check(bool standby) const;

private:
  Result<SqlRows> rows_in(const LibpqResult& result) const;

  ServiceSession session_;
  bool set_up_ = false; // the session is open
};

} // namespace weir::tools
