#include "tools/deploy/member_certificate.h"

#include <openssl/pem.h>

#include "common/base/tls/x509.h"
#include "common/etcd/trust.h"
#include "tools/init/init_files.h"
#include "tools/rejoin/machine.h"

namespace weir::deploy {
namespace {

using X509Ptr = OpensslPtr<X509, X509_free>;

X509Ptr first_certificate(const std::string& pem) {
  const OpensslPtr<BIO, BIO_free> input(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
  return X509Ptr(PEM_read_bio_X509(input.get(), nullptr, nullptr, nullptr));
}

X509Ptr certificate_for_clients(const config::Config& config) {
  if (config.ssl_cert.empty()) return nullptr;
  return first_certificate(read_text(config.resolve_path(config.ssl_cert)));
}

} // namespace

std::vector<std::string> members_missing_in_certificate(const config::Config& config) {
  const X509Ptr certificate = certificate_for_clients(config);
  std::vector<std::string> missing;
  for (const config::PgweirConfig& member : config.pgweirs) {
    if (certificate && !certificate_matches_host(certificate.get(), member.hostname))
      missing.push_back(member.hostname);
  }
  if (missing.size() == config.pgweirs.size()) missing.clear();
  return missing;
}

std::vector<FileChange> reissue_certificate(const config::Config& config,
                                            const std::string& old_host,
                                            const std::string& new_host) {
  const X509Ptr present = certificate_for_clients(config);
  const std::string seed = read_text(config.resolve_path(tools::kClientCaSeedFile));
  if (!present || seed.empty()) return {};
  const auto authority = etcd::Authority::derive(seed.substr(0, seed.find_first_of("\r\n")));
  const auto sample = authority ? authority->sign({}) : fail(authority.error());
  if (!sample ||
      X509_verify(present.get(), X509_get0_pubkey(first_certificate(sample->authority).get())) != 1)
    return {};
  auto [names, addresses] = alternative_names(present.get());
  names.insert(names.end(), addresses.begin(), addresses.end());
  std::erase(names, old_host);
  names.push_back(new_host);
  const auto issued = authority->sign(names);
  if (!issued) return {};
  const fs::path certificate = config.resolve_path(config.ssl_cert);
  const fs::path key = config.resolve_path(config.ssl_key);
  return {{certificate, issued->certificate, private_permissions(certificate)},
          {key, issued->key, private_permissions(key)}};
}

} // namespace weir::deploy
