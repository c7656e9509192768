// Splits PEM text into blocks, so that an error can name a line and a damaged block is never
// skipped.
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

struct PemBlock {
  int line = 0;     // of BEGIN
  std::string text; // from BEGIN to END, without byte order marks, CR and surrounding blanks
  bool encrypted = false;
};

inline constexpr std::string_view kPemCertificate = "CERTIFICATE";
inline constexpr std::string_view kPemPrivateKey = "PRIVATE KEY";
inline constexpr std::string_view kPemCrl = "X509 CRL";
inline constexpr std::string_view kPemDhParameters = "DH PARAMETERS";

// The blocks whose label ends in LABEL. Fails if there is none, or if any block is incomplete.
// Errors never quote the text.
Result<std::vector<PemBlock>> pem_blocks(const PemFile& file, std::string_view label);

// "path:line: cause".
Error pem_error(const PemFile& file, int line, std::string_view cause);

} // namespace weir
