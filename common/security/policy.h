// What the security parameters mean together, and which combinations are errors. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"
#include "common/config/config.h"
#include "common/security/settings.h"

namespace weir::security {

std::string_view ssl_mode_name(SslMode mode);
SslMode client_ssl_mode(const config::Config& config);
SslMode server_ssl_mode(const config::Config& config);

// Where the CAs that verify servers come from.
enum class CaSource : std::uint8_t {
  None,   // servers are not verified
  File,   // server_tls_ca_file
  Shared, // ssl_ca_cert and ssl_ca_cert_dir
  System
};
CaSource server_ca_source(const config::Config& config);

bool uses_hba(const config::Config& config);

// Fails for the first setting that cannot be enforced or contradicts another.
Status check_policy(const config::Config& config);
// Settings that belong to a feature which is switched off, or that apply only in part.
std::vector<std::string> policy_warnings(const config::Config& config);

// "file:line: NAME: CAUSE", with the place that set the parameter NAME.
Error setting_error(const config::Config& config, const std::string& name, std::string_view cause);

} // namespace weir::security
