// Host-based authentication: pool_hba.conf and auth_hba_file, in the syntax of pg_hba.conf.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/auth/ip_network.h"
#include "common/auth/ldap.h"
#include "common/auth/rule_files.h"
#include "common/base/result.h"
#include "common/config/loader.h"

namespace re2 {
class RE2;
}

namespace weir::auth {

enum class HbaMethod { Trust, Reject, Password, Md5, ScramSha256, Cert, Peer, Ldap, Pam };
// As written in the file, such as "scram-sha-256".
std::string_view hba_method_name(HbaMethod method);

// VerifyCa requires a verified certificate. VerifyFull also requires its name to match the user.
enum class ClientCert { Off, VerifyCa, VerifyFull };
enum class ClientName { CommonName, DistinguishedName };

// How a matching client must authenticate.
struct HbaRule {
  std::string file;
  int line = 0;
  HbaMethod method = HbaMethod::Reject;
  std::string map;                          // ident map; empty: the names must be equal
  ClientCert client_cert = ClientCert::Off; // always VerifyFull with the cert method
  ClientName client_name = ClientName::CommonName;
  std::string pam_service; // empty: the caller's default
  LdapOptions ldap;
  bool unenforceable = false; // the method is Reject, because pgweir cannot apply the line
};

struct HbaClient {
  std::string_view address; // numeric, without a port; empty for a Unix socket
  bool tls = false;
  std::string_view database;
  std::string_view user;
  bool physical_replication = false; // matches only the database keyword "replication"
};

// The database or user field of a line.
struct HbaNames {
  bool all = false;
  bool same_user = false;
  bool replication = false;
  bool has_unknown = false;       // it may cover further names, such as the members of +group
  std::vector<std::string> names; // sorted
  std::vector<std::shared_ptr<const re2::RE2>> patterns;
};

// One line: its conditions and its rule.
struct HbaEntry {
  enum class Type { Local, Host, HostSsl, HostNoSsl, HostGssEnc };

  Type type = Type::Local;
  HbaNames databases;
  HbaNames users;
  bool any_address = false;
  std::string host;                // a host name, samehost or samenet; empty for a numeric address
  std::vector<IpNetwork> networks; // of a `host`: as it was resolved when the file was read
  bool address_unknown = false;    // a client at these addresses may or may not be meant
  bool unresolved = false;         // the name server gave no answer for `host`
  HbaRule rule;
  HbaRule refusal; // applies if the result depends on whether the line matches, and that is unknown
};

// Later answers for HbaEntry::host.
using HostNetworks = std::map<std::string, std::vector<IpNetwork>>;

struct Hba {
  std::vector<HbaEntry> entries;
  std::vector<std::string> warnings;    // "file:line: cause"
  std::vector<std::string> faults = {}; // the errors that were tolerated

  // The first matching rule, or null: the client must be refused. A line that might match refuses
  // the client, unless its method is trust or equals that of the rule that does match. Does no I/O.
  const HbaRule* match(const HbaClient& client, const HostNetworks& hosts = {}) const;
};

using ResolveNetworks = std::function<Result<std::vector<IpNetwork>>(const std::string& name)>;

// Fails at the first malformed line, with the message "file:line: cause", and for a file without
// rules. A line that cannot be enforced is a warning. Included files are relative to the including
// file. Host names, samehost and samenet are resolved here, not at login.
Result<Hba> parse_hba(const std::string& path, const config::ReadFile& read,
                      const ResolveNetworks& resolve = resolve_networks,
                      const RuleFileOptions& options = {});

} // namespace weir::auth
