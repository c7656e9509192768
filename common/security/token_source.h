// Where a server login gets its password if that comes from server_password_command.
#pragma once

#include <string>

#include "common/base/clock.h"

namespace weir {
class Wake;
namespace config {
struct Config;
}
namespace shmem {
class ServerTokens;
}
} // namespace weir

namespace weir::security {

// Whether server_password_command supplies the password of this server user.
bool uses_token(const config::Config& config, const std::string& user);

// Whether a client that pgweir has admitted gets the token of its server user. `trust` checks no
// name, so there the configuration must name the user: otherwise a client could choose any role,
// and run the command for any number of invented ones.
struct TokenClient {
  bool trusted = false;          // by the method `trust`
  bool forced_user = false;      // its database has user=
  bool in_password_file = false; // under its own name
};
bool may_use_token(const config::Config& config, const std::string& server_user,
                   TokenClient client);

struct TokenSource {
  shmem::ServerTokens* table = nullptr; // null: there is no source
  const Wake* parent = nullptr;
  Milliseconds patience{0}; // how long a login waits for the command

  // `context` is the process::RoleContext, which this folder cannot include.
  template <typename Context> static TokenSource of(const Context& context) {
    if (context.server_tokens == nullptr) return {};
    return {context.server_tokens.get(), &context.wakes->at(Context::kParentWake)};
  }

  explicit operator bool() const { return table != nullptr; }
  // This source with the configured patience, or none if the user's password is no token.
  TokenSource for_user(const config::Config& config, const std::string& user) const;
};

} // namespace weir::security
