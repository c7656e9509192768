// What "pgweir init --members" adds: the key, the certificates and this machine's number.
#pragma once

#include <filesystem>
#include <string>
#include <utility>
#include <vector>

#include "common/base/result.h"
#include "tools/init/init.h"
#include "tools/init/init_files.h"

namespace weir::tools {

using NewFiles = std::vector<std::pair<std::string, std::string>>; // path and text

// Needs no server.
Status check_member_options(const InitOptions& options);

// Fills in `plan.members`, and returns the files to create in `directory`. The TLS files for the
// servers are copied there, so that "pgweir export" includes them.
Result<NewFiles> add_members(const InitOptions& options, const std::filesystem::path& directory,
                             InitPlan& plan);

// For the operator. `config_option` is " -f FILE" or empty.
std::string member_steps(const InitPlan& plan, const std::filesystem::path& directory,
                         std::string_view config_option);

} // namespace weir::tools
