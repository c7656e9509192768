// The passwords with which pgweir itself logs in to servers: for checks, look-ups, promotion.
#pragma once

#include <string>
#include <string_view>

#include "common/auth/password_file.h"
#include "common/base/result.h"

namespace weir::auth {

// Of USER: OWN, as the configuration has it, else what pool_passwd says; empty if neither does. KEY
// decrypts AES secrets. An error: there is one that cannot be sent, since it is a hash or cannot be
// decrypted; it says where it stands.
Result<std::string> service_password(const PasswordFile& file, const std::string& user,
                                     const std::string& own, std::string_view key);

} // namespace weir::auth
