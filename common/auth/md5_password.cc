#include "common/auth/md5_password.h"

#include <openssl/evp.h>

#include "common/base/text.h"

namespace weir::auth {
namespace {

constexpr std::string_view kDigits = "0123456789abcdef";
constexpr std::string_view kPrefix = "md5";

} // namespace

bool is_md5_hash(std::string_view text) {
  return text.size() == 35 && text.starts_with(kPrefix) &&
         text.find_first_not_of(kDigits, kPrefix.size()) == std::string_view::npos;
}

std::optional<std::string> md5_hash(std::string_view password, std::string_view user) {
  std::string data(password);
  data.append(user);
  unsigned char digest[EVP_MAX_MD_SIZE];
  unsigned int size = 0;
  if (EVP_Digest(data.data(), data.size(), digest, &size, EVP_md5(), nullptr) != 1)
    return std::nullopt;
  return std::string(kPrefix) + to_hex({reinterpret_cast<const char*>(digest), size});
}

std::optional<std::string> md5_response(std::string_view hash, std::string_view salt) {
  if (!is_md5_hash(hash)) return std::nullopt;
  return md5_hash(hash.substr(kPrefix.size()), salt);
}

} // namespace weir::auth
