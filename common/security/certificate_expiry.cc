#include "common/security/certificate_expiry.h"

#include <fmt/format.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <ctime>

#include "common/base/tls/tls_context.h"
#include "common/security/policy.h"
#include "common/security/tls_options.h"

namespace weir::security {
namespace {

constexpr std::int64_t kSecondsPerDay = 86400;
constexpr std::int64_t kRenewalDays = 30; // etc/alerts.yml has the same number

class ExpiryList {
public:
  ExpiryList(Inputs& inputs, std::int64_t now) : inputs_(inputs), now_(now) {}

  PemFile read(const std::string& path) {
    return {path, path.empty() ? "" : inputs_.file(path).value_or("")};
  }
  void add_chain(std::string_view kind, const PemFile& file) {
    const std::vector<std::int64_t> times = certificate_end_times(file);
    if (!times.empty()) add(kind, file, std::ranges::min(times));
  }
  void add_authorities(std::string_view kind, const std::vector<PemFile>& files) {
    for (const PemFile& file : files) {
      std::vector<std::int64_t> times = certificate_end_times(file);
      if (times.empty()) continue;
      std::ranges::sort(times);
      const auto next = std::ranges::upper_bound(times, now_);
      add(kind, file, next != times.end() ? *next : times.back());
    }
  }
  std::vector<CertificateExpiry> take() { return std::move(found_); }

private:
  void add(std::string_view kind, const PemFile& file, std::int64_t time) {
    const auto is_same = [&](const CertificateExpiry& one) {
      return one.kind == kind && one.file == file.path;
    };
    if (std::ranges::none_of(found_, is_same)) found_.push_back({kind, file.path, time});
  }

  Inputs& inputs_;
  std::int64_t now_;
  std::vector<CertificateExpiry> found_;
};

} // namespace

bool CertificateExpiry::needs_renewal(std::int64_t now) const {
  return expires_at - now < kRenewalDays * kSecondsPerDay;
}

std::string CertificateExpiry::warning(std::int64_t now) const {
  const std::string subject = kind == kNodeCertificate
                                  ? fmt::format("a certificate of the server {}", file)
                                  : fmt::format("a certificate in \"{}\"", file);
  if (has_expired(now)) return subject + " has expired";
  const std::int64_t days = (expires_at - now + kSecondsPerDay / 2) / kSecondsPerDay;
  return fmt::format("{} expires {}", subject,
                     days < 2 ? "within 2 days" : fmt::format("in {} days", days));
}

std::string_view CertificateExpiry::fix() const {
  if (kind == kNodeCertificate) return "replace the certificate and reload that server";
  return kind.starts_with("etcd") ? "replace the certificate and restart pgweir"
                                  : "replace the certificate and reload pgweir";
}

std::vector<CertificateExpiry> certificate_expiries(const config::Config& config,
                                                    const Settings& settings, Inputs& inputs,
                                                    std::int64_t now) {
  ExpiryList list(inputs, now);
  if (settings.client_tls.enabled()) {
    const TlsOptions options = client_tls_options(config, inputs).value_or(TlsOptions{});
    list.add_chain("client_tls", options.certificate);
    list.add_authorities("client_ca", options.authorities);
  }
  list.add_chain("server_tls", settings.server_tls_options.certificate);
  if (server_ca_source(config) != CaSource::System)
    list.add_authorities("server_ca", settings.server_tls_options.authorities);
  if (settings.ldap) list.add_authorities("ldap_ca", {list.read(settings.ldap->ca_file)});
  if (settings.hba) {
    for (const auth::HbaEntry& entry : settings.hba->entries)
      list.add_authorities("ldap_ca", {list.read(entry.rule.ldap.ca_file)});
  }
  return list.take();
}

std::int64_t server_certificate_end(PGconn* connection) {
  const auto* tls = static_cast<const SSL*>(PQsslStruct(connection, "OpenSSL"));
  if (tls == nullptr || SSL_get_verify_mode(tls) == SSL_VERIFY_NONE) return 0;
  const STACK_OF(X509)* chain = SSL_get0_verified_chain(tls);
  std::int64_t earliest = 0;
  // The last of several is the CA, which certificate_expiries() reports with its file.
  for (int i = 0; i < std::max(sk_X509_num(chain) - 1, 1); ++i) {
    const X509* certificate = sk_X509_value(chain, i);
    std::tm end{};
    if (certificate == nullptr || ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) != 1)
      continue;
    const std::int64_t time = ::timegm(&end);
    if (earliest == 0 || time < earliest) earliest = time;
  }
  return earliest;
}

std::vector<CertificateExpiry> etcd_certificate_expiries(const config::Config& config,
                                                         std::int64_t now) {
  if (config.use_watchdog && config.wd_etcd != "external") return {};
  Inputs inputs;
  ExpiryList list(inputs, now);
  list.add_chain("etcd_tls", list.read(config.resolve_path(config.wd_etcd_cert_file)));
  list.add_authorities("etcd_ca", {list.read(config.resolve_path(config.wd_etcd_ca_file))});
  return list.take();
}

} // namespace weir::security
