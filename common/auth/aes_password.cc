#include "common/auth/aes_password.h"

#include <openssl/evp.h>

#include <bit>
#include <memory>
#include <optional>

#include "common/base/base64.h"
#include "common/base/sqlstate.h"
#include "common/base/text_lines.h"

namespace weir::auth {
namespace {

std::unexpected<Error> undecryptable(std::string detail) {
  return fail(
      make_error(sqlstate::kInvalidPassword, "unable to decrypt the password", std::move(detail),
                 "Check the key file (-k, $PGPOOLKEYFILE or ~/.pgpoolkey) and restart pgweir."));
}

enum class Direction { Decrypt = 0, Encrypt = 1 };

std::optional<std::string> run_cipher(Direction direction, std::string_view input,
                                      std::string_view key_text) {
  unsigned char key[EVP_MAX_KEY_LENGTH];
  unsigned char vector[EVP_MAX_IV_LENGTH];
  const auto octets = [](std::string_view text) {
    return reinterpret_cast<const unsigned char*>(text.data());
  };
  if (EVP_BytesToKey(EVP_aes_256_cbc(), EVP_sha1(), nullptr, octets(key_text),
                     static_cast<int>(key_text.size()), 1, key, vector) == 0) {
    return std::nullopt;
  }
  const std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> context(
      EVP_CIPHER_CTX_new(), &EVP_CIPHER_CTX_free);
  std::string output(input.size() + EVP_MAX_BLOCK_LENGTH, '\0');
  auto* out = reinterpret_cast<unsigned char*>(output.data());
  int size = 0;
  int tail = 0;
  if (context == nullptr ||
      EVP_CipherInit_ex(context.get(), EVP_aes_256_cbc(), nullptr, key, vector,
                        static_cast<int>(direction)) != 1 ||
      EVP_CipherUpdate(context.get(), out, &size, octets(input), static_cast<int>(input.size())) !=
          1 ||
      EVP_CipherFinal_ex(context.get(), out + size, &tail) != 1) {
    return std::nullopt;
  }
  output.resize(static_cast<std::size_t>(size + tail));
  return output;
}

// One wrong key in 256 yields valid padding, but its output is almost never UTF-8 text.
bool is_printable_utf8(std::string_view text) {
  int pending = 0;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    const int ones = std::countl_one(byte);
    if (byte < ' ' || ones > 4 || (ones == 1) != (pending > 0)) return false;
    pending = ones > 1 ? ones - 1 : pending - ones;
  }
  return pending == 0;
}

std::optional<std::string> decrypt(std::string_view sealed, std::string_view key) {
  // Pgpool-II keeps the carriage return of a key file with CRLF.
  const std::string with_return = std::string(key) + '\r';
  for (const std::string_view spelling :
       {key, without_trailing_blanks(without_bom(key)), std::string_view(with_return)}) {
    auto password = run_cipher(Direction::Decrypt, sealed, spelling);
    if (password && is_printable_utf8(*password)) return password;
  }
  return run_cipher(Direction::Decrypt, sealed, key);
}

} // namespace

Result<std::string> encrypt_aes_password(std::string_view password, std::string_view key) {
  if (key.empty())
    return fail(make_error(sqlstate::kInvalidParameterValue, "encryption key not provided"));
  const auto sealed = run_cipher(Direction::Encrypt, password, key);
  if (!sealed) return fail(make_error(sqlstate::kInternalError, "unable to encrypt the password"));
  return base64_encode(*sealed);
}

Result<std::string> decrypt_aes_password(std::string_view text, std::string_view key) {
  if (key.empty()) return undecryptable("The password is encrypted, and no key is available.");
  const auto sealed = base64_decode(text);
  if (!sealed || sealed->empty())
    return undecryptable("The text after the AES prefix is not valid base64.");
  auto password = decrypt(*sealed, key);
  // A wrong key mostly shows in the padding; what is left may still be no text.
  if (!password || password->find('\0') != std::string::npos)
    return undecryptable("The password was encrypted with a different key, or is corrupt.");
  return std::move(*password);
}

} // namespace weir::auth
