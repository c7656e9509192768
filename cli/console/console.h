// "pgweir console": a client for the admin console of the local instance.
#pragma once

#include <string>
#include <vector>

namespace weir::console_command {

// `arguments` are all of the program's, with the word "console". Returns the exit status: 0, 1 if
// a command has failed, or 2 if there is no connection.
int run_console(const std::vector<std::string>& arguments);

} // namespace weir::console_command
