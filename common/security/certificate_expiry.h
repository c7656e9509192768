// When the certificate files of a configuration expire, for the metrics and for doctor.
#pragma once

#include <libpq-fe.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/config/config.h"
#include "common/security/inputs.h"
#include "common/security/settings.h"

namespace weir::security {

// The chain that a server presents. Its `file` is the server's host and port.
inline constexpr std::string_view kNodeCertificate = "node";

struct CertificateExpiry {
  // client_tls, client_ca, server_tls, server_ca, ldap_ca, etcd_tls, etcd_ca or kNodeCertificate
  std::string_view kind;
  std::string file;
  std::int64_t expires_at = 0; // seconds since the epoch

  bool has_expired(std::int64_t now) const { return expires_at <= now; }
  bool needs_renewal(std::int64_t now) const;
  // "a certificate in FILE expires in 3 days", or "has expired".
  std::string warning(std::int64_t now) const;
  std::string_view fix() const;
};

// One entry for each kind and file that a reload reads. A chain expires with its first certificate
// to expire. So does a CA file, except that expired CAs count only if it has no other, because
// bundles keep retired ones. The system's CAs are left out.
std::vector<CertificateExpiry> certificate_expiries(const config::Config& config,
                                                    const Settings& settings, Inputs& inputs,
                                                    std::int64_t now);
// When the chain that the server has presented expires. 0 if the connection does not verify it,
// because an expiry then has no effect.
std::int64_t server_certificate_end(PGconn* connection);
// The same for an external etcd, whose files are read only at startup.
std::vector<CertificateExpiry> etcd_certificate_expiries(const config::Config& config,
                                                         std::int64_t now);

} // namespace weir::security
