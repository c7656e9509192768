// The fixes that "pgweir doctor" prints for a server's errors, and its verdict. Pure.
#pragma once

#include <string>
#include <string_view>

#include "common/base/result.h"
#include "common/config/config.h"
#include "tools/doctor/doctor_takeover.h"

namespace weir::tools {

// For libpq's message about a failed login as `user`.
std::string login_fix(std::string_view error, const std::string& user);

// For a server that refuses a login without TLS, and offers one with it.
inline constexpr const char* kTlsOnlyFix =
    "the server accepts only TLS: set server_tls_sslmode = verify-full, and server_tls_ca_file "
    "unless a public CA has signed its certificate. server_tls_sslmode = require encrypts without "
    "verifying";

inline constexpr const char* kTokenCommandFix =
    "run the command as pgweir's user, with PGWEIR_SERVER_HOST, PGWEIR_SERVER_PORT and "
    "PGWEIR_SERVER_USER set, to see its error";
inline constexpr const char* kRejectedTokenFix =
    "the password came from server_password_command. Correct the command, let that role log in "
    "with tokens, or list only the roles that use tokens in server_password_users";

// For the error of auth_query in `database`.
std::string auth_query_fix(const Error& error, const std::string& database,
                           config::Dialect dialect);

// A warning if reads can miss the writes of other proxies that the configuration shows.
// Otherwise empty.
std::string stale_reads_warning(const config::Config& config);

// Whether pgweir requests clear-text passwords on an unencrypted listener that is not local.
bool exposes_passwords(const config::Config& config);

// For a command that the operator will copy. It has quotes only if it needs them.
std::string shell_word(const std::string& text);

// `outlook` says what would happen if the primary failed, or is empty.
std::string verdict(int problems, const std::string& outlook,
                    const std::optional<Predecessor>& running);

} // namespace weir::tools
