// A blocking server connection for the commands init and doctor.
#pragma once

#include <map>

#include "common/base/service_settings.h"
#include "common/pgclient/server_query.h"

namespace weir::cli {

// As an SQL identifier, or a field of a password file.
std::string double_quoted(std::string_view text);

class SetupConnection {
public:
  // `overrides` are libpq keywords that take precedence over `conninfo`.
  explicit SetupConnection(const std::string& conninfo,
                           const std::map<std::string, std::string>& overrides = {},
                           ServiceSearchPath search_path = ServiceSearchPath::Catalog);

  bool ok() const { return PQstatus(get()) == CONNECTION_OK && set_up_; }
  // libpq's last message, on one line.
  std::string error() const;
  // The rows, or the server's error.
  Result<SqlRows> rows(const std::string& sql, const char* parameter = nullptr) const;
  // Runs any number of statements.
  Status run(const std::string& sql) const;
  // The first cell, or the server's error. Empty for NULL and for a result without rows.
  Result<std::string> value(const std::string& sql) const;
  // The system identifier, which a primary and its standbys share.
  Result<std::string> cluster() const;
  Result<bool> is_standby() const;
  // Calls the function with which causal reads sample a standby, or a primary.
  Status test_wal_position(bool standby) const;
  PGconn* get() const { return connection_.get(); }

private:
  std::unique_ptr<PGconn, void (*)(PGconn*)> connection_{nullptr, PQfinish};
  bool set_up_ = false; // service_settings_sql() has succeeded
};

} // namespace weir::cli
