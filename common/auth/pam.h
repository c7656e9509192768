// Authentication by the operating system: PAM, and user names for the peer method. Both functions
// block and are thread-safe.
#pragma once

#include <sys/types.h>

#include <string>

#include "common/base/result.h"

namespace weir::auth {

// Runs the service's auth and account stacks. `service` is a name in /etc/pam.d or the absolute
// path of a service file. `remote_host` is empty for a Unix socket. An empty password is refused. A
// process runs one check at a time. The error (28P01) is meant for the log, not the client.
Status check_pam(const std::string& service, const std::string& user, const std::string& password,
                 const std::string& remote_host);

Result<std::string> system_user_name(uid_t uid);

} // namespace weir::auth
