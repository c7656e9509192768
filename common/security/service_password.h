// The passwords with which pgweir itself logs in to servers: for checks, look-ups, promotion.
#pragma once

#include <string>
#include <string_view>

#include "common/auth/password_file.h"
#include "common/base/result.h"

namespace weir::auth {

// Either may be empty. Both are set for a decrypted text that has the form of a hash, which
// Pgpool-II uses as one.
struct ServicePassword {
  std::string clear_text{};
  std::string md5_hash{};
};

// Nothing usable for a SCRAM verifier.
ServicePassword service_password(const Secret& secret);

// Of USER: OWN, as the configuration has it, else what pool_passwd says; empty if neither does. KEY
// decrypts AES secrets. An error: there is one that cannot be used, since it is a SCRAM verifier or
// cannot be decrypted; it says where it stands.
Result<ServicePassword> service_password(const PasswordFile& file, const std::string& user,
                                         const std::string& own, std::string_view key);

} // namespace weir::auth
