// Debian's slapd on 127.0.0.1, with StartTLS and ldaps.
#pragma once

#include <map>
#include <string>

#include "test/support/scoped_folder.h"

namespace weir::test {

// Each user is uid=NAME,dc=example,dc=com with the surname "staff". Anonymous clients may search.
// Like Active Directory, the server accepts an empty password as an anonymous bind.
class LdapServer {
public:
  // Returns when the server accepts connections; throws if it does not start.
  explicit LdapServer(const std::map<std::string, std::string>& passwords);

  int port() const { return port_; }
  int ldaps_port() const { return ldaps_port_; }
  // The server's self-signed certificate, valid for 127.0.0.1.
  std::string ca_file() const { return folder_.path("server.crt"); }
  // Options for an HBA rule or auth_ldap_options.
  std::string simple_bind_options() const;
  std::string search_options() const;

  // Connections are still accepted, but never answered.
  void freeze() const;
  void stop() { process_.kill_and_reap(); }

private:
  ScopedFolder folder_{"ldap"};
  int port_ = reserve_port();
  int ldaps_port_ = reserve_port();
  ChildProcess process_;
};

} // namespace weir::test
