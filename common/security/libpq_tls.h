// The server TLS settings in libpq's terms, for health checks, failover, recovery and commands.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/base/server_identity.h"
#include "common/security/memory_file.h"
#include "common/security/service_password.h"
#include "common/security/settings.h"
#include "common/security/token_source.h"

namespace weir::security {

// libpq opens its files for every connection. It is given in-memory copies, so that a file which is
// damaged or half replaced on disk has no effect before a reload has accepted it.
class LibpqTls {
public:
  // Null if TLS for servers is off.
  static Result<std::shared_ptr<const LibpqTls>> create(const Settings& settings);
  // Keyword and value. The paths are valid as long as this object lives.
  const std::map<std::string, std::string>& parameters() const { return parameters_; }

private:
  Status add_file(const std::string& keyword, const std::vector<PemFile>& sources,
                  std::string_view label);

  std::map<std::string, std::string> parameters_;
  std::vector<MemoryFile> files_;
};

// A connection of pgweir's own to a server.
struct ServiceLogin {
  std::string address; // numeric, or the directory of the Unix socket
  int port = 0;
  std::string user;
  std::string password; // clear text; empty: none is sent
  std::string database;
  std::string host;                    // as configured, for SNI and verify-full
  std::shared_ptr<const LibpqTls> tls; // null: no TLS
  TokenSource tokens{};                // if set, a token replaces `password`
  bool discovered = false;      // the operator has not named this server; see password_request.h
  ServerId server = 0;          // that the address led to at its last health check
  std::string md5_hash{};       // answers a server that requests md5; see password_request.h
  std::string password_error{}; // why the stored password cannot be used
};

inline void use_password(ServiceLogin& login, auth::ServicePassword password) {
  login.password = std::move(password.clear_text);
  login.md5_hash = std::move(password.md5_hash);
}

// For PQconnectStart(). It contains secrets. LOGIN.tls must live until the connection is
// established.
std::string service_conninfo(const ServiceLogin& login);

// Sets PGSSLMODE, PGSSLROOTCERT and the like for the commands that this process runs. A variable
// that was set when pgweir started is left alone. Not thread-safe.
void export_libpq_environment(const Settings& settings);

} // namespace weir::security
