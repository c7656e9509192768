#include "common/security/load.h"
#include "common/auth/pcp_users.h"

#include <fmt/format.h>

#include <utility>

#include "common/base/sqlstate.h"
#include "common/config/environment.h"
#include "common/config/foreign_files.h"
#include "common/security/patroni_tls.h"
#include "common/security/policy.h"
#include "common/security/proxy_networks.h"
#include "common/security/tls_options.h"

namespace weir::security {
namespace {

class SettingsLoader {
public:
  SettingsLoader(const config::Config& config, Inputs& inputs, const Settings* running)
      : config_(config), inputs_(inputs), running_(running) {}

  Result<std::shared_ptr<const Settings>> run(const std::string& password_key) {
    WEIR_TRY(check_policy(config_));
    WEIR_TRY(check_proxy_networks(config_));
    settings_.password_key = password_key;
    settings_.warnings = policy_warnings(config_);
    for (const auto step :
         {&SettingsLoader::tls, &SettingsLoader::ident, &SettingsLoader::hba, &SettingsLoader::ldap,
          &SettingsLoader::passwords, &SettingsLoader::pcp_users})
      WEIR_TRY((this->*step)());
    Result<PatroniTls> patroni_tls = read_patroni_tls(config_, inputs_);
    if (!patroni_tls) return fail(patroni_tls.error());
    settings_.patroni_tls = *std::move(patroni_tls);
    return std::make_shared<const Settings>(std::move(settings_));
  }

private:
  void warn(const std::vector<std::string>& warnings) {
    settings_.warnings.insert(settings_.warnings.end(), warnings.begin(), warnings.end());
  }

  Error unreadable(const std::string& name, const std::string& path, const Error& cause) const {
    return setting_error(config_, name, fmt::format("cannot read \"{}\": {}", path, cause.message));
  }

  Status create_context(TlsSide& side, TlsContext::Role role, const TlsOptions& options) {
    auto context = TlsContext::create(role, options);
    if (!context) return fail(context.error());
    side.context = *std::move(context);
    warn(side.context->warnings());
    if (inputs_.has_unsafe_permissions(options.key.path)) {
      warn({fmt::format("{}: the private key has group or world access; use mode 0600, or 0640 if "
                        "root owns it",
                        options.key.path)});
    }
    return {};
  }

  Status tls() {
    Status status = client_tls();
    if (status) status = server_tls();
    if (!status && config_.log_format == "pgbouncer")
      status.error().message.insert(0, "TLS setup failed: ");
    return status;
  }

  Status client_tls() {
    settings_.client_tls.mode = client_ssl_mode(config_);
    if (!settings_.client_tls.enabled()) return {};
    const auto options = client_tls_options(config_, inputs_);
    if (!options) return fail(options.error());
    return create_context(settings_.client_tls, TlsContext::Role::Accept, *options);
  }

  Status server_tls() {
    settings_.server_tls.mode = server_ssl_mode(config_);
    if (!settings_.server_tls.enabled()) return {};
    auto options = server_tls_options(config_, inputs_);
    if (!options) return fail(options.error());
    settings_.server_tls_options = *std::move(options);
    return create_context(settings_.server_tls, TlsContext::Role::Connect,
                          settings_.server_tls_options);
  }

  auth::RuleFileOptions rule_file_options() {
    return {config_.dialect == config::Dialect::PgBouncer,
            [this](const std::string& path) { return inputs_.is_missing(path); },
            [this](const std::string& path) { return inputs_.directory(path); }};
  }

  Status ident() {
    if (!uses_hba(config_) || config_.auth_ident_file.empty()) return {};
    auto maps = auth::parse_ident(config_.resolve_path(config_.auth_ident_file), inputs_.reader(),
                                  rule_file_options());
    if (!maps) return fail(maps.error());
    warn(maps->warnings);
    settings_.ident = *std::move(maps);
    return {};
  }

  Status hba() {
    if (!uses_hba(config_)) return {};
    auto rules = auth::parse_hba(
        config_.resolve_path(config_.auth_hba_file), inputs_.reader(),
        [this](const std::string& name) { return inputs_.networks(name); }, rule_file_options());
    if (!rules) return fail(rules.error());
    warn(rules->warnings);
    for (const auth::HbaEntry& entry : rules->entries) WEIR_TRY(check_rule(entry));
    settings_.hba = *std::move(rules);
    return {};
  }

