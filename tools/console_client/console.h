// "pgweir console": a client for the admin console of the local instance.
#pragma once

#include <string>
#include <vector>

#include "common/base/result.h"
#include "tools/console_client/output.h"

namespace weir::console_client {

// `arguments` are all of the program's, with the word "console". Returns the exit status: 0, 1 if
// a command has failed, or 2 if there is no connection.
int run_console(const std::vector<std::string>& arguments);

// The result of `command` on the instance that uses `config_file`. Root permanently becomes that
// instance's user.
Result<Table> query_console(const std::string& config_file, const std::string& command);

} // namespace weir::console_client
