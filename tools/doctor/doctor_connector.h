// Opens the connections of "pgweir doctor" as pgweir would: host names go through pgweir's
// resolver, which can disagree with libpq's. It prints nothing.
#pragma once

#include <map>
#include <string>
#include <tuple>

#include "common/base/io/host_lookup.h"
#include "common/config/config.h"
#include "common/security/libpq_tls.h"
#include "tools/setup_connection.h"

namespace weir::tools {

// In each call, `login.address` is the host as it is configured.
class DoctorConnector {
public:
  explicit DoctorConnector(const config::Config& config) : config_(config) {}

  // Each name is looked up once. The other methods need a host that resolves.
  const Result<Addresses>& resolve(const std::string& host);
  // The result of server_password_command, which runs once for each server and user. Null if the
  // login does not use it.
  const Result<std::string>* token(const security::ServiceLogin& login);
  // Tries the addresses in order. A token replaces the password.
  std::string conninfo(const security::ServiceLogin& login);
  SetupConnection connect(const security::ServiceLogin& login,
                          ServiceSearchPath search_path = ServiceSearchPath::Catalog);

  // Whether the server refuses `login` without TLS, and admits it or asks for its password with
  // TLS. Always false if TLS is configured. No password is sent.
  bool needs_tls(security::ServiceLogin login);

  struct Servers {
    int primaries = 0;
    int standbys = 0;
  };
  // The distinct servers that several new connections reach. Zero if they cannot be told apart.
  Servers servers_behind(const security::ServiceLogin& login);

private:
  std::string conninfo_at(security::ServiceLogin login, const Addresses& addresses);

  const config::Config& config_;
  std::map<std::string, Result<Addresses>> resolved_;
  std::map<std::tuple<std::string, int, std::string>, Result<std::string>> tokens_;
};

} // namespace weir::tools
