// The decisions of client authentication. Pure; errors are FATAL and meant for the client.
#pragma once

#include <optional>

#include "child/login/login_result.h"
#include "common/auth/client_auth.h"
#include "common/security/settings.h"

namespace weir::child {

using config::AuthType;

// The rule from the HBA file or auth_type. Nothing if neither is configured: the client is then
// asked for what the server asks of pgweir.
Result<std::optional<auth::HbaRule>> select_auth_rule(const config::Config& config, AuthType type,
                                                      const security::Settings& settings,
                                                      const ClientIdentity& client, bool tls,
                                                      const auth::HostNetworks& hosts = {});

// Applies the rule's clientcert option. `certificate` is the client's, if it was verified. Its DNS
// names identify the user only with `match_dns_names`.
Status check_client_certificate(const auth::HbaRule& rule, const auth::IdentMaps& maps,
                                const std::optional<PeerCertificate>& certificate,
                                const std::string& user, bool match_dns_names);

// The exchange for the password, md5 or scram-sha-256 method. Under md5 it depends on the kind of
// secret, so an unknown user gets the exchange that most users get.
auth::Method password_exchange(auth::HbaMethod method, const std::optional<auth::Secret>& secret,
                               bool mostly_scram);

// As in PgBouncer, trust under auth_type admits only known users, if there is a list of them.
bool trust_needs_known_user(const config::Config& config, AuthType type, bool has_auth_query);

Error no_password_for_server(const std::string& user);

// Whether `user` is in admin_users.
bool is_administrator(const config::Config& config, const std::string& user);
Result<ConsoleAccess> console_access(const config::Config& config, AuthType type,
                                     const std::string& user);

} // namespace weir::child
