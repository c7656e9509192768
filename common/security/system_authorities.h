// The operating system's trusted CAs, found as OpenSSL finds them.
#pragma once

#include <vector>

#include "common/base/result.h"
#include "common/base/tls/pem.h"
#include "common/security/inputs.h"

namespace weir::security {

// The bundle that SSL_CERT_FILE names, followed by the other certificates in the directories of
// SSL_CERT_DIR. Both variables default to OpenSSL's locations. Fails if there is no certificate.
//
// The files are read here and not by OpenSSL, so that no handshake opens one, and so that libpq
// gets the same CAs in versions without sslrootcert=system.
Result<std::vector<PemFile>> system_authorities(Inputs& inputs);

// As `openssl rehash` names certificates: "5ed36f99.0".
bool is_hashed_certificate_name(std::string_view name);

} // namespace weir::security
