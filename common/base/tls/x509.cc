#include "common/base/tls/x509.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>

#include "common/base/address.h"
#include "common/base/io/inet_address.h"

namespace weir {
namespace {

// Empty if the name has a zero byte: "admin\0x" must not pass for "admin".
std::string x509_name_text(const ASN1_STRING* name) {
  unsigned char* utf8 = nullptr;
  const int size = ASN1_STRING_to_UTF8(&utf8, name);
  if (size < 0) return {};
  std::string text(utf8, utf8 + size);
  OPENSSL_free(utf8);
  if (text.find('\0') != std::string::npos) text.clear();
  return text;
}

std::string x509_address_text(const ASN1_STRING* raw) {
  const auto size = static_cast<std::size_t>(ASN1_STRING_length(raw));
  InetAddress address{size == sizeof(in6_addr) ? AF_INET6 : AF_INET};
  std::copy_n(ASN1_STRING_get0_data(raw), std::min(size, address.size()), address.bytes.begin());
  return address.text();
}

} // namespace

AlternativeNames alternative_names(const X509* certificate) {
  const OpensslPtr<GENERAL_NAMES, GENERAL_NAMES_free> names(static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  AlternativeNames found;
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), i);
    if (name->type == GEN_IPADD) found.addresses.push_back(x509_address_text(name->d.iPAddress));
    if (name->type != GEN_DNS) continue;
    if (std::string text = x509_name_text(name->d.dNSName); !text.empty())
      found.dns.push_back(std::move(text));
  }
  return found;
}

std::string take_openssl_error() {
  const char* reason = ERR_reason_error_string(ERR_peek_last_error());
  ERR_clear_error();
  return reason != nullptr ? reason : "unknown OpenSSL error";
}

std::string text_of_bio(BIO* memory) {
  char* text = nullptr;
  const long size = BIO_get_mem_data(memory, &text);
  return size > 0 ? std::string(text, static_cast<std::size_t>(size)) : "";
}

PeerCertificate certificate_names(const X509* certificate) {
  PeerCertificate names;
  const X509_NAME* subject = X509_get_subject_name(certificate);
  if (const int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1); at >= 0)
    names.common_name = x509_name_text(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
  const OpensslPtr<BIO, BIO_free> out(BIO_new(BIO_s_mem()));
  if (out && X509_NAME_print_ex(out.get(), subject, 0, XN_FLAG_RFC2253) > 0)
    names.subject = text_of_bio(out.get());
  names.dns_names = alternative_names(certificate).dns;
  return names;
}

std::string certificate_end_point(X509* certificate) {
  int algorithm = NID_undef;
  if (X509_get_signature_info(certificate, &algorithm, nullptr, nullptr, nullptr) != 1) return {};
  if (algorithm == NID_md5 || algorithm == NID_sha1) algorithm = NID_sha256;
  const EVP_MD* digest = algorithm == NID_undef ? nullptr : EVP_get_digestbynid(algorithm);
  std::array<unsigned char, EVP_MAX_MD_SIZE> hash{};
  unsigned size = 0;
  if (digest == nullptr || X509_digest(certificate, digest, hash.data(), &size) != 1) return {};
  return {hash.begin(), hash.begin() + size};
}

bool certificate_matches_host(X509* certificate, const std::string& host) {
  // OpenSSL would take a leading dot for "any subdomain".
  if (host.empty() || host.front() == '.') return false;
  unsigned flags = X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS;
  if (is_ip_literal(host)) {
    if (X509_check_ip_asc(certificate, host.c_str(), 0) == 1) return true;
    // libpq also accepts an address written as a DNS name or as the common name.
    const bool has_address = !alternative_names(certificate).addresses.empty();
    flags = X509_CHECK_FLAG_NO_WILDCARDS | (has_address ? X509_CHECK_FLAG_NEVER_CHECK_SUBJECT
                                                        : X509_CHECK_FLAG_ALWAYS_CHECK_SUBJECT);
  }
  return X509_check_host(certificate, host.data(), host.size(), flags, nullptr) == 1;
}

} // namespace weir
