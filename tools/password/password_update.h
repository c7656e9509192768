// Adds and replaces entries of a password file.
#pragma once

#include <string>
#include <vector>

#include "common/base/result.h"

namespace weir::tools {

struct Credential {
  std::string user;
  std::string secret;
};

// Replaces every line of each user, or appends one. Other lines, the mode and the owner are kept; a
// new file gets mode 0600. The update is atomic and serialized with other calls, in any process.
Status update_password_file(const std::string& path, const std::vector<Credential>& credentials);

} // namespace weir::tools
