// The password file of a standby. A password in primary_conninfo would be visible to every
// monitoring role, and the server would log it at each change of the primary.
#pragma once

#include "tools/rejoin/local_server.h"

namespace weir::rejoin {

// Moves the password of `conninfo`, if it has one, to the password file, and returns the value for
// primary_conninfo. `directory` is the data directory, or the copy that will be installed there.
std::string store_password(Settings conninfo, const LocalServer& server, const fs::path& directory);

// Whether the standby replicates as the user of `login`, and has another password in its password
// file or any in primary_conninfo.
bool password_is_outdated(const LocalServer& server, const Settings& login);
// Corrects that, without a restart.
void update_password(const LocalServer& server, const Settings& login);

} // namespace weir::rejoin
