// Translates the TLS parameters into TlsOptions, with the content of the files that they name.
#pragma once

#include "common/base/result.h"
#include "common/base/tls/tls_context.h"
#include "common/config/config.h"
#include "common/security/inputs.h"

namespace weir::security {

Result<TlsOptions> client_tls_options(const config::Config& config, Inputs& inputs);
Result<TlsOptions> server_tls_options(const config::Config& config, Inputs& inputs);

// Whether a private key that CONFIG uses is encrypted.
bool needs_passphrase(const config::Config& config, Inputs& inputs);

} // namespace weir::security
