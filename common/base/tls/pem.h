// Selects the blocks of one kind from a PEM file, which may also hold others.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"

namespace weir {

struct PemFile {
  std::string path; // for messages; empty: not configured
  std::string text;
  bool operator==(const PemFile&) const = default;
};

inline constexpr std::string_view kPemCertificate = "CERTIFICATE";
inline constexpr std::string_view kPemPrivateKey = "PRIVATE KEY";
inline constexpr std::string_view kPemCrl = "X509 CRL";
inline constexpr std::string_view kPemDhParameters = "DH PARAMETERS";

// The text of each block whose label ends in LABEL. Fails if there is none, or if OpenSSL cannot
// read a block. Errors never quote the text.
Result<std::vector<std::string>> pem_blocks(const PemFile& file, std::string_view label);
bool is_encrypted_key(const PemFile& key);

// "path: cause".
Error pem_error(const PemFile& file, std::string_view cause);

} // namespace weir
