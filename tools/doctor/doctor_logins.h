// The checks of "pgweir doctor" that log in: as pgweir's own roles, and to the servers of
// [databases] entries with host=.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "common/config/database_route.h"
#include "common/config/effective.h"
#include "common/pgclient/service_login.h"
#include "tools/doctor/doctor_connector.h"
#include "tools/doctor/doctor_report.h"
#include "tools/setup_connection.h"

namespace weir::tools {

class DoctorLogins {
public:
  DoctorLogins(const config::Config& config, const security::ServiceCredentials& credentials,
               DoctorConnector& connector, DoctorReport& report)
      : config_(config), credentials_(credentials), connector_(connector), report_(report) {}

  // Reports the result, once for each login. `label` names the node or the entry. With
  // `has_verifier`, a server that asks for the password is only a warning: pgweir's children
  // may be able to use a SCRAM verifier, but libpq cannot.
  std::optional<SetupConnection>
  connect(const std::string& label, const security::ServiceLogin& login, bool has_verifier = false);
  // Runs the lookup on the server of `login`, in the database `login.database`.
  void check_auth_query(const std::string& label, security::ServiceLogin login,
                        const config::EffectiveAuthQuery& lookup);
  // Reports whether the server accepts connections, once for each server. It needs no role.
  bool answers(const std::string& label, const security::ServiceLogin& login);
  // As a user of the password file, if one of the first few works. Reports nothing. The server must
  // have answered. Puts that user and password into `login`.
  std::optional<SetupConnection> connect_as_client(security::ServiceLogin& login);
  // Each server must answer. Also tests an entry's forced user, its catalog and its password
  // lookup.
  void check_direct_entries();
  // Runs server_password_command for one of its users, unless connect() has done so. Call it last.
  void check_token_command();

private:
  security::ServiceLogin login_to(const config::DatabaseRoute& route,
                                  const std::string& host) const;
  std::optional<security::ServiceLogin> first_server() const;
  bool resolves(const std::string& label, const std::string& host);
  std::optional<SetupConnection> connect_as_forced_user(const std::string& label,
                                                        security::ServiceLogin login,
                                                        const config::DatabaseRoute& route);
  void check_entry_login(const std::string& entry, const config::DatabaseRoute& route,
                         security::ServiceLogin login, bool checks_catalog);
  void check_entry_lookup(const std::string& entry);
  // Also puts the password of `secret` into `login`.
  std::optional<SetupConnection>
  connect_with(const std::string& label, security::ServiceLogin& login, const auth::Secret* secret);

  const config::Config& config_;
  const security::ServiceCredentials& credentials_;
  DoctorConnector& connector_;
  DoctorReport& report_;
  std::set<std::string> reported_; // logins
  std::set<std::string> tested_lookups_;
  std::map<std::string, bool> answers_; // by host and port
  bool token_tested_ = false;
};

} // namespace weir::tools
