#include "common/security/policy.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "common/base/sqlstate.h"
#include "common/config/pgbouncer.h"

namespace weir::security {
namespace {

using config::Config;

constexpr std::array<std::string_view, 6> kSslModeNames{"disable", "allow",     "prefer",
                                                        "require", "verify-ca", "verify-full"};

constexpr std::string_view kSystemCaFile = "system";

// The configuration loader has checked NAME.
SslMode ssl_mode_named(std::string_view name) {
  return static_cast<SslMode>(std::find(kSslModeNames.begin(), kSslModeNames.end(), name) -
                              kSslModeNames.begin());
}

// The first parameter with PREFIX, other than a mode, that differs from its default; else empty.
std::string first_changed(const Config& config, std::string_view prefix) {
  for (const config::Parameter& parameter : config::parameters()) {
    if (parameter.name == "ssl_cert_match_dns_names")
      continue; // its default depends on the dialect
    if (parameter.name.starts_with(prefix) && !parameter.name.ends_with("_sslmode") &&
        config.sources.contains(std::string(parameter.name)) &&
        config::show_parameter(config, parameter) != parameter.default_text)
      return std::string(parameter.name);
  }
  return {};
}

bool has_shared_ca(const Config& config) {
  return !config.ssl_ca_cert.empty() || !config.ssl_ca_cert_dir.empty();
}

struct Conflict {
  bool present;
  std::string parameter;
  std::string_view cause;
};

std::vector<Conflict> client_tls_conflicts(const Config& config) {
  const SslMode mode = client_ssl_mode(config);
  const bool on = mode != SslMode::Disable;
  const bool has_ca = has_shared_ca(config) || !config.client_tls_ca_file.empty();
  const std::string changed = first_changed(config, "client_tls");
  const bool decided = !config.client_tls_sslmode.empty() || config.sources.contains("ssl");
  return {
      {on && (config.ssl_cert.empty() || config.ssl_key.empty()),
       config.client_tls_sslmode.empty() ? "ssl" : "client_tls_sslmode",
       "TLS for clients requires ssl_cert and ssl_key (client_tls_cert_file and client_tls_key_file)"},
      {mode >= SslMode::VerifyCa && !has_ca, "client_tls_sslmode",
       "verifying clients requires client_tls_ca_file or ssl_ca_cert"},
      {on && !config.ssl_crl_file.empty() && !has_ca, "ssl_crl_file",
       "requires client_tls_ca_file or ssl_ca_cert"},
      {!on && !decided && !changed.empty(), changed, "requires client_tls_sslmode or ssl = on"},
      {config.auth_type == "cert" && !(on && has_ca), "auth_type",
       "cert requires TLS for clients, and client_tls_ca_file or ssl_ca_cert"}};
}

std::vector<Conflict> server_tls_conflicts(const Config& config) {
  if (server_ssl_mode(config) == SslMode::Disable) return {};
  const bool has_ca =
      !config.server_tls_ca_file.empty() || server_ca_source(config) != CaSource::None;
  const bool has_certificate = !config.server_tls_cert_file.empty();
  const bool has_key = !config.server_tls_key_file.empty();
  return {{!config.server_tls_crl_file.empty() && !has_ca, "server_tls_crl_file",
           "requires server_tls_ca_file"},
          {has_certificate && !has_key, "server_tls_cert_file", "requires server_tls_key_file"},
          {has_key && !has_certificate, "server_tls_key_file", "requires server_tls_cert_file"}};
}

std::vector<Conflict> authentication_conflicts(const Config& config) {
  const std::string& type = config.auth_type;
  const bool decided = !type.empty() || config.sources.contains("enable_pool_hba");
  // Start scripts written for Pgpool-II pass -a whether or not the file is used.
  const bool names_hba_file = !config.auth_hba_file.empty() &&
                              config.sources.contains("auth_hba_file") &&
                              !config.overrides.contains("auth_hba_file");
  constexpr std::string_view kNeedsHba = "requires enable_pool_hba = on or auth_type = hba";
  return {{config.enable_pool_hba && !type.empty() && type != "hba", "auth_type",
           "contradicts enable_pool_hba = on; remove one of them"},
          {uses_hba(config) && config.auth_hba_file.empty(), "auth_hba_file",
           "must not be empty when HBA is enabled"},
          {!decided && names_hba_file, "auth_hba_file", kNeedsHba},
          {!decided && !config.auth_ident_file.empty(), "auth_ident_file", kNeedsHba},
          {type == "ldap" && config.auth_ldap_options.empty(), "auth_type",
           "ldap requires auth_ldap_options"},
          {type != "ldap" && !config.auth_ldap_options.empty(), "auth_ldap_options",
           "requires auth_type = ldap; an HBA rule carries its own options"},
          {config.auth_pam_service.empty(), "auth_pam_service", "must not be empty"},
          {!config.auth_user.empty() && config.auth_query.empty(), "auth_query",
           "must not be empty when auth_user is set"},
          {config.auth_dbname == "pgweir" || config.auth_dbname == "pgbouncer", "auth_dbname",
           "cannot use the reserved \"pgbouncer\" database as an auth_dbname"}};
}

std::vector<Conflict> database_conflicts(const Config& config) {
  std::vector<Conflict> conflicts;
  for (const auto& [name, entry] : config.settings.databases) {
    // Without a method of its own, pgweir would ask the client for nothing.
    if (entry.user && config.auth_type.empty() && !config.enable_pool_hba)
      conflicts.push_back({true, "[databases] " + name,
                           "a forced user requires auth_type or enable_pool_hba = on"});
    if (config.dialect == config::Dialect::Native && entry.password && !entry.user)
      conflicts.push_back({true, "[databases] " + name, "password= requires user="});
    // PgBouncer starts with such an entry. Its logins fail, here too.
    if (config.dialect == config::Dialect::Native &&
        (entry.auth_dbname == "pgbouncer" || entry.auth_dbname == "pgweir"))
      conflicts.push_back(
          {true, "[databases] " + name, "auth_dbname: the admin console cannot run auth_query"});
  }
  return conflicts;
}

std::vector<Conflict> etcd_conflicts(const Config& config) {
  const auto& endpoints = config.wd_etcd_endpoints;
  const bool plain =
      (config.use_watchdog ? config.wd_etcd == "external" : config.budget_coordination == "etcd") &&
      std::all_of(endpoints.begin(), endpoints.end(), [&](const std::string& url) {
        return url.starts_with("http://") ||
               (config.wd_etcd_ca_file.empty() && !url.starts_with("https://"));
      });
  constexpr std::string_view kNeedsHttps = "requires https:// in wd_etcd_endpoints";
  return {{plain && !config.wd_etcd_ca_file.empty(), "wd_etcd_ca_file", kNeedsHttps},
          {plain && !config.wd_etcd_cert_file.empty(), "wd_etcd_cert_file", kNeedsHttps}};
}

bool has_auth_user(const Config& config) {
  const auto& entries = config.settings.databases;
  return !config.auth_user.empty() || std::any_of(entries.begin(), entries.end(), [](auto& entry) {
    return entry.second.auth_user.has_value();
  });
}

} // namespace

std::string_view ssl_mode_name(SslMode mode) {
  return kSslModeNames.at(static_cast<std::size_t>(mode));
}

SslMode client_ssl_mode(const Config& config) {
  if (!config.client_tls_sslmode.empty()) return ssl_mode_named(config.client_tls_sslmode);
  return config.ssl ? SslMode::Prefer : SslMode::Disable;
}

SslMode server_ssl_mode(const Config& config) {
  return ssl_mode_named(config.server_tls_sslmode);
}

CaSource server_ca_source(const Config& config) {
  const SslMode mode = server_ssl_mode(config);
  const bool must_verify = mode >= SslMode::VerifyCa;
  // libpq verifies in every mode if it has a CA file. PgBouncer does not.
  const bool ignores_ca = config.dialect == config::Dialect::PgBouncer && !must_verify;
  if (mode == SslMode::Disable || ignores_ca) return CaSource::None;
  if (config.server_tls_ca_file == kSystemCaFile) return CaSource::System;
  if (!config.server_tls_ca_file.empty()) return CaSource::File;
  if (config.ssl && has_shared_ca(config)) return CaSource::Shared;
  return must_verify ? CaSource::System : CaSource::None;
}

bool uses_hba(const Config& config) {
  return config.enable_pool_hba || config.auth_type == "hba";
}

Error setting_error(const Config& config, const std::string& name, std::string_view cause) {
  const std::string place = config.source_of(name, config.file);
  return make_error(sqlstate::kInvalidParameterValue,
                    fmt::format("{}: {}: {}", place, config::name_in_file(config, name), cause));
}

Status check_policy(const Config& config) {
  for (const auto conflicts : {client_tls_conflicts, server_tls_conflicts, authentication_conflicts,
                               database_conflicts, etcd_conflicts}) {
    for (const Conflict& conflict : conflicts(config)) {
      if (conflict.present) return fail(setting_error(config, conflict.parameter, conflict.cause));
    }
  }
  return {};
}

std::vector<std::string> policy_warnings(const Config& config) {
  std::vector<std::string> warnings;
  const auto warn = [&](std::initializer_list<std::string_view> prefixes, std::string_view cause) {
    for (const std::string_view prefix : prefixes) {
      if (const std::string name = first_changed(config, prefix); !name.empty())
        warnings.push_back(setting_error(config, name, cause).message);
    }
  };
  if (client_ssl_mode(config) == SslMode::Disable)
    warn({"ssl_cert", "ssl_crl_file", "client_tls"}, "not used, because TLS for clients is off");
  if (client_ssl_mode(config) == SslMode::Disable && !config.ssl)
    warn({"ssl_ca_cert"}, "not used, because ssl is off");
  if (server_ssl_mode(config) == SslMode::Disable) {
    warn({"server_tls"}, "not used, because server_tls_sslmode is disable");
  } else {
    warn(
        {"server_tls_ciphers", "server_tls13_ciphers"},
        "health checks, failover and recovery use libpq, which takes its cipher suites from openssl.cnf");
    if (server_ca_source(config) == CaSource::None)
      warn(
          {"server_tls_ca_file", "server_tls_crl_file"},
          "not used, because server_tls_sslmode is not verify-ca or verify-full; the servers' certificates are not verified");
  }
  if (server_ca_source(config) == CaSource::System &&
      server_ssl_mode(config) != SslMode::VerifyFull)
    warnings.push_back(setting_error(config, "server_tls_sslmode",
                                     "any certificate from a public CA is accepted, whatever its "
                                     "host name; use verify-full")
                           .message);
  if (!uses_hba(config))
    warn({"auth_hba_file", "auth_ident_file"}, config.auth_type.empty()
                                                   ? "not used, because enable_pool_hba is off"
                                                   : "not used, because auth_type is not hba");
  if (!has_auth_user(config))
    warn({"auth_query", "auth_dbname"}, "not used, because auth_user is not set");
  if (config.use_watchdog && config.wd_etcd != "external")
    warn({"wd_etcd_ca_file", "wd_etcd_cert_file", "wd_etcd_user"},
         "not used, because wd_etcd is not external");
  return warnings;
}

} // namespace weir::security
