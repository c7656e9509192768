#include "child/login/auth_policy.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/sqlstate.h"

namespace weir::child {
namespace {

std::unexpected<Error> unauthorized(std::string message, std::string detail,
                                    std::string hint = {}) {
  return fail(make_fatal(sqlstate::kInvalidAuthorization, std::move(message), std::move(detail),
                         std::move(hint)));
}

auth::HbaRule rule_of_auth_type(AuthType type, const security::Settings& settings) {
  using enum auth::HbaMethod;
  auth::HbaRule rule;
  switch (type) {
  case AuthType::Any:
  case AuthType::Trust: rule.method = Trust; break;
  case AuthType::Plain: rule.method = Password; break;
  case AuthType::Md5: rule.method = Md5; break;
  case AuthType::Scram: rule.method = ScramSha256; break;
  case AuthType::Cert: rule.method = Cert; break;
  case AuthType::Ldap: rule.method = Ldap; break;
  case AuthType::Pam: rule.method = Pam; break;
  case AuthType::Unset:
  case AuthType::Hba: rule.method = Reject; break;
  }
  if (rule.method == Cert) rule.client_cert = auth::ClientCert::VerifyFull;
  if (settings.ldap) rule.ldap = *settings.ldap;
  return rule;
}

} // namespace

Result<std::optional<auth::HbaRule>> select_auth_rule(const config::Config& config, AuthType type,
                                                      const security::Settings& settings,
                                                      const ClientIdentity& client, bool tls,
                                                      const auth::HostNetworks& hosts) {
  if (settings.client_tls.required() && !tls && !client.is_local())
    return unauthorized("SSL required",
                        "client_tls_sslmode does not allow unencrypted connections.");
  if (!settings.hba) {
    if (type == AuthType::Unset) return std::nullopt;
    return rule_of_auth_type(type, settings);
  }
  const bool physical = client.key.replication == "true";
  const std::string_view address = client.is_local() ? std::string_view() : client.peer;
  const auth::HbaRule* rule =
      settings.hba->match({address, tls, client.database, client.user, physical}, hosts);
  if (rule != nullptr && rule->method != auth::HbaMethod::Reject) return *rule;
  const std::string who =
      fmt::format("host \"{}\", user \"{}\", database \"{}\", SSL {}", client.peer, client.user,
                  physical ? "replication" : client.database, tls ? "on" : "off");
  // Scripts match the messages of the program whose parameter is in use.
  const char* message = config.enable_pool_hba ? "client authentication failed"
                        : rule != nullptr      ? "login rejected"
                                               : "no authentication method is found";
  if (rule == nullptr) return unauthorized(message, "no pool_hba.conf entry for " + who);
  return unauthorized(
      message, "pool_hba.conf rejects connection for " + who,
      rule->unenforceable
          ? fmt::format("pgweir cannot enforce the HBA rule in line {}.", rule->line)
          : "");
}

Status check_client_certificate(const auth::HbaRule& rule, const auth::IdentMaps& maps,
                                const std::optional<PeerCertificate>& certificate,
                                const std::string& user, bool match_dns_names) {
  if (rule.client_cert == auth::ClientCert::Off) return {};
  const auto refuse = [&](std::string detail) {
    return unauthorized(fmt::format("certificate authentication failed for user \"{}\"", user),
                        std::move(detail));
  };
  if (!certificate) return refuse("TLS client certificate required.");
  if (rule.client_cert == auth::ClientCert::VerifyCa) return {};
  const auto allowed = [&](const std::string& name) {
    return !name.empty() && maps.allows(rule.map, name, user);
  };
  const bool by_subject = rule.client_name == auth::ClientName::DistinguishedName;
  const std::string& name = by_subject ? certificate->subject : certificate->common_name;
  if (allowed(name)) return {};
  if (match_dns_names && !by_subject && std::ranges::any_of(certificate->dns_names, allowed))
    return {};
  return refuse(
      fmt::format("TLS certificate name mismatch: \"{}\" may not log in as this user.", name));
}

auth::Method password_exchange(auth::HbaMethod method, const std::optional<auth::Secret>& secret,
                               bool mostly_scram) {
  if (method == auth::HbaMethod::Password) return auth::Method::Cleartext;
  const bool verifier = secret ? secret->kind() == auth::Secret::Kind::Scram : mostly_scram;
  return method == auth::HbaMethod::Md5 && !verifier ? auth::Method::Md5
                                                     : auth::Method::ScramSha256;
}

bool trust_needs_known_user(const config::Config& config, AuthType type, bool has_auth_query) {
  const bool has_file = !config.pool_passwd.empty() && config.sources.contains("pool_passwd");
  return !config.enable_pool_hba && type != AuthType::Any && (has_file || has_auth_query);
}

Error no_password_for_server(const std::string& user) {
  return make_fatal(sqlstate::kInvalidPassword,
                    fmt::format("cannot log in to the server as user \"{}\"", user),
                    "The server requires a password, and pgweir has none for this user.",
                    "Add the password to pool_passwd, or use a password method for this client.");
}

bool is_administrator(const config::Config& config, const std::string& user) {
  return std::ranges::count(config.admin_users, user) > 0;
}

Result<ConsoleAccess> console_access(const config::Config& config, AuthType type,
                                     const std::string& user) {
  if (is_administrator(config, user)) return ConsoleAccess::Admin;
  if (std::ranges::count(config.stats_users, user) > 0 || type == AuthType::Any)
    return ConsoleAccess::Stats;
  return unauthorized("not allowed",
                      fmt::format("User \"{}\" may not use the admin console.", user),
                      "Add the user to admin_users or stats_users.");
}

} // namespace weir::child
