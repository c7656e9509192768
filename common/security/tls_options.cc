#include "common/security/tls_options.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <utility>

#include "common/base/ascii.h"
#include "common/security/policy.h"
#include "common/security/system_authorities.h"

namespace weir::security {
namespace {

// One bit for each TlsVersion. The configuration loader has checked WORD.
unsigned version_bits(std::string_view word) {
  if (word == "all" || word == "legacy") return 0b1111U;
  if (word == "secure" || word == "default") return 0b1100U;
  return 1U << static_cast<unsigned>(word.back() - '0');
}

// Translates PgBouncer's keywords.
std::string openssl_cipher_list(const std::string& value) {
  const std::string word = lower(value);
  if (word == "default" || word == "secure" || word == "fast" || word == "normal") return {};
  return word == "all" ? "ALL:!aNULL:!eNULL" : value;
}

// Each method takes a parameter's name and value. The first error is kept for finish().
class OptionReader {
public:
  OptionReader(const config::Config& config, Inputs& inputs) : config_(config), inputs_(inputs) {}

  PemFile file(const std::string& name, const std::string& value) {
    if (value.empty()) return {};
    const std::string path = config_.resolve_path(value);
    const Result<std::string> text = inputs_.file(path);
    if (!text) reject(name, fmt::format("cannot read \"{}\": {}", path, text.error().message));
    return {path, text.value_or("")};
  }

  std::vector<PemFile> files(const std::string& name, const std::string& value) {
    if (value.empty()) return {};
    return {file(name, value)};
  }

  void key(const std::string& name, const std::string& value, TlsOptions& options) {
    options.key = file(name, value);
    if (!is_encrypted_key(options.key)) return;
    options.passphrase = inputs_.passphrase().value_or("");
    if (!inputs_.passphrase())
      reject(name,
             fmt::format("\"{}\" is encrypted; set ssl_passphrase_command", options.key.path));
  }

  // ssl_ca_cert and ssl_ca_cert_dir. The directory is read now, so that no handshake opens a file.
  std::vector<PemFile> shared_authorities() {
    std::vector<PemFile> found = files("ssl_ca_cert", config_.ssl_ca_cert);
    if (config_.ssl_ca_cert_dir.empty()) return found;
    const std::string name = "ssl_ca_cert_dir";
    const std::string path = config_.resolve_path(config_.ssl_ca_cert_dir);
    const auto entries = inputs_.directory(path);
    if (!entries) {
      reject(name, fmt::format("cannot read \"{}\": {}", path, entries.error().message));
      return found;
    }
    for (const std::string& entry : *entries) {
      if (is_hashed_certificate_name(entry))
        found.push_back(file(name, fmt::format("{}/{}", path, entry)));
    }
    if (found.empty())
      reject(name, fmt::format("\"{}\" contains no hashed certificate; run openssl rehash", path));
    return found;
  }

  std::vector<PemFile> server_authorities() {
    switch (server_ca_source(config_)) {
    case CaSource::None: return {};
    case CaSource::File: return files("server_tls_ca_file", config_.server_tls_ca_file);
    case CaSource::Shared: return shared_authorities();
    case CaSource::System: break;
    }
    auto found = system_authorities(inputs_);
    if (found) return *std::move(found);
    reject(config_.server_tls_ca_file.empty() ? "server_tls_sslmode" : "server_tls_ca_file",
           found.error().message);
    return {};
  }

  void versions(const std::string& name, const std::vector<std::string>& words,
                TlsOptions& options) {
    unsigned bits = 0;
    for (const std::string& word : words) bits |= version_bits(word);
    if (bits == 0) return reject(name, "must not be empty");
    const int lowest = std::countr_zero(bits);
    if (!std::has_single_bit((bits >> lowest) + 1))
      return reject(name, "the versions must be consecutive");
    options.min_version = static_cast<TlsVersion>(lowest);
    options.max_version = static_cast<TlsVersion>(lowest + std::popcount(bits) - 1);
  }

  std::string checked(const std::string& name, std::string value, std::string TlsOptions::*option) {
    const char* step =
        name.ends_with("tls13_ciphers") ? "failed to set the TLSv1.3 cipher suites: " : "";
    if (!valid_tls_option(option, value))
      reject(name, fmt::format("{}OpenSSL does not accept \"{}\"", step, value));
    return value;
  }

  Result<TlsOptions> finish(TlsOptions options) const {
    if (!status_) return fail(status_.error());
    return options;
  }

private:
  void reject(const std::string& name, std::string_view cause) {
    if (status_) status_ = fail(setting_error(config_, name, cause));
  }

  const config::Config& config_;
  Inputs& inputs_;
  Status status_;
};

} // namespace

Result<TlsOptions> client_tls_options(const config::Config& config, Inputs& inputs) {
  OptionReader read(config, inputs);
  TlsOptions options;
  options.certificate = read.file("ssl_cert", config.ssl_cert);
  read.key("ssl_key", config.ssl_key, options);
  options.authorities = read.files("client_tls_ca_file", config.client_tls_ca_file);
  if (options.authorities.empty()) options.authorities = read.shared_authorities();
  options.revocation_lists = read.files("ssl_crl_file", config.ssl_crl_file);
  read.versions("client_tls_protocols", config.client_tls_protocols, options);
  options.ciphers =
      read.checked("ssl_ciphers", openssl_cipher_list(config.ssl_ciphers), &TlsOptions::ciphers);
  options.tls13_ciphers =
      read.checked("client_tls13_ciphers", config.client_tls13_ciphers, &TlsOptions::tls13_ciphers);
  // PgBouncer's "none" also leaves the choice to OpenSSL.
  if (const std::string curve = lower(config.ssl_ecdh_curve); curve != "auto" && curve != "none")
    options.groups = read.checked("ssl_ecdh_curve", config.ssl_ecdh_curve, &TlsOptions::groups);
  options.require_certificate = client_ssl_mode(config) >= SslMode::VerifyCa;
  options.prefer_own_ciphers = config.ssl_prefer_server_ciphers;
  options.builtin_dh_parameters = config.client_tls_dheparams != "none";
  options.dh_parameters = read.file("ssl_dh_params_file", config.ssl_dh_params_file);
  return read.finish(std::move(options));
}

Result<TlsOptions> server_tls_options(const config::Config& config, Inputs& inputs) {
  OptionReader read(config, inputs);
  TlsOptions options;
  options.certificate = read.file("server_tls_cert_file", config.server_tls_cert_file);
  read.key("server_tls_key_file", config.server_tls_key_file, options);
  options.authorities = read.server_authorities();
  if (!options.authorities.empty())
    options.revocation_lists = read.files("server_tls_crl_file", config.server_tls_crl_file);
  read.versions("server_tls_protocols", config.server_tls_protocols, options);
  options.ciphers = read.checked(
      "server_tls_ciphers", openssl_cipher_list(config.server_tls_ciphers), &TlsOptions::ciphers);
  options.tls13_ciphers =
      read.checked("server_tls13_ciphers", config.server_tls13_ciphers, &TlsOptions::tls13_ciphers);
  options.verify_host = server_ssl_mode(config) == SslMode::VerifyFull;
  return read.finish(std::move(options));
}

bool needs_passphrase(const config::Config& config, Inputs& inputs) {
  OptionReader read(config, inputs);
  return (client_ssl_mode(config) != SslMode::Disable &&
          is_encrypted_key(read.file("ssl_key", config.ssl_key))) ||
         (server_ssl_mode(config) != SslMode::Disable &&
          is_encrypted_key(read.file("server_tls_key_file", config.server_tls_key_file)));
}

} // namespace weir::security
