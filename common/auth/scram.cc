#include "common/auth/scram.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <unistd.h>

#include <array>
#include <span>

#include "common/auth/saslprep.h"
#include "common/base/ascii.h"
#include "common/base/check.h"
#include "common/base/sqlstate.h"
#include "common/base/tls/x509.h"

namespace weir::auth {
namespace {

const unsigned char* octets(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}
unsigned char* octets(std::string& text) {
  return reinterpret_cast<unsigned char*>(text.data());
}

// SHA-256 of both, one behind the other. The algorithm and the room for it are kept: OpenSSL takes
// several times as long to find them as to hash a few bytes, and a login hashes a dozen times.
std::string hash(std::string_view first, std::string_view second) {
  static const EVP_MD* const algorithm = EVP_MD_fetch(nullptr, "SHA256", nullptr);
  thread_local const OpensslPtr<EVP_MD_CTX, EVP_MD_CTX_free> context(EVP_MD_CTX_new());
  std::string out(kScramKeySize, '\0');
  WEIR_CHECK(algorithm != nullptr && context != nullptr &&
             EVP_DigestInit_ex2(context.get(), algorithm, nullptr) == 1 &&
             EVP_DigestUpdate(context.get(), first.data(), first.size()) == 1 &&
             EVP_DigestUpdate(context.get(), second.data(), second.size()) == 1 &&
             EVP_DigestFinal_ex(context.get(), octets(out), nullptr) == 1);
  return out;
}

} // namespace

// The inner hash is that of the key with one pad and the data, the outer one that of the key with
// the other pad and the inner hash (RFC 2104).
std::string hmac_sha256(std::string_view key, std::string_view data) {
  constexpr std::size_t kBlock = 64;
  const std::string short_key = key.size() > kBlock ? sha256(key) : std::string();
  if (key.size() > kBlock) key = short_key;
  std::array<char, kBlock> padded{};
  key.copy(padded.data(), padded.size());
  const auto pad = [&](unsigned char with) {
    for (char& c : padded) c = static_cast<char>(static_cast<unsigned char>(c) ^ with);
    return std::string_view(padded.data(), padded.size());
  };
  const std::string inner = hash(pad(0x36), data);
  std::string out = hash(pad(0x36 ^ 0x5c), inner); // replaces the first pad
  OPENSSL_cleanse(padded.data(), padded.size());
  return out;
}

std::string sha256(std::string_view data) {
  return hash(data, {});
}

std::string salted_password(std::string_view password, std::string_view salt, int iterations) {
  std::string out(kScramKeySize, '\0');
  WEIR_CHECK(PKCS5_PBKDF2_HMAC(password.data(), static_cast<int>(password.size()), octets(salt),
                               static_cast<int>(salt.size()), iterations, EVP_sha256(),
                               static_cast<int>(out.size()), octets(out)) == 1);
  return out;
}

ScramKeys derive_scram_keys(std::string_view password, std::string_view salt, int iterations) {
  const std::string salted = salted_password(saslprep(password), salt, iterations);
  ScramKeys keys;
  keys.client_key = hmac_sha256(salted, "Client Key");
  keys.server_key = hmac_sha256(salted, "Server Key");
  keys.stored_key = sha256(keys.client_key);
  return keys;
}

std::string xor_texts(std::string_view a, std::string_view b) {
  std::string out(a);
  for (std::size_t i = 0; i < out.size() && i < b.size(); ++i)
    out[i] = static_cast<char>(out[i] ^ b[i]);
  return out;
}

bool same_secret(std::string_view a, std::string_view b) {
  return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

std::string scram_nonce() {
  std::string raw(18, '\0');
  // OpenSSL's generator also makes a system call, getpid(), on top of its own work.
  WEIR_CHECK(::getentropy(raw.data(), raw.size()) == 0);
  return base64_encode(raw);
}

bool valid_nonce(std::string_view nonce) {
  for (const char c : nonce) {
    if (c < 0x21 || c > 0x7e || c == ',') return false;
  }
  return !nonce.empty();
}

std::unexpected<Error> malformed_scram(std::string_view detail) {
  return fail(
      make_fatal(sqlstate::kProtocolViolation, "malformed SCRAM message", std::string(detail)));
}

std::optional<ScramAttributes::Attribute> ScramAttributes::next() {
  if (at_end_ || rest_.size() < 2 || rest_[1] != '=') return std::nullopt;
  const char name = rest_[0];
  if (!is_letter(name)) return std::nullopt;
  const std::size_t comma = rest_.find(',');
  const std::string_view value =
      rest_.substr(2, comma == std::string_view::npos ? comma : comma - 2);
  if (value.find('\0') != std::string_view::npos) return std::nullopt;
  at_end_ = comma == std::string_view::npos;
  rest_.remove_prefix(at_end_ ? rest_.size() : comma + 1);
  return Attribute{name, value};
}

std::optional<std::string_view> ScramAttributes::take(char name) {
  if (rest_.empty() || rest_[0] != name) return std::nullopt;
  const auto attribute = next();
  if (!attribute) return std::nullopt;
  return attribute->value;
}

} // namespace weir::auth
