#include "common/security/system_authorities.h"

#include <fmt/format.h>
#include <openssl/x509.h>

#include <cstdlib>
#include <sstream>

namespace weir::security {
namespace {

std::string location_from(const char* variable, const char* otherwise) {
  const char* value = std::getenv(variable);
  return value != nullptr ? value : otherwise;
}

} // namespace

bool is_hashed_certificate_name(std::string_view name) {
  constexpr std::size_t kDigits = 8;
  return name.size() > kDigits + 1 && name.find_first_not_of("0123456789abcdef") == kDigits &&
         name[kDigits] == '.' &&
         name.find_first_not_of("0123456789", kDigits + 1) == std::string_view::npos;
}

Result<std::vector<PemFile>> system_authorities(Inputs& inputs) {
  const std::string bundle =
      location_from(X509_get_default_cert_file_env(), X509_get_default_cert_file());
  const std::string directories =
      location_from(X509_get_default_cert_dir_env(), X509_get_default_cert_dir());

  std::vector<PemFile> found;
  // Like OpenSSL, skips what is missing or damaged. The directory usually repeats the bundle.
  const auto add = [&](const std::string& path) {
    PemFile file{path, inputs.file(path).value_or("")};
    const bool repeated = !found.empty() && found.front().text.find(file.text) != std::string::npos;
    if (!repeated && pem_blocks(file, kPemCertificate)) found.push_back(std::move(file));
  };
  add(bundle);
  std::istringstream list(directories);
  for (std::string directory; std::getline(list, directory, ':');) {
    const auto names = inputs.directory(directory);
    if (!names) continue;
    for (const std::string& name : *names) {
      if (is_hashed_certificate_name(name)) add(fmt::format("{}/{}", directory, name));
    }
  }
  if (!found.empty()) return found;
  return invalid_setting(fmt::format("the system has no trusted CAs in \"{}\" or \"{}\"; install "
                                     "ca-certificates, or name a file in server_tls_ca_file",
                                     bundle, directories));
}

} // namespace weir::security
