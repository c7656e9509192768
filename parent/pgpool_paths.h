// The paths that Pgpool-II's packages compile in. Their units and init scripts rely on them.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "common/config/config.h"

namespace weir::cli {

inline constexpr const char* kDebianPgpoolFile = "/etc/pgpool2/pgpool.conf";
inline constexpr const char* kDebianPgpoolState = "/var/log/postgresql"; // its default of logdir

using PathTest = std::function<bool(const std::string& path)>;

// The file to read without -f. Under the name pgpool it is Pgpool-II's, unless `own` exists.
std::string default_config_file(std::string_view program, const std::string& own,
                                const PathTest& exists);

// For a file in Debian's /etc/pgpool2, gives the pid file and the sockets Debian's defaults. As
// overrides, they survive a reload. Places that already work are kept.
void use_debian_paths(config::Config& config, const PathTest& is_writable);

} // namespace weir::cli
