// Certificates and protocol settings shared by the TLS sessions of one side. Immutable.
// Renegotiation, compression, session tickets and the session cache are always off.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/base/tls/pem.h"

struct ssl_ctx_st;

namespace weir {

enum class TlsVersion : std::uint8_t { Tls10, Tls11, Tls12, Tls13 };

struct TlsOptions {
  PemFile certificate; // followed by its intermediates; optional on the connecting side
  PemFile key;
  std::string passphrase;
  // If there are any, a certificate that the peer presents must be signed by one of them.
  std::vector<PemFile> authorities;
  std::vector<PemFile> revocation_lists;
  TlsVersion min_version = TlsVersion::Tls12;
  TlsVersion max_version = TlsVersion::Tls13;
  // In OpenSSL's syntax; empty selects its default.
  std::string ciphers;
  std::string tls13_ciphers;
  std::string groups;

  // Accepting side only.
  bool require_certificate = false;
  bool prefer_own_ciphers = false;
  bool builtin_dh_parameters = true;
  PemFile dh_parameters;

  // Connecting side only.
  bool verify_host = false;

  bool operator==(const TlsOptions&) const = default;
};

// Whether OpenSSL accepts a value for `ciphers`, `tls13_ciphers` or `groups`.
bool valid_tls_option(std::string TlsOptions::*option, const std::string& value);

// In seconds since the epoch, in the order of the file. Invalid certificates are left out.
std::vector<std::int64_t> certificate_end_times(const PemFile& file);

class TlsContext {
public:
  enum class Role : std::uint8_t { Accept, Connect };

  // Reads no files. An error names the file, the line and the cause.
  static Result<std::shared_ptr<const TlsContext>> create(Role role, const TlsOptions& options);

  bool verifies_peer() const { return verifies_peer_; }
  // Problems that do not prevent loading, such as an expired certificate.
  const std::vector<std::string>& warnings() const { return warnings_; }

private:
  friend class TlsSession;
  TlsContext() = default;

  std::shared_ptr<ssl_ctx_st> native_;
  std::string channel_binding_; // of the own certificate
  std::vector<std::string> warnings_;
  bool verifies_peer_ = false;
  bool verifies_host_ = false;
};

} // namespace weir
