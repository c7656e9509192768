// LDAP authentication with PostgreSQL's options: simple bind, or search and bind.
#pragma once

#include <chrono>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/result.h"

namespace weir::auth {

struct LdapOptions {
  enum class Scope { Base, OneLevel, Subtree }; // numbered as in RFC 4511 and libldap

  std::vector<std::string> urls; // "ldap[s]://host:port", tried in order
  bool start_tls = false;
  std::string ca_file; // ldapcacert; empty: TLS_CACERT of ldap.conf

  // Simple bind, if base_dn is empty: the DN is prefix + user + suffix.
  std::string prefix;
  std::string suffix;

  // Search and bind.
  std::string base_dn;
  std::string bind_dn; // empty: the search is anonymous
  std::string bind_password;
  std::string search_filter; // contains $username
  Scope scope = Scope::Subtree;

  // Pgpool-II's option: log in to PostgreSQL with the password that the client sent.
  bool backend_use_passwd = false;

  bool operator==(const LdapOptions&) const = default;
};

using AuthOptions = std::vector<std::pair<std::string, std::string>>; // name, value

// Validates the options of an ldap rule. An error never contains a value.
Result<LdapOptions> make_ldap_options(const AuthOptions& options);
// The same for auth_ldap_options: name=value pairs, quoted as in an HBA file.
Result<LdapOptions> parse_ldap_options(std::string_view text);

// Blocks for at most `timeout`, plus host name resolution. Thread-safe; SIGPIPE must be ignored or
// blocked. TLS certificates are always verified. The error is meant for the log, not the client:
// 28P01 if the credentials are wrong, 08006 if the directory could not be queried.
Status check_ldap(const LdapOptions& options, const std::string& user, const std::string& password,
                  std::chrono::milliseconds timeout);

} // namespace weir::auth