  Status check_rule(const auth::HbaEntry& entry) {
    const auth::HbaRule& rule = entry.rule;
    const auto problem = [&](std::string_view cause) {
      return make_error(sqlstate::kInvalidParameterValue,
                        fmt::format("{}:{}: {}", rule.file, rule.line, cause));
    };
    // PgBouncer and Pgpool-II start with a rule that lacks its map or CA. It admits no client.
    const bool tolerated = config::is_foreign_file(config_);
    if (!rule.map.empty() && !settings_.ident.has_map(rule.map)) {
      Error error = problem(fmt::format("map \"{}\" is not defined in auth_ident_file", rule.map));
      if (!tolerated && settings_.ident.warnings.empty()) return fail(std::move(error));
      warn({error.message + ", so the rule admits no client"});
    }
    if (const auto cause = ldap_ca_problem(rule.ldap)) return fail(problem(*cause));
    const TlsSide& tls = settings_.client_tls;
    const bool verifies = tls.enabled() && tls.context->verifies_peer();
    if (rule.client_cert != auth::ClientCert::Off && !verifies) {
      Error error =
          problem("client certificates require TLS, and client_tls_ca_file or ssl_ca_cert");
      if (!tolerated) return fail(std::move(error));
      warn({error.message + ", so the rule admits no client"});
    }
    if (entry.type == auth::HbaEntry::Type::HostSsl && !tls.enabled())
      warn({problem("hostssl cannot match, because TLS for clients is off").message});
    return {};
  }

  std::optional<std::string> ldap_ca_problem(const auth::LdapOptions& options) {
    if (options.ca_file.empty()) return std::nullopt;
    const Result<std::string> text = inputs_.file(options.ca_file);
    if (!text)
      return fmt::format("cannot read ldapcacert \"{}\": {}", options.ca_file,
                         text.error().message);
    const auto blocks = pem_blocks({options.ca_file, *text}, kPemCertificate);
    if (!blocks) return "ldapcacert: " + blocks.error().message;
    return std::nullopt;
  }

  Status ldap() {
    if (config_.auth_type != "ldap") return {};
    auto options = auth::parse_ldap_options(config_.auth_ldap_options);
    if (!options) return fail(setting_error(config_, "auth_ldap_options", options.error().message));
    options->ca_file = config_.resolve_path(options->ca_file);
    if (const auto cause = ldap_ca_problem(*options))
      return fail(setting_error(config_, "auth_ldap_options", *cause));
    settings_.ldap = *std::move(options);
    return {};
  }

  Status passwords() {
    if (config_.pool_passwd.empty()) return {};
    const bool in_variable = config_.pool_passwd == config::kUsersInEnvironment;
    const std::string path =
        in_variable ? config::kUsersVariable : config_.resolve_path(config_.pool_passwd);
    const Result<std::string> text = in_variable ? inputs_.variable(path) : inputs_.file(path);
    const bool had_users = running_ != nullptr && !running_->passwords.empty();
    if (!text && (had_users || !inputs_.is_missing(path)))
      return fail(unreadable("pool_passwd", path, text.error()));
    if (!text && config_.pool_passwd != "pool_passwd")
      warn({unreadable("pool_passwd", path, text.error()).message});
    settings_.passwords =
        auth::parse_password_file(path, text.value_or(""), settings_.password_key);
    warn(settings_.passwords.warnings);
    return {};
  }

  Status pcp_users() {
    const std::string path = config_.resolve_path(config_.pcp_conf_file);
    const Result<std::string> text = inputs_.file(path);
    settings_.pcp_users = text.value_or("");
    const std::string& users = settings_.pcp_users;
    if (std::ranges::adjacent_find(
            users, [](char one, char next) { return one == '\r' && next != '\n'; }) != users.end())
      warn({path + ": a line contains a carriage return; end lines with LF or CRLF"});
    warn(auth::pcp_file_warnings(users, path));
    if (text || inputs_.is_missing(path)) return {};
    Error error = unreadable("pcp_conf_file", path, text.error());
    if (running_ != nullptr && !running_->pcp_users.empty()) return fail(std::move(error));
    warn({error.message});
    return {};
  }

  const config::Config& config_;
  Inputs& inputs_;
  const Settings* running_;
  Settings settings_;
};

} // namespace

Result<std::shared_ptr<const Settings>> load(const config::Config& config, Inputs& inputs,
                                             const std::string& password_key,
                                             const Settings* running) {
  return SettingsLoader(config, inputs, running).run(password_key);
}

} // namespace weir::security
