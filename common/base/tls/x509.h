// OpenSSL helpers shared by TlsContext and TlsSession.
#pragma once

#include <memory>
#include <string>

#include "common/base/tls/tls_session.h"

struct bio_st;
struct x509_st;

namespace weir {

template <auto Free> struct OpensslFree {
  template <typename T> void operator()(T* object) const { Free(object); }
};
template <typename T, auto Free> using OpensslPtr = std::unique_ptr<T, OpensslFree<Free>>;

// The reason of OpenSSL's most recent error. Clears the thread's error queue.
std::string take_openssl_error();
// What has been written to a memory BIO.
std::string text_of_bio(bio_st* memory);

struct AlternativeNames {
  std::vector<std::string> dns;
  std::vector<std::string> addresses;
};
AlternativeNames alternative_names(const x509_st* certificate);
PeerCertificate certificate_names(const x509_st* certificate);
// RFC 5929, section 4.1. Empty if the signature algorithm has no digest.
std::string certificate_end_point(x509_st* certificate);
// By libpq's rules for verify-full. HOST is a name or an IP address.
bool certificate_matches_host(x509_st* certificate, const std::string& host);

} // namespace weir
