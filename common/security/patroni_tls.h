// Reads the certificates for Patroni's REST API.
#pragma once

#include "common/config/config.h"
#include "common/security/inputs.h"
#include "common/security/settings.h"

namespace weir::security {

Result<PatroniTls> read_patroni_tls(const config::Config& config, Inputs& inputs);

} // namespace weir::security
