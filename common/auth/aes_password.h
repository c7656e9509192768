// Passwords as Pgpool-II's pg_enc encrypts them: AES-256-CBC in base64; key and initialisation
// vector are made of the first line of the key file by EVP_BytesToKey (SHA-1, no salt, one round).
#pragma once

#include <string>
#include <string_view>

#include "common/base/result.h"

namespace weir::auth {

// TEXT is what stands behind "AES" in a file, KEY the first line of the key file. A byte
// order mark, trailing blanks or a carriage return may or may not have been part of the key at
// encryption; both work.
Result<std::string> decrypt_aes_password(std::string_view text, std::string_view key);
// The text that follows "AES" in a file.
Result<std::string> encrypt_aes_password(std::string_view password, std::string_view key);

} // namespace weir::auth
