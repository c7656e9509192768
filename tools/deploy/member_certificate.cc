#include "tools/deploy/member_certificate.h"

#include <arpa/inet.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <array>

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

std::vector<std::string> alternative_names(const X509* certificate) {
  std::vector<std::string> names = certificate_names(certificate).dns_names;
  const OpensslPtr<GENERAL_NAMES, GENERAL_NAMES_free> all(static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  for (int i = 0; i < sk_GENERAL_NAME_num(all.get()); ++i) {
    int type = 0;
    const auto* value = static_cast<const ASN1_STRING*>(
        GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(all.get(), i), &type));
    if (type != GEN_IPADD) continue;
    std::array<char, INET6_ADDRSTRLEN> text{};
    names.emplace_back(
        ::inet_ntop(ASN1_STRING_length(value) == sizeof(in6_addr) ? AF_INET6 : AF_INET,
                    ASN1_STRING_get0_data(value), text.data(), text.size()));
  }
  return names;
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
  std::vector<std::string> names = alternative_names(present.get());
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
