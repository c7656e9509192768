// Everything that the security parameters refer to, loaded and validated. Immutable: a reload
// creates a new object, and connections keep the one that they started with.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/auth/hba.h"
#include "common/auth/ident.h"
#include "common/auth/ldap.h"
#include "common/auth/password_file.h"
#include "common/base/tls/tls_context.h"

namespace weir::security {

enum class SslMode : std::uint8_t { Disable, Allow, Prefer, Require, VerifyCa, VerifyFull };

// TLS towards clients or towards servers. It never applies to Unix sockets.
struct TlsSide {
  SslMode mode = SslMode::Disable;
  std::shared_ptr<const TlsContext> context; // null if and only if the mode is Disable

  bool enabled() const { return mode != SslMode::Disable; }
  // Plain TCP connections must be refused. The context enforces everything else.
  bool required() const { return mode >= SslMode::Require; }
};

// Texts in PEM. All are empty unless patroni_urls has an https address.
struct PatroniTls {
  std::string authority;
  std::string certificate;
  std::string key;
  bool operator==(const PatroniTls&) const = default;
};

struct Settings {
  TlsSide client_tls;
  TlsSide server_tls;
  TlsOptions server_tls_options;
  PatroniTls patroni_tls;

  std::optional<auth::Hba> hba; // with enable_pool_hba = on or auth_type = hba
  auth::IdentMaps ident;
  auth::PasswordFile passwords;
  std::optional<auth::LdapOptions> ldap; // with auth_type = ldap
  std::string password_key;              // decrypts AES secrets
  std::string pcp_users;                 // the text of pcp.conf

  std::vector<std::string> warnings; // the parent logs them
};

// Whether server connections opened under A should be retired under B: the mode, an option or the
// content of a file differs.
inline bool server_tls_differs(const Settings& a, const Settings& b) {
  return a.server_tls.mode != b.server_tls.mode || a.server_tls_options != b.server_tls_options;
}

} // namespace weir::security
